/**
 * Changes to a range's list of copies, each with its event.
 */

import { sessionOf } from "../leases/leases.ts";
import { forgetIntended, liftSuccessor, noteHold } from "../ranges/ranges.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, ShardState } from "../state.ts";
import type { RangeReplica, RangeSlot } from "../types.ts";
import { heldBy, mayOwn, retire } from "./copies.ts";

/** Publishes the new list to watchers, and to the owner's next renewal. */
export function setCopies(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  replicas: readonly RangeReplica[],
  move?: { readonly fromNodeId: string | undefined; readonly toNodeId: string },
): void {
  const before = slot.record;
  // The planner would undo a move, unless the intended replicas followed it.
  const moved = before.intendedReplicas?.map((id) =>
    id === move?.fromNodeId ? move.toNodeId : id,
  );
  const wanted = moved && [...new Set(moved)];
  const isMet = wanted?.every((id) =>
    replicas.some(({ inSync, nodeId }) => inSync && nodeId === id),
  );
  const intendedReplicas = isMet === true ? undefined : wanted;
  const listed = { ...before, replicas, intendedReplicas, descriptorRevision: scope.revision };
  // A pending assignment is granted without further checks, so it ends with its node's copy.
  const isVoid = listed.intendedNodeId !== undefined && !mayOwn(listed, listed.intendedNodeId);
  if (isVoid) forgetIntended(state, slot);
  const record = isVoid ? { ...listed, intendedNodeId: undefined } : listed;
  const heir = replicas.find(({ inSync }) => inSync);
  const hasHolder = replicas.some(({ nodeId }) => nodeId === slot.holder?.nodeId);
  const isOrphan = before.owner === undefined && !hasHolder && heir !== undefined;
  changeSlot(state, slot, isOrphan ? heldBy(state, record, heir) : { record });
  const after = slot.record;
  state.moves.index(before, after);
  if (after.owner !== undefined) noteHold(sessionOf(state, slot), scope, "reshaped", after);
  // Released clients reject causes that they do not know. This one changes no ownership either.
  scope.emit("accepted", after.keyspaceId, [{ before, after }]);
}

/** Removes a copy, and its node as the successor. The node keeps the data until it is ordered. */
export function removeCopy(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  nodeId: string,
): void {
  liftFor(state, scope, slot, nodeId);
  const { record } = slot;
  const others = record.replicas.filter((copy) => copy.nodeId !== nodeId);
  setCopies(state, scope, slot, others);
  retire(state, record, nodeId);
}

/** Takes the successor back if it is this node. */
export function liftFor(
  state: ShardState,
  scope: EntryScope,
  slot: RangeSlot,
  nodeId: string,
): void {
  const { keyspaceId, successor } = slot.record;
  if (successor?.nodeId !== nodeId) return;
  scope.emit("successorLifted", keyspaceId, [liftSuccessor(state, scope, slot)]);
}
