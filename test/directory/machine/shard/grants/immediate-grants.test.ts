/** Immediate grants: the range changes hands now, and until when the old lease may run is kept. */

import { expect, test } from "vitest";
import type { Incarnation } from "../../../../../src/common/base/brands.ts";
import { overlapMs } from "../../../../../src/directory/machine/shard/grants/overlaps.ts";
import type { Owner } from "../../../../../src/directory/machine/shard/types.ts";
import { changesOf, reasonOf, type ShardHarness, shardWithOwner } from "../harness.ts";

const B: Owner = { nodeId: "b", incarnation: 1 as Incarnation };

/** Node "a" has a 3 s lease from time 0; "b" and "c" are there. */
function owned(): { shard: ShardHarness; rangeId: string; asOf: number } {
  const { shard, rangeId } = shardWithOwner();
  shard.open("b");
  shard.open("c");
  return { shard, rangeId, asOf: shard.revision };
}

function overlapOf(shard: ShardHarness, rangeId: string): number {
  return overlapMs(shard.machine.state, shard.range(rangeId));
}

test("an owned range has another owner and a new epoch by the very entry (law 12)", () => {
  const { shard, rangeId } = owned();
  shard.timeMs = 1_000;
  const before = shard.range(rangeId);
  const { revision, result, events } = shard.grantNow(rangeId, "b");
  expect(result).toMatchObject({ outcomes: [{ kind: "granted", waitMs: 2_000 }] });
  const after = shard.range(rangeId);
  expect(after).toMatchObject({ owner: B, epoch: revision, descriptorRevision: revision });
  expect(events).toEqual([
    { cause: "grantedNow", keyspaceId: before.keyspaceId, changes: [{ before, after }] },
  ]);
});

test("the old owner's next renewal tells it that its epoch is over, and extends nothing", () => {
  const { shard, rangeId, asOf } = owned();
  shard.grantNow(rangeId, "b");
  shard.timeMs = 1_000;
  expect(changesOf(shard.renewed("a", asOf))).toEqual(["expired "]);
  expect(overlapOf(shard, rangeId)).toBe(2_000);
  expect(shard.release(rangeId, "a").result).toMatchObject({ outcomes: [{ refused: "notOwner" }] });
});

test("the record lasts as long as the old lease would have, and not a moment longer", () => {
  const { shard, rangeId } = owned();
  shard.timeMs = 1_000;
  shard.renew("a");
  shard.grantNow(rangeId, "b");
  shard.timeMs = 3_999;
  shard.renew("b");
  expect(overlapOf(shard, rangeId)).toBe(1);
  expect(shard.machine.nextDueMs()).toBe(4_000);
  shard.advance(1);
  expect(overlapOf(shard, rangeId)).toBe(0);
  expect(shard.machine.state.overlaps.size).toBe(0);
  expect(shard.range(rangeId).owner).toEqual(B);
});

test("it outlives the owner that was granted at once, and the largest of several counts", () => {
  const { shard, rangeId } = owned();
  shard.setDuration(1, 1_500);
  shard.grantNow(rangeId, "b");
  shard.grantNow(rangeId, "c");
  expect(overlapOf(shard, rangeId)).toBe(3_000);
  shard.timeMs = 1_000;
  shard.release(rangeId, "c");
  const { result } = shard.grant(rangeId, "b");
  expect(result).toMatchObject({ outcomes: [{ kind: "granted", waitMs: 2_000 }] });
  expect(overlapOf(shard, rangeId)).toBe(2_000);
});

test("nobody's lease overlaps when nobody has one", () => {
  const { shard, rangeId } = owned();
  shard.release(rangeId, "a");
  const { result, events } = shard.grantNow(rangeId, "b");
  expect(result).toMatchObject({ outcomes: [{ kind: "granted", waitMs: 0 }] });
  expect(events.map(({ cause }) => cause)).toEqual(["granted"]);
});

test("the successor that an owner hangs over is granted at once; another one is refused", () => {
  const { shard, rangeId } = owned();
  shard.handOver(rangeId, "b");
  expect(reasonOf(shard.grantNow(rangeId, "c"))).toBe("successorRecorded");
  expect(shard.range(rangeId).owner?.nodeId).toBe("a");
  shard.grantNow(rangeId, "b");
  expect(shard.range(rangeId)).toMatchObject({ owner: B, successor: undefined });
  expect(shard.range(rangeId).handOverRevision).toBe(0);
});

test("its owner is granted nothing anew", () => {
  const { shard, rangeId } = owned();
  const before = shard.range(rangeId);
  expect(shard.grantNow(rangeId, "a").result).toMatchObject({
    outcomes: [{ kind: "alreadyOwner" }],
  });
  expect(shard.range(rangeId)).toBe(before);
});
