/**
 * The parent's steps in a shard split: seal the span, fence it, and forget it. At the fence the
 * span leaves every index, so no later command can find, renew or expire its ranges (law 27).
 */

import { defined } from "../../../../common/base/assert.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import type { OrderedMap } from "../../../../common/base/collections/ordered-map.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import { refused, type ShardResult } from "../answers.ts";
import { isDated } from "../moves/old-copies.ts";
import { removeRanges } from "../ranges/by-node.ts";
import { gateOf } from "../restore/gate.ts";
import { BASE_KEYSPACE_ID, type EntryScope, type Keyspace, type ShardState } from "../state.ts";
import { freezeSpan } from "./frozen-span.ts";
import type { CarriedItem, FrozenSpan, Manifest, SplitSpan } from "./records.ts";
import { judgeSplit } from "./seal.ts";
import { claimsToCarry } from "../restore/hooks.ts";

export interface SealSpan extends SplitSpan {
  readonly kind: "sealSpan";
}

/** Only after the root has committed the split: it cannot be undone. */
export interface FenceSpan {
  readonly kind: "fenceSpan";
  readonly group: GroupId;
}

/** Only after the new group has opened, or the root has abandoned the split. */
export interface EndSplit {
  readonly kind: "endSplit";
  readonly group: GroupId;
}

const DONE: ShardResult = { kind: "done" };

export function sealSpan(state: ShardState, _scope: EntryScope, command: SealSpan): ShardResult {
  const { kind: _, ...span } = command;
  // Group ids rise from split to split, so a lower one is a late copy.
  const latest = Math.max(state.seal?.group ?? 0, state.handedOn.at(-1)?.group ?? 0);
  if (span.group === latest) return DONE;
  if (span.group < latest || state.outbound !== undefined)
    return refused("splitOutdated", String(span.group));
  const unfit = judgeSplit(state, span);
  if (unfit === undefined) state.seal = span;
  return unfit ?? DONE;
}

export function fenceSpan(state: ShardState, scope: EntryScope, { group }: FenceSpan): ShardResult {
  if (state.handedOn.at(-1)?.group === group) return DONE;
  const { seal } = state;
  const keyspace = seal?.group === group ? state.keyspaces.get(seal.keyspaceId) : undefined;
  if (seal === undefined || keyspace === undefined) return refused("splitOutdated", String(group));
  const ranges = freezeSpan(keyspace.ranges, seal);
  const items = [
    ...nodeItems(state, seal),
    ...takeRangeItems(state, seal),
    manifestOf(state, keyspace, ranges),
  ];
  removeSpan(state, keyspace, seal, ranges);
  // A renewal extends "all that I held at asOf". An owner whose view is older than this entry would
  // count the span in, so it must refresh its view first (law 8).
  for (const session of state.sessions.values()) {
    session.changes = [];
    session.changesFloor = scope.revision;
  }
  state.seal = undefined;
  state.outbound = { ranges, items };
  state.handedOn = [...state.handedOn, { ...seal, revision: scope.revision }];
  return DONE;
}

export function endSplit(state: ShardState, _scope: EntryScope, { group }: EndSplit): ShardResult {
  if (state.seal?.group === group) state.seal = undefined;
  if (state.handedOn.at(-1)?.group === group) state.outbound = undefined;
  return DONE;
}

/** What both groups need to know of the storage nodes. */
function* nodeItems(state: ShardState, span: SplitSpan): Generator<CarriedItem> {
  for (const [nodeId, { incarnation, isClosed }] of state.incarnations.entries()) {
    yield { kind: "incarnation", nodeId, incarnation, isClosed };
  }
  for (const change of state.addressChanges.values()) yield { kind: "addresses", change };
  for (const session of state.sessions.values()) {
    const standings = [BASE_KEYSPACE_ID, span.keyspaceId]
      .flatMap((keyspaceId) => session.standings.get(keyspaceId) ?? [])
      .map(({ reminder: _reminder, ...standing }) => standing);
    const { held: _held, changes: _changes, changesFloor: _floor, ...fields } = session;
    if (standings.length > 0) yield { kind: "session", ...fields, standings };
  }
  for (const [nodeId, mover] of state.moves.movers.entries()) {
    yield { kind: "mover", nodeId, mover };
    if (mover.protocol !== undefined) yield { kind: "moverStatus", nodeId, status: mover };
  }
  for (const [nodeId, atMs] of state.moves.stepDowns.entries())
    yield { kind: "stepDown", nodeId, atMs };
  const minimum = state.moves.minimums.get(span.keyspaceId);
  if (minimum !== undefined) yield { kind: "minimum", minimum };
  for (const [nodeId, deletions] of state.moves.deletions.entries()) {
    for (const deletion of deletions) {
      const isInSpan = deletion.keyspaceId === span.keyspaceId && spansOverlap(deletion, span);
      const kind = isDated(deletion) ? "datedDeletion" : "deletion";
      if (isInSpan) yield { kind, nodeId, deletion };
    }
  }
  const { foreignEpochs, point } = gateOf(state);
  for (const [nodeId, epoch] of foreignEpochs.entries())
    yield { kind: "foreignEpoch", nodeId, epoch };
  if (point !== undefined) yield { kind: "restorePoint", ...point };
  for (const carried of claimsToCarry(state, span.keyspaceId)) yield { kind: "claims", carried };
}

/** Removes what is recorded by range id. */
function* takeRangeItems(state: ShardState, span: SplitSpan): Generator<CarriedItem> {
  const take = <T>(map: OrderedMap<string, T>): (readonly [string, T])[] =>
    [...map.entries()].filter(([rangeId]) => {
      const record = state.rangesById.get(rangeId)?.record;
      return (
        record?.keyspaceId === span.keyspaceId && spansOverlap(record, span) && map.delete(rangeId)
      );
    });
  for (const [rangeId, one] of take(state.overlaps)) yield { kind: "overlap", rangeId, ...one };
  for (const [rangeId, one] of take(state.untrusted)) yield { kind: "untrusted", rangeId, ...one };
  for (const [rangeId, copies] of take(state.moves.retired))
    yield { kind: copies.some(isDated) ? "datedRetired" : "retired", rangeId, copies };
  for (const [rangeId, stalls] of take(state.moves.stalls))
    yield { kind: "stalls", rangeId, stalls };
  for (const [rangeId, members] of take(state.moves.lost)) yield { kind: "lost", rangeId, members };
}

function manifestOf(state: ShardState, keyspace: Keyspace, { list }: FrozenSpan): Manifest {
  const { timeMs, grace, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax } = state;
  const { terms, updatedRevision, epochFloor, everGranted, importedBy } = keyspace;
  const ofShard = { timeMs, grace, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax };
  const ofKeyspace = { terms, updatedRevision, epochFloor, everGranted, importedBy };
  const origin = { group: state.group, revision: state.revision };
  return { kind: "manifest", origin, rangeCount: list.length, ...ofShard, ...ofKeyspace };
}

function removeSpan(
  state: ShardState,
  keyspace: Keyspace,
  span: SplitSpan,
  { list }: FrozenSpan,
): void {
  const { keyspaceId, startKey } = span;
  for (const { held } of state.sessions.values()) held.get(keyspaceId)?.deleteFrom(startKey);
  for (const byNode of [state.intended, state.succeeding]) {
    for (const [nodeId, { sets }] of byNode) {
      sets.get(keyspaceId)?.deleteFrom(startKey);
      if (sets.get(keyspaceId)?.size === 0) removeRanges(byNode, nodeId, keyspaceId);
    }
  }
  for (let at = 0; at < list.length; at++) {
    const { owner, replicas } = defined(list.statuses[at], "the position is in the list");
    if (owner === undefined) keyspace.unownedCount--;
    if (replicas.length > 0) state.moves.index(list.at(at), undefined);
  }
  keyspace.ranges.truncate(state.rangesById, startKey);
}
