/**
 * Forgetting nodes that nothing depends on, as a shard sees it. It is a removal (node-removal.ts)
 * of many nodes at once, under stricter conditions, because no operator has asked for it.
 */

import { list, struct } from "../../../../common/base/codec.ts";
import { refused, type ShardResult } from "../answers.ts";
import { afterNodeRemoval } from "../moves/hooks.ts";
import { claimsOf } from "../restore/claims.ts";
import { gateOf, restoreBlock } from "../restore/gate.ts";
import { withdrawClaims } from "../restore/hooks.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { knownHolder, type Owner, ownerCodec, type RangeStatus } from "../types.ts";
import { fenceIncarnation } from "./node-removal.ts";
import { isOnUnknownNode } from "./rebinding.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    unusedNodes: { command: FenceUnusedNodes; result: never };
  }
}

/**
 * These incarnations never open a session again. Rejected as a whole if the shard needs one of the
 * nodes. Idempotent. From cluster version 5.
 */
export interface FenceUnusedNodes {
  readonly kind: "fenceUnusedNodes";
  readonly nodes: readonly Owner[];
}

export const UNUSED_NODES: ShardFeature<"unusedNodes"> = {
  commands: {
    fenceUnusedNodes: {
      tag: 211,
      version: GROWTH_VERSION,
      fields: struct({ nodes: list(ownerCodec) }),
      apply: fenceUnusedNodes,
    },
  },
};

/**
 * The nodes that have a session or data here, or that an import or a restore waits for, in no
 * particular order. undefined: any node may be needed. It reads every range with local data.
 */
export function neededNodeIds(state: ShardState, timeMs: number): Set<string> | undefined {
  // While no session can open, a node without one need not be down. A staged map may name any node.
  if (restoreBlock(state, undefined, timeMs) !== undefined || state.imports.size > 0)
    return undefined;
  const needed = nodeIdsWithData(state);
  for (const byNode of [state.sessions, state.intended, gateOf(state).awaited])
    for (const nodeId of byNode.keys()) needed?.add(nodeId);
  return needed;
}

/** The nodes that have local data of this shard, or are to get some. undefined: any node may. */
export function nodeIdsWithData(state: ShardState): Set<string> | undefined {
  const { deletions, purges, retired } = state.moves;
  const needed = new Set([...deletions.keys(), ...purges.keys()]);
  for (const copies of retired.values()) for (const { nodeId } of copies) needed.add(nodeId);
  const withoutData = new Set<string>();
  for (const { ranges, terms } of state.keyspaces.values()) {
    if (terms.dataKind !== "local") {
      withoutData.add(terms.name);
      continue;
    }
    let last: RangeStatus | undefined;
    for (const { status } of ranges.values()) {
      if (status === last) continue;
      last = status;
      if (isOnUnknownNode(status)) return undefined;
      const holder = knownHolder(status.holder);
      if (holder !== undefined) needed.add(holder.nodeId);
      for (const { nodeId } of status.replicas) needed.add(nodeId);
      for (const nodeId of status.intendedReplicas ?? []) needed.add(nodeId);
    }
  }
  for (const { claims, name } of claimsOf(state).segments.values()) {
    if (withoutData.has(name)) continue;
    for (const { kind, nodeId } of claims) if (kind !== "trace") needed.add(nodeId);
  }
  return needed;
}

function fenceUnusedNodes(
  state: ShardState,
  scope: EntryScope,
  { nodes }: FenceUnusedNodes,
): ShardResult {
  const needed = neededNodeIds(state, state.timeMs);
  for (const { incarnation, nodeId } of nodes) {
    const hasRestarted = (state.incarnations.get(nodeId)?.incarnation ?? 0) > incarnation + 1;
    if (hasRestarted || needed?.has(nodeId) !== false) return refused("nodeAlive", nodeId);
  }
  const segments = claimsOf(state).segments.toValues();
  const claimants = new Set(segments.flatMap(({ claims }) => claims.map(({ nodeId }) => nodeId)));
  for (const node of nodes) {
    const { nodeId } = node;
    if (claimants.has(nodeId)) withdrawClaims(state, scope, { nodeId, acceptsDataLoss: false });
    if (state.moves.movers.has(nodeId)) afterNodeRemoval(state, scope, nodeId);
    fenceIncarnation(state, node);
  }
  return { kind: "done" };
}
