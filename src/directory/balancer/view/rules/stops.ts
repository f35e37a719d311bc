/**
 * Which hand-overs of a stopping node wait for their targets (decision 0117). Only the node knows
 * how much time it has, so one that does not say that it can wait is never paced.
 */

import type { Keyspace } from "../../../machine/shard/state.ts";
import type { NodeSource } from "../../observe/health.ts";
import type { NodeView } from "../cluster.ts";
import { READINESS_TUNING } from "../../observe/readiness/fitness.ts";
import { incomingMaxOf } from "../../observe/readiness/incoming.ts";
import type { Readiness } from "../../observe/readiness/readiness.ts";

/** A node that has taken this long for one range counts as slow to load. */
const SLOW_LOAD_MS = 500;

/** Whether the ranges that the stopping node serves must wait until the target has room. */
export function isStopPaced(
  source: NodeSource,
  readiness: Readiness,
  { terms, owner, to }: { terms: Keyspace["terms"]; owner: NodeView; to: NodeView },
): boolean {
  const keyspace = terms.name;
  if (!readiness.isListening(source, owner.nodeId) || stopsInRestart(readiness, owner))
    return false;
  const from = readiness.processes.get(owner.nodeId);
  // A new leader cannot ask the node for any range before its first report.
  if (from?.lastReport === undefined) return true;
  if (from.lastReport.canPaceStop !== true || from.fault !== undefined) return false;
  const ownMs = from.lastReport.counts.get(keyspace)?.longestLoadMs;
  // A node that has finished no load serves none of its ranges.
  if (ownMs === undefined) return false;
  // A target that loads early makes no request wait.
  if (incomingMaxOf(readiness, terms, to.nodeId) > 0) return true;
  // If the owner loads early, the target is probably about to report that it does too.
  const isNew = to.upMs < READINESS_TUNING.newNodeMs;
  const isUnheard = readiness.processes.get(to.nodeId)?.lastReport === undefined;
  const isAwaited = (isNew || isUnheard) && incomingMaxOf(readiness, terms, owner.nodeId) > 0;
  if (isAwaited && readiness.isListening(source, to.nodeId)) return true;
  const target = readiness.processes.get(to.nodeId)?.lastReport?.counts.get(keyspace);
  // A target that has loaded nothing yet probably runs the same program as the stopping node.
  return Math.max(ownMs, target?.longestLoadMs ?? 0) >= SLOW_LOAD_MS;
}

/** Whether the node is stopping during a restart of its service, for which its requests wait. */
export function stopsInRestart(
  { processes, turns }: Readiness,
  { isLeaving, nodeId }: NodeView,
): boolean {
  if (isLeaving !== true || processes.get(nodeId)?.lastReport?.canPaceStop !== true) return false;
  return turns.stateOf(nodeId)?.isRestarting === true;
}
