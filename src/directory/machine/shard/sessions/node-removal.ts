/**
 * Removing a storage node, as a shard sees it. The shard fences the node, then the root frees its
 * id, and at last the shard forgets it, so that removed nodes cost nothing (law 33).
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import { bool, list, struct, text } from "../../../../common/base/codec.ts";
import { refused, type ShardResult } from "../answers.ts";
import { hasOtherCopyInSync } from "../moves/copies.ts";
import { afterNodeRemoval } from "../moves/hooks.ts";
import { isLastWithData } from "../moves/in-sync.ts";
import { fallbackWithout, salvage } from "../moves/salvage.ts";
import { addRanges, removeRanges } from "../ranges/by-node.ts";
import { changeAll } from "../ranges/slots.ts";
import type { RangeSet } from "../ranges/store/range-set.ts";
import { removeFromGate } from "../restore/gate.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import {
  type Holder,
  knownHolder,
  type Owner,
  OWNER_FIELDS,
  type RangeSlot,
  revisionCodec,
  sameHolder,
} from "../types.ts";
import { sessionRemainingMs } from "./renewals.ts";
import { withdrawClaims } from "../restore/hooks.ts";
import { DURABILITY_VERSION, PLACEMENT_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    nodeRemoval: { command: FenceNode | ForgetNodes; result: never };
  }
}

/**
 * The shard's part in removing a node: its incarnations up to this one never open a session again.
 * Refused while it has one, or while local data waits for it. From cluster version 2.
 */
export interface FenceNode extends Owner, Holder {
  readonly kind: "fenceNode";
  /** Ranges whose local data only this node has fall back on an old copy, or start empty. */
  readonly acceptsDataLoss: boolean;
}

/** Drops the records of nodes that the root no longer had at a revision. From cluster version 2. */
export interface ForgetNodes {
  readonly kind: "forgetNodes";
  readonly nodeIds: readonly string[];
  readonly rootRevision: Revision;
}

export const NODE_REMOVAL: ShardFeature<"nodeRemoval"> = {
  commands: {
    fenceNode: {
      tag: 43,
      version: PLACEMENT_VERSION,
      fields: struct({ ...OWNER_FIELDS, dataUuid: text, acceptsDataLoss: bool }),
      apply: fenceNode,
    },
    forgetNodes: {
      tag: 44,
      version: PLACEMENT_VERSION,
      fields: struct({ nodeIds: list(text), rootRevision: revisionCodec }),
      apply: forgetNodes,
    },
  },
};

function fenceNode(state: ShardState, scope: EntryScope, command: FenceNode): ShardResult {
  const { incarnation, nodeId } = command;
  const session = state.sessions.get(nodeId);
  if (session !== undefined) {
    return refused("nodeAlive", nodeId, { waitMs: sessionRemainingMs(state, session) });
  }
  const newest = state.incarnations.get(nodeId)?.incarnation ?? 0;
  // A request that has been on its way for long must not strip a node that has the id by now.
  if (newest > incarnation + 1) return refused("nodeAlive", nodeId, { waitMs: 0 });
  if (command.acceptsDataLoss) withdrawClaims(state, scope, command);
  const waiting = rangesWaitingFor(state, command);
  const [first] = waiting[0]?.values() ?? [];
  if (first !== undefined && !command.acceptsDataLoss) {
    return refused("dataWaits", nodeId, { range: first.record });
  }
  const blocked = removeFromGate(state, nodeId, command.acceptsDataLoss);
  if (blocked !== undefined) return blocked;
  if (!command.acceptsDataLoss) withdrawClaims(state, scope, command);
  const unlisted = unlistedWithFallback(state, waiting, nodeId);
  for (const ranges of waiting) giveUpData(state, scope, ranges);
  for (const slot of unlisted) salvage(state, scope, slot, nodeId);
  afterNodeRemoval(state, scope, nodeId);
  fenceIncarnation(state, command);
  return { kind: "done" };
}

/** The node's incarnations up to this one never open a session again. */
export function fenceIncarnation(state: ShardState, { incarnation, nodeId }: Owner): void {
  if ((state.incarnations.get(nodeId)?.incarnation ?? 0) > incarnation) return;
  const next = (incarnation + 1) as Incarnation;
  state.incarnations.set(nodeId, { incarnation: next, lastRenewal: undefined, isClosed: false });
}

/** After a restore a range lists no copies, and can still have retired ones to fall back on. */
function unlistedWithFallback(
  state: ShardState,
  waiting: readonly RangeSet[],
  removedId: string,
): RangeSlot[] {
  if (state.version < DURABILITY_VERSION) return [];
  return Array.from(state.moves.retired.keys()).flatMap((rangeId) => {
    const slot = state.rangesById.get(rangeId);
    if (slot?.status.replicas.length !== 0 || !waiting.some((ranges) => ranges.has(slot)))
      return [];
    return fallbackWithout(state, slot.record, removedId) === undefined ? [] : [slot];
  });
}

function giveUpData(state: ShardState, scope: EntryScope, ranges: RangeSet): void {
  const { keyspaceId } = ranges.rows;
  for (const rangeId of Array.from(state.untrusted.keys())) {
    const slot = state.rangesById.get(rangeId);
    if (slot !== undefined && ranges.has(slot)) state.untrusted.delete(rangeId);
  }
  const named = new Set<string>();
  const changes = changeAll(ranges, ({ intendedNodeId }) => {
    if (intendedNodeId !== undefined) named.add(intendedNodeId);
    return { acceptedEpoch: 0 as Epoch, intendedNodeId: undefined, holder: undefined };
  });
  for (const nodeId of named) {
    const intended = state.intended.get(nodeId)?.sets.get(keyspaceId);
    const kept = intended?.filter(({ status }) => status.intendedNodeId === nodeId);
    removeRanges(state.intended, nodeId, keyspaceId);
    if (kept !== undefined) addRanges(state.intended, nodeId, kept);
  }
  scope.events.push({ cause: "reOnboarded", keyspaceId, changes });
}

/**
 * The ranges of keyspaces with local data whose only copy is on this node, which has no session.
 * One that another node has been granted counts until that node accepts it. No set is empty.
 */
export function rangesWaitingFor(state: ShardState, node: Holder): readonly RangeSet[] {
  const isWaiting = (slot: RangeSlot): boolean => {
    const { status } = slot;
    const mayHaveLost = state.moves.lost.size > 0 && hasOtherCopyInSync(status, node.nodeId);
    if (mayHaveLost) return isLastWithData(state, slot.record, node.nodeId);
    const isIntended =
      knownHolder(status.holder) === undefined && status.intendedNodeId === node.nodeId;
    return (
      (isIntended || sameHolder(status.holder, node)) && !hasOtherCopyInSync(status, node.nodeId)
    );
  };
  return state.keyspaces
    .toValues()
    .filter(({ isClosed, terms }) => terms.dataKind === "local" && !isClosed)
    .map(({ ranges }) => ranges.filter(isWaiting))
    .filter(({ size }) => size > 0);
}

/**
 * The floor takes over from the forgotten records: an OpenSession that is still on its way was made
 * from a registration read before the removal, and is refused for that.
 */
function forgetNodes(state: ShardState, _scope: EntryScope, command: ForgetNodes): ShardResult {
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
