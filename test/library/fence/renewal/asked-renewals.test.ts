// A process has one range renewed now, and learns what became of that range (laws 8 and 10).
import { expect, test } from "vitest";
import { deadlineOf } from "../../../../src/library/fence/leases/shared-lease.ts";
import type { RenewRequest } from "../../../../src/common/wire/api.ts";
import { errorOf } from "../../client/support.ts";
import { ADDRESSES, holding } from "../fake-directory.ts";
import { LEASE_MS } from "../service-model.ts";
import { ms } from "../support.ts";

const WHOLE_MS = deadlineOf(ms(0), LEASE_MS);

test("ranges that are asked for together get a whole lease by one renewal, and keep their epochs", async () => {
  const { directory, seat } = await holding();
  await directory.grant(1);
  await directory.pass(500);
  const before = seat.holds();
  const calls = directory.network.callsOf("renew").length;
  const renewing = Promise.all([seat.renew("r0"), seat.renew("r1")]);
  await directory.clock.settle();
  expect(directory.network.callsOf("renew")).toHaveLength(calls + 1);
  for (const [at, { epoch, rangeId, remainingMs }] of (await renewing).entries()) {
    expect(before[at]).toMatchObject({ epoch, rangeId });
    expect(remainingMs).toBeCloseTo(WHOLE_MS);
    expect(directory.model.remainingMs(rangeId)).toBe(LEASE_MS);
  }
});

test("a renewal that was under way at the asking is not the answer", async () => {
  const { directory, seat } = await holding();
  const { clock, handlers } = directory.network;
  for (const [address, handler] of handlers) {
    handlers.set(address, async (...call) => {
      const answer = await handler(...call);
      await new Promise<void>((resolve) => clock.after(200, resolve));
      return answer;
    });
  }
  const first = seat.renew("r0");
  await directory.pass(100);
  await directory.grant(0, "n2");
  const second = errorOf(seat.renew("r0"));
  await directory.pass(400);
  expect(await first).toMatchObject({ kind: "held" });
  expect(await second).toMatchObject({ reason: "LOST_AUTHORITY" });
});

test("asking does not get a range past its probe, and does not harm its neighbour", async () => {
  let stuckId = "";
  const { directory, seat } = await holding({ isHealthy: ({ rangeId }) => rangeId !== stuckId });
  await directory.grant(1);
  stuckId = "r0";
  const asked = Promise.all([errorOf(seat.renew("r0")), seat.renew("r1")]);
  await directory.clock.settle();
  expect(await asked).toMatchObject([{ reason: "LOST_AUTHORITY" }, { kind: "held" }]);
});

test("a range that is not held here is not renewed", async () => {
  const { seat } = await holding();
  expect(await errorOf(seat.renew("r1"))).toMatchObject({ reason: "NOT_OWNER" });
});

test("nobody waits for longer than a lease, or than the seat lasts", async () => {
  const { directory, seat } = await holding();
  directory.cut(ADDRESSES);
  const unanswered = errorOf(seat.renew("r0"));
  await directory.pass(LEASE_MS);
  expect(await unanswered).toMatchObject({ reason: "TRANSIENT" });
  const cutShort = errorOf(seat.renew("r0"));
  await Promise.all([seat.close({ release: false }), directory.clock.settle()]);
  expect(await cutShort).toMatchObject({ reason: "LOST_AUTHORITY" });
});

test("only a renewal that nothing is waiting for lets the server hold it back", async () => {
  const { directory, seat } = await holding();
  const waits: (number | undefined)[] = [];
  directory.override = (method, request: RenewRequest) => {
    if (method === "renew") waits.push(request.mayWaitMs);
    return undefined;
  };
  await directory.pass(LEASE_MS / 2);
  await directory.grant(1);
  await Promise.all([seat.renew("r0"), directory.clock.settle()]);
  expect(waits).toEqual([Math.floor(LEASE_MS / 3 / 16), undefined, undefined]);
});
