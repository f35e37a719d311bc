/**
 * Moves that make no progress, and those that the planner repeats ever more rarely (law 59).
 */

import { faultIn } from "../../../common/base/text/faults.ts";
import { secondsText } from "../../balancer/explain/local-data.ts";
import type { Setback } from "../../balancer/observe/setbacks.ts";
import type { ClusterView } from "../../balancer/view/cluster.ts";
import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import { ruleAgainst } from "../../balancer/view/rules/eligibility.ts";
import { keyspaceProfile, replicaCount } from "../../machine/root/state.ts";
import { MOVE_LIMITS, type MoveRecord, waitingFor } from "../../machine/shard/moves/records.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import type { Finding } from "../problems.ts";

/** This is half of the time after which the shard aborts a move without progress. */
const STUCK_MS = MOVE_LIMITS.stallMs / 2;
/** A setback is listed for so long after its wait, which covers the next attempt's time to fail. */
const LISTED_MS = 2 * MOVE_LIMITS.stallMs;

export function* stuckMoves(source: ViewSource, cluster: ClusterView): Generator<Finding> {
  const { logTimeMs, observations, shard } = source;
  const { failedMoves } = observations;
  const stuck = new Map<string, readonly [MoveRecord, cause: string]>();
  for (const [rangeId] of failedMoves.byRange.entries()) {
    const record = shard.rangesById.get(rangeId)?.record;
    const setback = record && failedMoves.of(record);
    if (record === undefined || setback === undefined) continue;
    const { move } = setback.facts;
    if (!isListed(source, setback, move) || !isStillNeeded(source, cluster, move, record)) continue;
    const failing = `moves of range ${rangeId} keep failing, the last to ${move.toNodeId}`;
    stuck.set(rangeId, [move, `${failing}: ${move.reason}${waitText(setback, logTimeMs)}`]);
  }
  for (const [nodeId, setback] of failedMoves.byTarget.entries()) {
    const move = setback.facts;
    // A busy owner may withdraw a move for balance once the copy is made.
    const isTargets = move.cause === "balance" && move.catchUpStartedMs === undefined;
    if (!isTargets || setback.count < 2 || !isListed(source, setback, move)) continue;
    if (cluster.nodes.get(nodeId)?.health !== "up") continue;
    const failing = `copies to ${nodeId} keep failing: ${move.reason}`;
    stuck.set(move.rangeId, [move, failing + waitText(setback, logTimeMs)]);
  }
  for (const move of shard.moves.active.values()) {
    const idleMs = logTimeMs - progressedAtMs(move);
    if (idleMs < STUCK_MS) continue;
    const cause = `move ${move.moveId} has waited ${secondsText(idleMs)} for ${waitingFor(move)}`;
    stuck.set(move.rangeId, [move, cause]);
  }
  for (const [{ keyspaceId }, cause] of stuck.values()) {
    const name = shard.keyspaces.get(keyspaceId)?.terms.name;
    if (name !== undefined)
      yield { kind: "moveStuck", subject: name, keyspace: name, count: 1, cause };
  }
}

/** A single failure is no problem, unless it has earned a long wait. */
function isListed(
  { logTimeMs, shard }: ViewSource,
  { atMs, count, untilMs }: Setback<unknown>,
  { rangeId, reason }: MoveRecord,
): boolean {
  // A move that was refused for lack of room is not repeated, and other findings name that cause.
  if (faultIn(reason) === "noRoom" || shard.moves.settling.has(rangeId)) return false;
  return (count > 1 || untilMs - atMs >= STUCK_MS) && logTimeMs < untilMs + LISTED_MS;
}

/** Nothing repeats an operator's move, and none is needed for balance. */
function isStillNeeded(
  { root, shard }: ViewSource,
  { nodes }: ClusterView,
  { cause, fromNodeId, keyspaceId }: MoveRecord,
  { owner, replicas }: RangeRecord,
): boolean {
  const inSyncIds = replicas.flatMap(({ inSync, nodeId }) => (inSync ? [nodeId] : []));
  if (fromNodeId === undefined)
    return cause === "repair" && inSyncIds.length < replicaCount(root, keyspaceId);
  const from = nodes.get(fromNodeId);
  if (from === undefined || ![owner?.nodeId, ...inSyncIds].includes(fromNodeId)) return false;
  const { policy } = keyspaceProfile(root, keyspaceId);
  const name = shard.keyspaces.get(keyspaceId)?.terms.name ?? "";
  return (
    cause === "repair" || cause === "rules" || ruleAgainst(from, { name, policy }) !== undefined
  );
}

function waitText({ count, untilMs }: Setback<unknown>, logTimeMs: number): string {
  if (untilMs <= logTimeMs) return "";
  return `; after ${count} in a row, the next waits up to ${secondsText(untilMs - logTimeMs)}`;
}

/** Progress renews the deadline of a step, unless the move's own timeout comes first. */
function progressedAtMs({ options, reportedMs, startedMs, step, untilMs }: MoveRecord): number {
  if (step === "cutover") return untilMs - MOVE_LIMITS.cutoverMs;
  return untilMs < startedMs + options.timeoutMs ? untilMs - MOVE_LIMITS.stallMs : reportedMs;
}
