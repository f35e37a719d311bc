// What the guard answers, and in which order it looks (laws 15 and 16).
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { GuardRequest } from "../../../src/library/fence/guard/guard.ts";
import type { Seat } from "../../../src/library/fence/seat.ts";
import type * as api from "../../../src/common/wire/api.ts";
import { refuse, span } from "../client/support.ts";
import { type FakeDirectory, holding, type SeatedWorld } from "./fake-directory.ts";
import { LEASE_MS } from "./service-model.ts";
import { epoch } from "./support.ts";

const KEY_0 = utf8ToBytes("a");
const KEY_1 = utf8ToBytes("z");
/** By how many its look-ups are held up at most. */
const LOOKUPS_PER_S = 10;

function reasonFor(seat: Seat, request: Partial<GuardRequest>): string {
  const held = seat.holds()[0]?.epoch ?? epoch(0);
  const result = seat.guard({ keyspace: "k", key: KEY_0, epoch: held, ...request });
  if (!result.ok) return result.error.reason;
  result.value.finish();
  return "admitted";
}

function lookups(directory: FakeDirectory): api.LookupBatchRequest[] {
  return directory.network
    .callsOf("lookupBatch")
    .map((call) => call.request as api.LookupBatchRequest);
}

async function holdingBoth(): Promise<SeatedWorld> {
  const world = await holding();
  await world.directory.grant(1);
  return world;
}

test("the first check that fails decides: node, key, epoch, lease (law 16)", async () => {
  const { directory, seat } = await holding();
  const [hold] = seat.holds();
  const old = epoch((hold?.epoch ?? 0) - 1);
  directory.clock.freeze(LEASE_MS);
  // Each fails all later checks, too.
  expect(reasonFor(seat, { nodeId: "n2", key: KEY_1, epoch: old })).toBe("WRONG_NODE");
  expect(reasonFor(seat, { nodeId: "n1", key: KEY_1, epoch: old })).toBe("NOT_OWNER");
  expect(reasonFor(seat, { nodeId: "n1", epoch: old })).toBe("STALE_EPOCH");
  expect(reasonFor(seat, { epoch: epoch(10_000) })).toBe("TRANSIENT");
  expect(reasonFor(seat, {})).toBe("LOST_AUTHORITY");
});

test("an epoch that the directory does not know either is INVALID, once it was asked", async () => {
  const { directory, seat } = await holding();
  const madeUp = { epoch: epoch(10_000) };
  expect(reasonFor(seat, madeUp)).toBe("TRANSIENT");
  expect(reasonFor(seat, madeUp)).toBe("TRANSIENT");
  await directory.clock.settle();
  expect(lookups(directory)).toEqual([
    { keyspace: "k", keys: [KEY_0], isPosition: true, read: { kind: "linearizable" } },
  ]);
  expect(reasonFor(seat, madeUp)).toBe("INVALID");
  // The answer is for the epoch that was asked about, and for the whole range.
  expect(reasonFor(seat, { ...madeUp, key: utf8ToBytes("b") })).toBe("INVALID");
  expect(reasonFor(seat, { epoch: epoch(10_001) })).toBe("TRANSIENT");
  expect(reasonFor(seat, {})).toBe("admitted");
});

test("an epoch that is asked about while a look-up is under way waits for the next one", async () => {
  const { directory, seat } = await holding();
  expect(reasonFor(seat, { epoch: epoch(10_000) })).toBe("TRANSIENT");
  directory.override = (method) => {
    if (method !== "lookupBatch") return undefined;
    expect(reasonFor(seat, { epoch: epoch(10_001) })).toBe("TRANSIENT");
    directory.override = undefined;
    return undefined;
  };
  await directory.clock.settle();
  expect(reasonFor(seat, { epoch: epoch(10_000) })).toBe("INVALID");
  expect(reasonFor(seat, { epoch: epoch(10_001) })).toBe("TRANSIENT");
  expect(lookups(directory)).toHaveLength(1);
  await directory.clock.advance(100);
  expect(reasonFor(seat, { epoch: epoch(10_001) })).toBe("INVALID");
});

test("whatever clients send, the directory is asked so often a second and no more", async () => {
  const { directory, seat } = await holding();
  for (let passedMs = 0; passedMs < 3_000; passedMs += 50) {
    for (let one = 0; one < 100; one++) reasonFor(seat, { epoch: epoch(10_000 + passedMs + one) });
    await directory.clock.advance(50);
  }
  expect(lookups(directory).length).toBeGreaterThan(2 * LOOKUPS_PER_S);
  expect(lookups(directory).length).toBeLessThanOrEqual(3 * LOOKUPS_PER_S + 1);
  expect(Math.max(...lookups(directory).map(({ keys }) => keys.length))).toBeLessThanOrEqual(64);
});

test("a directory that can't be asked leaves it at TRANSIENT, and is asked again", async () => {
  const { directory, seat } = await holding();
  directory.override = (method) => (method === "lookupBatch" ? refuse("DENIED") : undefined);
  for (let tries = 0; tries < 5; tries++) {
    expect(reasonFor(seat, { epoch: epoch(10_000) })).toBe("TRANSIENT");
    await directory.clock.advance(500);
  }
  expect(lookups(directory).length).toBeGreaterThan(1);
  directory.override = undefined;
  const seen = new Set<string>();
  for (let passedMs = 0; passedMs < 3_000; passedMs += 100) {
    seen.add(reasonFor(seat, { epoch: epoch(10_000) }));
    await directory.clock.advance(100);
  }
  expect(seen).toContain("INVALID");
});

test("a guard that is behind says so, and has its watch begun anew until it knows", async () => {
  const { directory, seat } = await holding();
  const [stuck] = directory.network.addressesOf("watch");
  if (stuck === undefined) throw new Error("a seat watches");
  directory.cut([stuck]);
  await directory.grant(1);
  const granted = { key: KEY_1, epoch: epoch(directory.model.ranges[1]?.epoch ?? 0) };
  const seen = new Set<string>();
  for (let passedMs = 0; passedMs < 4_000; passedMs += 50) {
    seen.add(reasonFor(seat, granted));
    await directory.pass(50);
  }
  expect([...seen]).toEqual(["TRANSIENT", "admitted"]);
});

test("of a key that this node never had it asks only when its view is older than the epoch", async () => {
  const { directory, seat } = await holding();
  const seenEpoch = seat.holds()[0]?.epoch ?? epoch(0);
  expect(reasonFor(seat, { key: KEY_1, epoch: seenEpoch })).toBe("NOT_OWNER");
  await directory.clock.settle();
  expect(lookups(directory)).toEqual([]);

  await directory.grant(1, "n2");
  const granted = epoch(directory.model.ranges[1]?.epoch ?? 0);
  const request = { keyspace: "k", key: KEY_1, epoch: granted };
  expect(seat.guard(request)).toMatchObject({ error: { reason: "TRANSIENT" } });
  await directory.clock.settle();
  expect(seat.guard(request)).toMatchObject({
    error: { reason: "NOT_OWNER", descriptors: [{ rangeId: "r1", owner: { nodeId: "n2" } }] },
  });
});

test("an admission has a token for the stores behind it", async () => {
  const { seat } = await holding();
  const [hold] = seat.holds();
  const admitted = seat.guard({ keyspace: "k", key: KEY_0, epoch: hold?.epoch ?? epoch(0) });
  const token = { keyspace: "k", span: span("", "m"), epoch: hold?.epoch };
  const clusterId: unknown = expect.stringMatching(/./);
  expect(admitted.ok && admitted.value.fenceToken()).toEqual({ ...token, clusterId });
});

test("an admission that is finished is used again; one that is not is left alone", async () => {
  const { seat } = await holding();
  const request = { keyspace: "k", key: KEY_0, epoch: seat.holds()[0]?.epoch ?? epoch(0) };
  const first = seat.guard(request);
  if (!first.ok) throw new Error("the range is held");
  const second = seat.guard(request, first.value);
  expect(second.ok && second.value).not.toBe(first.value);
  first.value.finish();
  const third = seat.guard(request, first.value);
  expect(third.ok && third.value).toBe(first.value);
  expect(first.value.assertStillHeld().ok).toBe(true);
});

test("several keys are admitted together or not at all (law 15)", async () => {
  const { directory, seat } = await holdingBoth();
  const [one, two] = seat.holds();
  const requests = [
    { keyspace: "k", key: KEY_0, epoch: one?.epoch ?? epoch(0) },
    { keyspace: "k", key: utf8ToBytes("b"), epoch: one?.epoch ?? epoch(0) },
    { keyspace: "k", key: KEY_1, epoch: two?.epoch ?? epoch(0) },
  ];
  const joint = seat.guardAll(requests);
  if (!joint.ok) throw new Error("both ranges are held");
  expect(joint.value.parts.map((part) => part.epoch)).toEqual(requests.map((part) => part.epoch));
  expect(joint.value.fenceTokens()).toMatchObject([{ epoch: one?.epoch }, { epoch: two?.epoch }]);
  expect(joint.value.assertStillHeld().ok).toBe(true);

  // One range is handed over: it waits for the whole, and nothing more is admitted to either.
  await directory.act(() => directory.model.grant(1, "n2", true));
  const behind = { reason: "TRANSIENT", metadata: { cause: "behind" } };
  expect(seat.guardAll(requests)).toMatchObject({ ok: false, error: behind });
  expect(directory.model.ranges[1]?.node).toBe("n1");
  expect(joint.value.assertStillHeld().ok).toBe(true);
  joint.value.finish();
  await directory.clock.settle();
  // Those that were refused as a whole hold nothing up.
  expect(directory.model.ranges[1]?.node).toBe("n2");
  expect(reasonFor(seat, {})).toBe("admitted");
  expect(joint.value.assertStillHeld()).toMatchObject({ error: { reason: "UNCERTAIN" } });
});
