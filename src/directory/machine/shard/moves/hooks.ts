/**
 * What splits, merges and removals mean for a range's copies. The other features call these.
 */

import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { type Refused, refused } from "../answers.ts";
import type { EntryScope, ShardState } from "../state.ts";
import {
  type Owner,
  type RangeRecord,
  type RangeReplica,
  type RangeSlot,
  sameHolder,
} from "../types.ts";
import { copyOf, hasOtherCopyInSync, unretire } from "./copies.ts";
import { removeCopy } from "./copy-changes.ts";
import { isLastWithData, isNeeded, usesOwnTool } from "./in-sync.ts";
import { finish, moverSession } from "./moves.ts";
import { salvage } from "./salvage.ts";
import { putByNode, setList } from "./tables.ts";
import { changeSlot } from "../ranges/slots.ts";

/** A range's bounds stay as they are until its move has settled (law 24). */
export function judgeUnsettled({ moves }: ShardState, range: RangeRecord): Refused | undefined {
  const move = moves.of(range.rangeId);
  if (move === undefined || move.step === "cleanup") return undefined;
  return refused("moveUnderWay", String(move.moveId), { range });
}

export function afterSplit(state: ShardState, left: RangeRecord, right: RangeRecord): void {
  state.moves.index(undefined, right);
  setList(state.moves.retired, right.rangeId, state.moves.retired.get(left.rangeId) ?? []);
  for (const marks of state.moves.marks)
    setList(marks, right.rangeId, marks.get(left.rangeId) ?? []);
}

/** The copies of the merged range; undefined: the two sides are on different nodes. */
export function mergedCopies(
  left: RangeSlot,
  right: RangeSlot,
): readonly RangeReplica[] | undefined {
  const [a, b] = [left.record, right.record];
  const [listed, other] = a.replicas.length > 0 ? [a, b] : [b, a];
  if (listed.replicas.length === 0) return a.replicas;
  const isOnOneNode = a.owner !== undefined || sameHolder(left.holder, right.holder);
  const isAlike =
    other.replicas.length === 0
      ? listed.replicas.length === 1 && isOnOneNode
      : a.replicas.length === b.replicas.length && a.replicas.every((one) => copyOf(b, one.nodeId));
  if (!isAlike) return undefined;
  return listed.replicas.map((copy) => {
    const otherEpoch = copyOf(other, copy.nodeId)?.syncedEpoch ?? other.acceptedEpoch;
    return otherEpoch < copy.syncedEpoch ? { ...copy, syncedEpoch: otherEpoch } : copy;
  });
}

export function afterMerge(state: ShardState, merged: RangeRecord, right: RangeRecord): void {
  const { moves } = state;
  moves.index(right, merged);
  const move = moves.settling.get(right.rangeId);
  if (move !== undefined) finish(state, move, "done", "");
  const both = [merged, right].flatMap(({ rangeId }) => moves.retired.get(rangeId) ?? []);
  const latest = both.toSorted((a, b) => a.keepUntilMs - b.keepUntilMs);
  const byNode = new Map(latest.map((one) => [one.nodeId, one]));
  moves.retired.delete(right.rangeId);
  setList(moves.retired, merged.rangeId, [...byNode.values()]);
  for (const marks of moves.marks) {
    putByNode(marks, merged.rangeId, marks.get(right.rangeId) ?? []);
    marks.delete(right.rangeId);
  }
}

/** An owner that feeds no replicas acknowledges writes that they lack, from this entry on. */
export function afterAccept(state: ShardState, scope: EntryScope, slot: RangeSlot): void {
  const { owner, replicas } = slot.status;
  if (owner === undefined) return;
  if (moverSession(state, owner.nodeId) !== undefined && !usesOwnTool(state, owner.nodeId)) return;
  for (const { nodeId } of replicas) {
    if (nodeId !== owner.nodeId) removeCopy(state, scope, slot, nodeId);
  }
}

/**
 * A node that lacks the data is no in-sync copy. The last copy stays listed, for the operator. So
 * does one that the keyspace's minimum needs, for the next owner to rebuild.
 */
export function afterUntrusted(
  state: ShardState,
  scope: EntryScope,
  rangeId: string,
  reporter: Owner,
): void {
  const { nodeId } = reporter;
  const slot = state.rangesById.get(rangeId);
  const isListed = slot !== undefined && copyOf(slot.record, nodeId) !== undefined;
  if (!isListed || !hasOtherCopyInSync(slot.record, nodeId)) return;
  if (isNeeded(state, slot.record, nodeId)) putByNode(state.moves.lost, rangeId, [reporter]);
  else removeCopy(state, scope, slot, nodeId);
}

/** Forgets a removed node's copies, because its id may come back with an empty disk. */
export function afterNodeRemoval(state: ShardState, scope: EntryScope, nodeId: string): void {
  const { checks, copies, dataChecks, deletions, movers, purges, retired, stepDowns } = state.moves;
  const rangeIds = [...copies.values()].flatMap((byNode) => [...(byNode.get(nodeId) ?? [])]);
  for (const rangeId of rangeIds.toSorted(compareStrings)) {
    const slot = state.rangesById.get(rangeId);
    if (slot === undefined) continue;
    if (isLastWithData(state, slot.record, nodeId)) salvage(state, scope, slot, nodeId);
    else removeCopy(state, scope, slot, nodeId);
  }
  for (const rangeId of Array.from(retired.keys())) {
    const record = state.rangesById.get(rangeId)?.record;
    if (record !== undefined) unretire(state, record, nodeId);
  }
  for (const table of [checks, dataChecks, deletions, movers, purges, stepDowns])
    table.delete(nodeId);
  state.moves.emptyRanges.delete(nodeId);
  state.moves.newStores.delete(nodeId);
}

/** Called once the keyspace's ranges are gone. Its data on the nodes is left alone. */
export function afterKeyspaceDeletion(state: ShardState, keyspaceId: number): void {
  const { copies, deletions, marks, minimums, retired, settling } = state.moves;
  copies.delete(keyspaceId);
  minimums.delete(keyspaceId);
  for (const move of settling.toValues()) {
    if (move.keyspaceId === keyspaceId) finish(state, move, "done", "its keyspace was deleted");
  }
  for (const table of [retired, ...marks]) {
    for (const rangeId of Array.from(table.keys())) {
      if (!state.rangesById.has(rangeId)) table.delete(rangeId);
    }
  }
  for (const [nodeId, ordered] of Array.from(deletions.entries())) {
    const others = ordered.filter((one) => one.keyspaceId !== keyspaceId);
    setList(deletions, nodeId, others);
  }
}

/** A backup cannot know which copies stayed in sync, so the nodes' own epochs decide (law 31). */
export function afterRestore(state: ShardState): void {
  const { active, checks, deletions, finished, movers, retired, settling } = state.moves;
  for (const table of [active, checks, deletions, finished, movers, retired, settling])
    table.clear();
  const { dataChecks, emptyMoves, emptyRanges, marks, stepDowns } = state.moves;
  for (const table of [dataChecks, emptyMoves, emptyRanges, stepDowns, ...marks]) table.clear();
  state.moves.newStores.clear();
  for (const { ranges } of state.keyspaces.values()) {
    for (const slot of ranges.values()) {
      const { record } = slot;
      if (record.replicas.length > 0)
        changeSlot(state, slot, {
          record: { ...record, replicas: [], intendedReplicas: undefined },
        });
    }
  }
}
