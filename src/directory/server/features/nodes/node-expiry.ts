/**
 * Removes the registrations of storage nodes that have been without a session for a long time, if
 * the configuration asks for it. It makes the same call as an operator, and never accepts data
 * loss.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { type Duty, everyServer, STEP_TIMEOUT_MS } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { removeNode } from "./lifecycle.ts";
import { NODES_PRESENT } from "./node-sessions.ts";

const LOOK_EVERY_MS = 1_000;

/** With an `afterMs` of 0, no node expires. */
export function nodeExpiry(groups: Serving, afterMs: number): Duty {
  /** The time since which this server has seen each registration without a session. */
  let absentSinceMs = new Map<Incarnation, number>();
  const next = async (): Promise<void> => {
    if (afterMs === 0) return;
    const nowMs = groups.clock.nowMs();
    const present = await presentNodes(groups);
    const { logger, root, rootState } = groups;
    // Time without a quorum does not count: no node can open a session then.
    const isCurrent = nowMs - (root.replica.currentAtMs ?? -Infinity) < 3 * LOOK_EVERY_MS;
    const absent = rootState.nodes
      .toValues()
      .filter(({ nodeId }) => isCurrent && present?.has(nodeId) === false);
    const since = (id: Incarnation): number => absentSinceMs.get(id) ?? nowMs;
    absentSinceMs = new Map(absent.map(({ incarnation: id }) => [id, since(id)]));
    if (!root.isLeader) return;
    const due = absent.filter(({ incarnation }) => nowMs - since(incarnation) >= afterMs);
    for (const { incarnation, nodeId } of due) {
      if (!root.isLeader) return;
      const context = { timeoutMs: STEP_TIMEOUT_MS };
      const removed = await removeNode(groups, { nodeId, incarnation }, context);
      if (removed.ok) logger.info("nodeExpired", { node: nodeId });
      else absentSinceMs.delete(incarnation);
    }
  };
  return { where: everyServer, everyMs: LOOK_EVERY_MS, next };
}

/** Returns the nodes with a session in any shard, or undefined if this server cannot tell. */
async function presentNodes(groups: Serving): Promise<ReadonlySet<string> | undefined> {
  const { holders, root, shards } = groups;
  if (holders.remote.length === 0)
    return new Set([...shards.values()].flatMap(({ state }) => [...state.sessions.keys()]));
  if (!root.isLeader) return undefined;
  const parts = await queryShards(groups, NODES_PRESENT, {}, { timeoutMs: STEP_TIMEOUT_MS });
  return parts.ok ? new Set(parts.value.flat()) : undefined;
}
