/**
 * Removing a storage node, as a shard sees it. The shard fences the node, then the root frees its
 * id, and at last the shard forgets it, so that removed nodes cost nothing (law 33).
 */

import type { Epoch, Incarnation, Revision } from "../../../base/brands.ts";
import { refused, type ShardResult } from "../answers.ts";
import type { FenceNode, ForgetNodes } from "../commands.ts";
import { ChangesByKeyspace } from "../grants/grants.ts";
import { forgetIntended } from "../ranges/ranges.ts";
import { sessionRemainingMs } from "./sessions.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, ShardState } from "../state.ts";
import { type Holder, knownHolder, type RangeSlot, sameHolder } from "../types.ts";

export function fenceNode(state: ShardState, scope: EntryScope, command: FenceNode): ShardResult {
  const { incarnation, nodeId } = command;
  const session = state.sessions.get(nodeId);
  if (session !== undefined) {
    return refused("nodeAlive", nodeId, { waitMs: sessionRemainingMs(state, session) });
  }
  const newest = state.incarnations.get(nodeId)?.incarnation ?? 0;
  // A request that has been on its way for long must not strip a node that has the id by now.
  if (newest > incarnation + 1) return refused("nodeAlive", nodeId, { waitMs: 0 });
  const waiting = rangesWaitingFor(state, command);
  if (waiting[0] !== undefined && !command.acceptsDataLoss) {
    return refused("dataWaits", nodeId, { range: waiting[0].record });
  }
  const changes = new ChangesByKeyspace();
  for (const slot of waiting) {
    const before = slot.record;
    forgetIntended(state, slot);
    const record = { ...before, acceptedEpoch: 0 as Epoch, intendedNodeId: undefined };
    changeSlot(state, slot, { record, holder: undefined });
    state.untrusted.delete(before.rangeId);
    changes.add({ before, after: record });
  }
  changes.emit(scope, "reOnboarded");
  if (newest <= incarnation) {
    const next = (incarnation + 1) as Incarnation;
    state.incarnations.set(nodeId, { incarnation: next, lastRenewal: undefined, isClosed: false });
  }
  return { kind: "done" };
}

/**
 * The ranges of keyspaces with local data whose only copy is on this node, which has no session.
 * One that another node has been granted counts until that node accepts it.
 */
export function rangesWaitingFor(state: ShardState, node: Holder): readonly RangeSlot[] {
  const waiting: RangeSlot[] = [];
  for (const { isClosed, ranges, terms } of state.keyspaces.values()) {
    if (terms.dataKind !== "local" || isClosed) continue;
    for (const slot of ranges.values()) {
      const { holder, record } = slot;
      const isIntended = knownHolder(holder) === undefined && record.intendedNodeId === node.nodeId;
      if (isIntended || sameHolder(holder, node)) waiting.push(slot);
    }
  }
  return waiting;
}

/**
 * The floor takes over from the forgotten records: an OpenSession that is still on its way was made
 * from a registration read before the removal, and is refused for that.
 */
export function forgetNodes(state: ShardState, command: ForgetNodes): ShardResult {
  const { nodeIds, rootRevision } = command;
  state.registryFloor = Math.max(state.registryFloor, rootRevision) as Revision;
  for (const nodeId of nodeIds) {
    const newest = state.incarnations.get(nodeId)?.incarnation ?? 0;
    // The id may have been registered again since.
    if (state.sessions.has(nodeId) || newest > rootRevision) continue;
    state.incarnations.delete(nodeId);
    const change = state.addressChanges.get(nodeId);
    if ((change?.incarnation ?? 0) <= rootRevision) state.addressChanges.delete(nodeId);
  }
  return { kind: "done" };
}
