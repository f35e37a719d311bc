import { expect, test } from "vitest";
import { InvariantError } from "../../../../src/common/base/assert.ts";
import { METHODS } from "../../../../src/common/wire/methods.ts";
import {
  Admission,
  CROWDED_CALLS,
  DEFAULT_LIMITS,
} from "../../../../src/directory/server/transport/grpc/admission.ts";
import { serveCall } from "../../../../src/directory/server/transport/grpc/serve-call.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";

const LIMITS = {
  inFlightMax: 5,
  inFlightReserved: 2,
  lookupStreamsMax: 2,
  mutationStreamsMax: 2,
  heartbeatsMax: 2,
  watchesMax: 1,
  watchesPerConnectionMax: 1,
  healthWatchesMax: 1,
  reflectionsMax: 1,
};
const IDLE = { clock: new VirtualClock(), timers: new VirtualClock() };

/** A server with so many calls in progress. Its clock moves while timers stand still. */
function busy(calls: number) {
  const state = { nowMs: 0, logMs: 0 };
  const timers = new VirtualClock();
  const host = { clock: { nowMs: () => state.nowMs }, timers, proposalDelayMs: () => state.logMs };
  const admission = new Admission(DEFAULT_LIMITS, host);
  for (let call = 0; call < calls; call++) admission.enter("mutation");
  return { admission, state, timers };
}

const TOO_SLOW = { reason: "OVERLOADED", retryAfterMs: 200, metadata: { what: "queue delay" } };

test("a backlog of proposals refuses only the mutations that are too impatient for it", () => {
  const { admission, state } = busy(CROWDED_CALLS);
  state.logMs = 101;
  expect(admission.enter("mutation", { timeoutMs: 1_000 })).toMatchObject(TOO_SLOW);
  expect(admission.enter("mutation", { timeoutMs: 1_010 })).toBeUndefined();
  expect(admission.enter("other", { timeoutMs: 1_000 })).toBeUndefined();
  expect(admission.enter("keepsRanges", { timeoutMs: 1 })).toBeUndefined();
  state.logMs = 99;
  expect(admission.enter("mutation", { timeoutMs: 1_000 })).toBeUndefined();
  expect([admission.calls, admission.refusedCalls]).toEqual([CROWDED_CALLS + 4, 1]);
});

test.each([
  [255, false],
  [256, true],
])("a batch of %i grants takes one slot, and all count toward a crowd", async (length, isCrowd) => {
  const { admission } = busy(CROWDED_CALLS - 256);
  const row = METHODS.ownership.grantEach;
  const item = { rangeId: "r", expectedEpoch: 0, expectedDescriptorRevision: 1, nodeId: "n" };
  const grants = Array.from({ length }, (_, at) => ({ sequence: at + 1, item }));
  const ids = { clientId: "c", seenRevision: 1, acknowledgedBelow: 0 };
  const service = async () => ({ ok: false, error: [admission.calls, admission.isCrowded] });
  const method = { row, admission, admissionClass: "mutation", service };
  const bytes = row.encodeRequest({ ...ids, group: 1, grants });
  const during = await serveCall(method, bytes, { timeoutMs: 1_000 });
  expect(during.error).toEqual([CROWDED_CALLS - 255, isCrowd]);
  expect([admission.calls, admission.isCrowded]).toEqual([CROWDED_CALLS - 256, false]);
});

test("a long turn of the event loop refuses reads too, until the loop has caught up", async () => {
  const { admission, state, timers } = busy(CROWDED_CALLS + 1);
  state.nowMs += 101;
  for (const kind of ["other", "mutation"] as const) {
    expect(admission.enter(kind, { timeoutMs: 1_000 })).toMatchObject(TOO_SLOW);
  }
  expect(admission.enter("keepsRanges", { timeoutMs: 1_000 })).toBeUndefined();
  await timers.settle();
  state.nowMs += 5_000;
  expect(admission.enter("other", { timeoutMs: 1_000 })).toBeUndefined();
});

test("a few calls are never refused for delay, such as that of an election", () => {
  const { admission, state } = busy(CROWDED_CALLS - 1);
  state.logMs = 60_000;
  expect(admission.enter("mutation", { timeoutMs: 100 })).toBeUndefined();
  expect(admission.enter("mutation", { timeoutMs: 100 })).toMatchObject(TOO_SLOW);
});

test("ordinary calls leave the reserved slots alone, calls that keep ranges use all", () => {
  const admission = new Admission(LIMITS, IDLE);
  for (let call = 0; call < 3; call++) expect(admission.enter("other")).toBeUndefined();
  expect(admission.enter("other")).toMatchObject({
    reason: "OVERLOADED",
    retryAfterMs: 200,
    metadata: { limit: "3", what: "calls" },
  });
  for (let call = 0; call < 2; call++) expect(admission.enter("keepsRanges")).toBeUndefined();
  expect(admission.enter("keepsRanges")).toMatchObject({ reason: "OVERLOADED" });
  admission.leave("other");
  expect(admission.enter("other")).toMatchObject({ reason: "OVERLOADED" });
  expect(admission.enter("keepsRanges")).toBeUndefined();
  expect(admission.calls).toBe(5);
});

test("watches are counted apart from calls", () => {
  const admission = new Admission(LIMITS, IDLE);
  expect(admission.enter("watch")).toBeUndefined();
  expect(admission.enter("watch")).toMatchObject({ metadata: { what: "watches" } });
  expect(admission.enter("other")).toBeUndefined();
  admission.leave("watch");
  expect(admission.enter("watch")).toBeUndefined();
});

test("a slot that is given back twice, or a reserve that takes everything, is a bug", () => {
  const admission = new Admission(LIMITS, IDLE);
  expect(() => admission.leave("other")).toThrow(InvariantError);
  expect(() => new Admission({ ...LIMITS, inFlightReserved: 5 }, IDLE)).toThrow(InvariantError);
});

test("a full server takes probes all the same, and streams of health and reflection by limits of their own", () => {
  const admission = new Admission(LIMITS, IDLE);
  for (let call = 0; call < 5; call++) admission.enter("keepsRanges");
  admission.enter("watch");
  for (let probe = 0; probe < 100; probe++) expect(admission.enter("probe")).toBeUndefined();
  admission.leave("probe");
  for (const kind of ["healthWatch", "reflection"] as const) {
    expect(admission.enter(kind)).toBeUndefined();
    expect(admission.enter(kind)).toMatchObject({ reason: "OVERLOADED", metadata: { limit: "1" } });
    admission.leave(kind);
    expect(admission.enter(kind)).toBeUndefined();
  }
  expect([admission.calls, admission.watches]).toEqual([5, 1]);
});

test("one connection cannot take every watch of the shard map, and keeps its other watches", () => {
  const admission = new Admission({ ...LIMITS, watchesMax: 3 }, IDLE);
  const connection = {};
  expect(admission.enter("shardMapWatch", { connection })).toBeUndefined();
  expect(admission.enter("shardMapWatch", { connection })?.reason).toBe("OVERLOADED");
  expect(admission.enter("shardMapWatch", { connection: {} })).toBeUndefined();
  expect(admission.enter("watch", { connection })).toBeUndefined();
  admission.leave("shardMapWatch", connection);
  expect(admission.enter("shardMapWatch", { connection })).toBeUndefined();
});
