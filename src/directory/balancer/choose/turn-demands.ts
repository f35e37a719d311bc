/**
 * Tells the queue of restarts (turns.ts) which nodes a plan has hand-overs for.
 */

import type { Draft } from "./draft.ts";
import { serves } from "../view/rules/eligibility.ts";
import type { ViewSource } from "../view/read-cluster.ts";
import { gathers } from "../view/rules/restarts.ts";
import type { Demand } from "../observe/readiness/turns.ts";

export function queueForTurns({ nowMs, readiness, shard }: ViewSource, draft: Draft): void {
  if (readiness === undefined) return;
  const demands = new Map<string, Demand>();
  for (const [nodeId, { isOptional, keyspace }] of draft.awaitingTurns) {
    const isPartial = isOptional && draft.unfinished.has(keyspace);
    if (gathers(readiness, nodeId)) demands.set(nodeId, { isWaiting: true, isPartial });
  }
  for (const step of draft.steps) {
    if (step.kind === "handOver" && gathers(readiness, step.toNodeId))
      demands.set(step.toNodeId, { isWaiting: false, isPartial: false });
  }
  const isPaced = (nodeId: string): boolean => {
    const node = draft.cluster.nodes.get(nodeId);
    return node !== undefined && [...draft.paced].some((keyspace) => serves(node, keyspace));
  };
  const isReceiving = (nodeId: string): boolean =>
    isPaced(nodeId) ||
    shard.succeeding.has(nodeId) ||
    [...readiness.asks.standing.values()].some(({ to }) => to?.nodeId === nodeId) ||
    [...(readiness.processes.get(nodeId)?.conditions.values() ?? [])].some((it) => it.isPreparing);
  for (const nodeId of readiness.turns.notePlan(demands, isReceiving, nowMs))
    readiness.summon(nodeId, nowMs);
}
