/**
 * Drained nodes that run and hold nothing. A drain outlasts a restart, so a node that returns from
 * maintenance stays idle until an operator undrains it.
 */

import { list, struct, text } from "../../../common/base/codec.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { nodeProfile, type RootState } from "../../machine/root/state.ts";
import type { Finding } from "../problems.ts";
import { shardQuery, type ShardQuery } from "../../server/calls/shard-queries.ts";
import type { ShardFindings } from "./shard-findings.ts";

export interface IdleNodes {
  /** The drained nodes that have returned to the shard, and own no range there. */
  readonly idleIds: readonly string[];
}

export const IDLE_NODES: ShardQuery<object, readonly string[]> = shardQuery<
  object,
  readonly string[]
>("IdleNodes", struct({}), list(text), (source) => {
  const { runs } = source.observations.processes;
  const idle = source.shard.sessions.toValues().filter(({ held, nodeId }) => {
    const { isDrained, isLeaving } = nodeProfile(source.root, nodeId);
    // A process that was drained while it ran may be about to stop.
    const hasReturned = runs.get(nodeId)?.hasReturnedDrained === true;
    return (
      isDrained && !isLeaving && hasReturned && held.toValues().every(({ size }) => size === 0)
    );
  });
  return idle.slice(0, ITEMS_MAX).map(({ nodeId }) => nodeId);
});

export function hasDrainedNode(root: RootState): boolean {
  return [...root.nodes.keys()].some((nodeId) => nodeProfile(root, nodeId).isDrained);
}

/** It needs the answers of all shards, because a node is idle only if it is so in each of them. */
export function idleFindings(shards: readonly (ShardFindings & IdleNodes)[]): Finding[] {
  const isIdleById = new Map<string, boolean>();
  for (const shard of shards) {
    const idleIds = new Set(shard.idleIds);
    for (const { copies, nodeId, trouble } of shard.present) {
      const isIdleHere = idleIds.has(nodeId) && copies === 0 && trouble === undefined;
      isIdleById.set(nodeId, isIdleHere && isIdleById.get(nodeId) !== false);
    }
  }
  const cause = "it runs, but a drain lasts until it is undone, also across restarts";
  return [...isIdleById]
    .filter(([, isIdle]) => isIdle)
    .map(([subject]) => ({ kind: "nodeIdle", subject, cause }));
}
