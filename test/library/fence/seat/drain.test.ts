// Draining a seat: what is left is told, and the directory only when nothing is, or time is up.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ok } from "../../../../src/common/base/result.ts";
import type { Admission } from "../../../../src/library/fence/guard/admission.ts";
import type { DrainLeft } from "../../../../src/library/fence/group/giving-up.ts";
import type { Seat } from "../../../../src/library/fence/seat.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import { errorOf, header } from "../../client/support.ts";
import { holding } from "../fake-directory.ts";
import { LEASE_MS } from "../service-model.ts";
import { epoch } from "../support.ts";

const KEY = utf8ToBytes("a");

function admit(seat: Seat): Admission {
  const held = seat.holds()[0]?.epoch ?? epoch(0);
  const admitted = seat.guard({ keyspace: "k", key: KEY, epoch: held });
  if (!admitted.ok) throw new Error(admitted.error.message);
  return admitted.value;
}

test("a seat drains until all that was admitted is finished, and says how much is left", async () => {
  const { directory, seat } = await holding();
  const [first, second] = [admit(seat), admit(seat)];
  const told: DrainLeft[] = [];
  const draining = seat.drain("all", (left) => told.push(left));
  await directory.clock.advance(100);
  expect(seat.isHeld("k", KEY)).toBe(false);
  expect(told).toMatchObject([{ requests: 2 }]);
  expect(told[0]?.remainingMs).toBeLessThanOrEqual(LEASE_MS);
  first.finish();
  await directory.clock.advance(500);
  expect(directory.network.callsOf("release")).toEqual([]);
  second.finish();
  await directory.clock.settle();
  await draining;
  expect(told.map(({ requests }) => requests)).toEqual([2, 1, 0]);
  expect(told.at(-1)).toEqual({ requests: 0, remainingMs: 0 });
  expect(directory.model.ranges[0]?.node).toBeUndefined();
});

test("what does not finish is waited for until the time for it is up", async () => {
  const { directory, seat } = await holding({ drainMs: 1_000 });
  const stuck = admit(seat);
  const draining = seat.drain();
  await directory.clock.advance(999);
  expect(directory.network.callsOf("release")).toEqual([]);
  expect(stuck.assertStillHeld().ok).toBe(true);
  await directory.clock.advance(2);
  await draining;
  expect(directory.network.callsOf("release")).toHaveLength(1);
  expect(stuck.assertStillHeld().ok).toBe(false);
});

test("a seat with nothing under way drains at once", async () => {
  const { directory, seat } = await holding();
  const draining = seat.drain(["r0", "r9"]);
  await directory.clock.settle();
  await draining;
  expect(seat.holds()).toEqual([]);
});

test("who releases a range learns that a split has overtaken it: the lease runs out (law 24)", async () => {
  const { directory, seat } = await holding();
  directory.override = (method, { ranges }: api.ReleaseRequest) => {
    if (method !== "release") return undefined;
    const outcomes = ranges.map(({ epoch: currentEpoch, rangeId }) => {
      return { rangeId, refused: "STALE_EPOCH", currentEpoch };
    });
    return ok({ header: header({ revision: directory.model.revision }), outcomes });
  };
  const releasing = errorOf(seat.release(["r0"]));
  await directory.clock.settle();
  expect(await releasing).toMatchObject({ reason: "TRANSIENT" });
});

test("a range that is split while it drains is drained and given up on both sides", async () => {
  const { directory, seat } = await holding();
  const onTheRight = admit(seat);
  const draining = seat.drain(["r0"]);
  await directory.act(() => directory.model.split(0, "a"));
  await directory.pass(600);
  expect(seat.holds()).toMatchObject([{ kind: "draining" }, { kind: "draining" }]);
  expect(onTheRight.assertStillHeld().ok).toBe(true);
  onTheRight.finish();
  await Promise.all([draining, directory.clock.settle()]);
  expect(seat.holds()).toEqual([]);
  expect(directory.model.ranges.filter(({ node }) => node !== undefined)).toEqual([]);
});

test("a request is counted once, however its range is split", async () => {
  const { directory, seat } = await holding();
  const admission = admit(seat);
  await directory.act(() => directory.model.split(0, "a"));
  const told: number[] = [];
  const draining = seat.drain("all", ({ requests }) => told.push(requests));
  admission.finish();
  await Promise.all([draining, directory.clock.settle()]);
  expect(told).toEqual([1, 0]);
});

test("ranges that are merged while both drain are given up as one", async () => {
  const { directory, seat } = await holding();
  await directory.grant(1);
  const drain = (): Promise<void> => directory.act(() => directory.model.merge("none"));
  await Promise.all([seat.release("all", { drain }), directory.pass(100)]);
  expect(seat.holds()).toEqual([]);
  expect(directory.model.ranges).toMatchObject([{ node: undefined }]);
});

test.each([
  ["r0", "seen"],
  ["r1", "seen"],
  ["r0", "unseen"],
  ["r1", "unseen"],
])("who releases %s learns of a merge, %s, with a range that is kept", async (rangeId, how) => {
  const { directory, seat } = await holding();
  await directory.grant(1);
  const drain = async (): Promise<void> => {
    directory.model.merge("none");
    if (how === "seen") await directory.act(() => {});
  };
  const releasing = errorOf(seat.release([rangeId], { drain }));
  const [error] = await Promise.all([releasing, directory.pass(100)]);
  expect(error).toMatchObject({ reason: "TRANSIENT" });
  expect(directory.model.ranges).toMatchObject([{ node: "n1" }]);
});

test.each(["seen", "unseen"])(
  "who releases a range learns of a merge, %s, with one that was granted during the drain",
  async (how) => {
    const { directory, seat } = await holding();
    const drain = async (): Promise<void> => {
      await directory.grant(1);
      directory.model.merge("none");
      if (how === "seen") await directory.act(() => {});
      else directory.model.frames.length = 0;
    };
    const releasing = errorOf(seat.release(["r0"], { drain }));
    const [error] = await Promise.all([releasing, directory.pass(500)]);
    expect(error).toMatchObject({ reason: "TRANSIENT" });
    expect(directory.model.ranges).toMatchObject([{ node: "n1" }]);
  },
);

test("who releases a range learns of a merge with a grant that its watch has not shown", async () => {
  const { directory, seat } = await holding();
  const drain = (): Promise<void> => {
    directory.model.grant(1, "n1");
    directory.model.merge("none");
    directory.model.frames.length = 0;
    return Promise.resolve();
  };
  const releasing = errorOf(seat.release(["r0"], { drain }));
  const [error] = await Promise.all([releasing, directory.pass(500)]);
  expect(error).toMatchObject({ reason: "TRANSIENT" });
  expect(directory.model.ranges).toMatchObject([{ node: "n1" }]);
});

test("a release that a closed session refuses is not reported as done", async () => {
  const { directory, seat } = await holding();
  directory.override = (method, { ranges }: api.ReleaseRequest) => {
    if (method !== "release") return undefined;
    const outcomes = ranges.map(({ epoch: currentEpoch, rangeId }) => {
      return { rangeId, refused: "SESSION_CLOSED", currentEpoch };
    });
    return ok({ header: header({ revision: directory.model.revision }), outcomes });
  };
  const releasing = errorOf(seat.release(["r0"]));
  await directory.clock.settle();
  expect(await releasing).toMatchObject({ reason: "SESSION_CLOSED" });
});

test("a range that has gone to another node during the drain counts as released", async () => {
  const { directory, seat } = await holding();
  const drain = async (): Promise<void> => {
    await directory.grant(0, "n2");
    await directory.pass(LEASE_MS);
    await directory.grant(1);
  };
  await seat.release(["r0"], { drain });
  expect(directory.model.ranges).toMatchObject([{ node: "n2" }, { node: "n1" }]);
});
