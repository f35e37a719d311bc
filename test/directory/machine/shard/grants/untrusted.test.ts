/** Ranges that their owner gives up because it does not remember what it must (law 17). */

import { expect, test } from "vitest";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import {
  countUntrusted,
  untrustedNodeId,
} from "../../../../../src/directory/machine/shard/grants/untrusted-marks.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { GROUP, reasonOf, type ShardHarness, shardWithOwner } from "../harness.ts";

/** Node "a" has accepted a range and released it; "b" was granted it, and has none of its data. */
function distrusted(): { shard: ShardHarness; rangeId: string } {
  const { shard, rangeId } = shardWithOwner();
  shard.accept(rangeId, "a", shard.range(rangeId).epoch);
  shard.release(rangeId, "a");
  shard.open("b");
  shard.grant(rangeId, "b");
  const { result, events } = shard.distrust(rangeId, "b");
  expect(result).toMatchObject({ outcomes: [{ refused: undefined }] });
  expect(events.map(({ cause }) => cause)).toEqual(["released"]);
  return { shard, rangeId };
}

function markOf({ machine: { state } }: ShardHarness, rangeId: string): string | undefined {
  const record = state.rangesById.get(rangeId)?.record;
  return record && untrustedNodeId(state, record);
}

test("a range that its owner gave up as untrusted is unowned, and says because of whom", () => {
  const { shard, rangeId } = distrusted();
  expect(shard.range(rangeId).owner).toBeUndefined();
  expect(markOf(shard, rangeId)).toBe("b");
  expect([...countUntrusted(shard.machine.state)]).toEqual([["b", 1]]);
});

test("it is not granted to the same node again, but to another one", () => {
  const { shard, rangeId } = distrusted();
  expect(reasonOf(shard.grant(rangeId, "b"))).toBe("untrusted");
  expect(reasonOf(shard.grant(rangeId, "a"))).toBe("grantsDone");
  expect(markOf(shard, rangeId)).toBeUndefined();
  expect(countUntrusted(shard.machine.state).size).toBe(0);
  // Given up in the usual way it is anybody's.
  shard.release(rangeId, "a");
  expect(reasonOf(shard.grant(rangeId, "b"))).toBe("grantsDone");
});

test("an operator's word grants it to the same node, which then must hold nothing", () => {
  const { shard, rangeId } = distrusted();
  const { result, events, revision } = shard.reOnboard("b", rangeId);
  const range = { epoch: revision, acceptedEpoch: 0, owner: { nodeId: "b" } };
  expect(result).toMatchObject({ outcomes: [{ kind: "granted", range }] });
  expect(events.map(({ cause }) => cause)).toEqual(["granted", "reOnboarded"]);
  expect(shard.range(rangeId)).toMatchObject(range);
});

test("an owned range is not re-onboarded, and a refusal leaves every mark", () => {
  const { shard, rangeId } = distrusted();
  const other = shard.keyspace("other");
  const [owned] = shard.ranges(other);
  if (owned === undefined) throw new Error("a keyspace has a range");
  shard.grant(owned.rangeId, "a");
  expect(reasonOf(shard.reOnboard("b", rangeId, owned.rangeId))).toBe("leaseHeld");
  expect(markOf(shard, rangeId)).toBe("b");
  expect(shard.range(rangeId)).toMatchObject({ owner: undefined, intendedNodeId: undefined });
});

test("a report under an old epoch marks nothing", () => {
  const { shard, rangeId } = shardWithOwner();
  const { epoch } = shard.range(rangeId);
  shard.release(rangeId, "a");
  shard.grant(rangeId, "a");
  const { result } = shard.distrust(rangeId, "a", epoch);
  expect(result).toMatchObject({ outcomes: [{ refused: "staleEpoch" }] });
  expect(shard.machine.state.untrusted.size).toBe(0);
});

test("a recorded successor gets the range by the entry that reports it", () => {
  const { shard, rangeId } = shardWithOwner();
  shard.open("b");
  shard.grant(rangeId, "b");
  shard.distrust(rangeId, "a");
  expect(shard.range(rangeId).owner?.nodeId).toBe("b");
  expect(markOf(shard, rangeId)).toBeUndefined();
});

test("a snapshot keeps the marks, and old ones go with later reports", () => {
  const { shard, rangeId } = distrusted();
  const restored = new ShardMachine(GROUP);
  expect(restore(restored, snapshotOf(shard.machine))).toMatchObject({ ok: true });
  expect(restored.digest()).toBe(shard.machine.digest());
  expect([...restored.state.untrusted.keys()]).toEqual([rangeId]);
  shard.grant(rangeId, "a");
  shard.keyspace("other");
  shard.distrust(rangeId, "b");
  expect(shard.machine.state.untrusted.size).toBe(0);
});
