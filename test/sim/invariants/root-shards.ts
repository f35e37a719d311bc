/**
 * The root's invariants about shard splits and shard placement. They are run by root.ts.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { compareBytes } from "../../../src/common/base/bytes.ts";
import { compareEndKeys, spansEqual } from "../../../src/common/base/span.ts";
import { keyspaceProfile, type RootState } from "../../../src/directory/machine/root/state.ts";
import {
  type KeyspaceRecord,
  type ShardPlacement,
  type ShardSplit,
  SPLIT_PHASES,
} from "../../../src/directory/machine/root/types.ts";

export interface ShardsPicture extends Pick<RootState, "cluster" | "lastGroup" | "split"> {
  readonly keyspaces: readonly KeyspaceRecord[];
  readonly placements: ReadonlyMap<GroupId, ShardPlacement>;
}

export function pictureOfShards(state: RootState): ShardsPicture {
  const { cluster, lastGroup, split } = state;
  const placements = new Map(state.shardPlacements.entries());
  return { cluster, lastGroup, split, placements, keyspaces: state.keyspaces.toValues() };
}

export function checkShards(state: RootState): void {
  const shards = state.cluster?.shardGroups ?? [];
  if (state.split !== undefined) checkSplit(state, state.split, shards);
  for (const [group, { isMoving, revision }] of state.shardPlacements.entries()) {
    assert(shards.includes(group), "MR14: a placed shard exists");
    assert(revision <= state.revision, "MR14: an earlier entry chose its servers");
    const isSplitting = group === state.split?.parent || group === state.split?.child;
    assert(!isMoving || !isSplitting, "MR14: no shard moves during its split");
  }
}

function checkSplit(state: RootState, split: ShardSplit, shards: readonly GroupId[]): void {
  const { child, keyspaceId, parent } = split;
  const isSwitched = split.phase === "switched";
  assert(child === state.lastGroup, "MR12: the child has the newest group id");
  assert(shards.includes(child) === isSwitched, "MR12: the child is a shard from the switch on");
  assert(!keyspaceProfile(state, keyspaceId).isDeleting, "MR12: the keyspace is not being deleted");
  const { spans = [] } = state.keyspaces.get(keyspaceId) ?? {};
  const [kept, given] = [parent, child].map((id) => spans.find(({ group }) => group === id));
  const keepsSome = kept !== undefined && compareBytes(kept.startKey, split.startKey) < 0;
  assert(keepsSome, "MR12: the parent keeps the keys below the split");
  const isMapped = isSwitched
    ? given !== undefined && spansEqual(given, split)
    : compareEndKeys(kept.endKey, split.endKey) === 0;
  assert(isMapped, "MR12: the span is the parent's until the switch, and then the child's");
}

export function checkShardsDelta(before: ShardsPicture, state: RootState): void {
  checkPhase(before, state);
  const { split } = state;
  const switched =
    before.split?.phase === "committed" && split?.phase === "switched" ? split : undefined;
  if (before.cluster !== undefined) {
    const wanted = before.cluster.shardGroups.concat(switched?.child ?? []).join();
    assert(state.cluster?.shardGroups.join() === wanted, "MR13: only a switch changes the shards");
  }
  for (const { keyspaceId, spans } of before.keyspaces) {
    const isKept = (state.keyspaces.get(keyspaceId)?.spans ?? spans) === spans;
    assert(isKept || keyspaceId === switched?.keyspaceId, "MR13: only a switch changes a map");
  }
  for (const group of before.placements.keys()) {
    assert(state.shardPlacements.has(group), "MR15: a placed shard stays placed");
  }
  for (const [group, now] of state.shardPlacements.entries()) {
    const earlier = before.placements.get(group === switched?.child ? switched.parent : group);
    const isStart = now.isMoving && now.revision === state.revision;
    const isSame = earlier?.serverIds.join() === now.serverIds.join();
    assert(isSame || isStart, "MR15: a shard gets other servers only by a move");
    assert(!now.isMoving || now.members === earlier?.members, "MR15: members wait for its end");
  }
}

function checkPhase({ cluster, lastGroup, split: earlier }: ShardsPicture, state: RootState): void {
  const { split } = state;
  assert(state.lastGroup >= lastGroup, "MR13: group ids never go back");
  if (earlier === undefined) {
    if (split === undefined) return;
    const isNew = split.child > Math.max(lastGroup, ...(cluster?.shardGroups ?? []));
    assert(isNew && split.phase === "copying", "MR13: a split begins by copying to a new group");
  } else if (split === undefined) {
    const isAbandoned =
      earlier.phase === "copying" && state.abandonedSplit?.child === earlier.child;
    assert(isAbandoned || earlier.phase === "switched", "MR13: a committed split is finished");
  } else {
    assert(split.child === earlier.child && spansEqual(split, earlier), "MR13: a plan is kept");
    const steps = SPLIT_PHASES.indexOf(split.phase) - SPLIT_PHASES.indexOf(earlier.phase);
    assert(steps === 0 || steps === 1, "MR13: the phases come in order");
  }
}
