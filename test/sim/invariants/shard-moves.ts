/**
 * The invariants of moves and range replicas, by their numbers in SPEC.md.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { spansEqual } from "../../../src/common/base/span.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import type { RangeRecord } from "../../../src/directory/machine/shard/types.ts";
import { copyOf, isDeleting, mayOwn } from "../../../src/directory/machine/shard/moves/copies.ts";
import { keepsMinimum, minInSyncOf } from "../../../src/directory/machine/shard/moves/in-sync.ts";
import {
  isBeforeCutover,
  isFinished,
  MOVE_LIMITS,
} from "../../../src/directory/machine/shard/moves/records.ts";

export function checkMoves(state: ShardState): void {
  const { active, copies, finished, retired, settling } = state.moves;
  let copyCount = 0;
  for (const keyspace of state.keyspaces.values()) {
    for (const { record } of keyspace.ranges.values()) {
      checkCopies(state, record);
      copyCount += record.replicas.length;
    }
  }
  for (const byNode of copies.values()) for (const ids of byNode.values()) copyCount -= ids.size;
  assert(copyCount === 0, "MS30: the index has no copy that its range does not list");
  for (const move of active.values()) {
    const record = state.rangesById.get(move.rangeId)?.record;
    assert(record !== undefined && spansEqual(record, move), "MS32: a moving range keeps its span");
    assert(!settling.has(move.rangeId), "MS32: a range has one unfinished move");
    assert(move.untilMs > state.timeMs, "MS32: no move is overdue");
    const isOfOwner = record.epoch === move.epoch && record.owner?.nodeId === move.senderId;
    assert(isOfOwner || move.step === "cutover", "MS32: a move ends with its sender's ownership");
  }
  const transfers = state.moves.limited().filter(isBeforeCutover);
  assert(transfers.length <= MOVE_LIMITS.cluster, "MS32: moves are limited");
  assert(state.moves.emptyMoves.size <= MOVE_LIMITS.empty, "MS32: so are those of empty ranges");
  for (const [rangeId, moveId] of state.moves.emptyMoves.entries()) {
    assert(active.get(rangeId)?.moveId === moveId, "MS32: only an active move is exempt");
  }
  assert(finished.toValues().every(isFinished), "MS32: only moves that have ended are finished");
  for (const rangeId of [...retired.keys(), ...settling.keys()]) {
    assert(state.rangesById.has(rangeId), "MS33: what waits for cleanup has a range");
  }
  for (const [rangeId, marks] of state.moves.marks.flatMap((table) => [...table.entries()])) {
    const record = state.rangesById.get(rangeId)?.record;
    const areMembers = marks.every(({ nodeId }) => record && copyOf(record, nodeId)?.inSync);
    assert(areMembers, "MS34: only an in-sync copy is marked as stalled or lost");
  }
}

function checkCopies(state: ShardState, record: RangeRecord): void {
  const { keyspaceId, owner, rangeId, replicas } = record;
  if (replicas.length === 0) return;
  assert(
    replicas.some(({ inSync }) => inSync),
    "MS30: a listed range has a copy in sync",
  );
  assert(owner === undefined || mayOwn(record, owner.nodeId), "MS31: the owner is in sync");
  for (const copy of replicas) {
    const { inSync, nodeId } = copy;
    assert(copyOf(record, nodeId) === copy, "MS30: a node has one copy of a range");
    const isIndexed = state.moves.copies.get(keyspaceId)?.get(nodeId)?.has(rangeId);
    assert(isIndexed === true, "MS30: a copy is found by its node");
    const isBuilt = state.moves.active.get(rangeId)?.toNodeId === nodeId;
    assert(inSync || isBuilt, "MS30: a copy that is not in sync is being built by a move");
    assert(!isDeleting(state, record, nodeId), "MS33: a listed copy is not being deleted");
  }
}

/** `mayShrink`: the entry removes a node, or accepts a loss. */
export function checkCopiesDelta(state: ShardState, before: RangeRecord, mayShrink: boolean): void {
  const after = state.rangesById.get(before.rangeId)?.record;
  if (after === undefined) return;
  const { acceptedEpoch, epoch, keyspaceId, owner } = after;
  const least = Math.min(memberCount(before), minInSyncOf(state, keyspaceId));
  assert(mayShrink || memberCount(after) >= least, "MS35: the in-sync set keeps its minimum");
  const isAccepted =
    epoch === before.epoch && before.acceptedEpoch !== epoch && acceptedEpoch === epoch;
  if (owner === undefined || !isAccepted) return;
  assert(keepsMinimum(state, keyspaceId, owner.nodeId), "MS36: an owner keeps the minimum");
}

function memberCount({ replicas }: RangeRecord): number {
  return replicas.filter(({ inSync }) => inSync).length;
}
