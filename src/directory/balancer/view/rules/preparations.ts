/**
 * Whether a hand-over waits while its target loads the range, and for how long (law 54). The wait
 * is free only as long as the owner serves the range and has the time.
 */

import type { Owner, RangeRecord } from "../../../machine/shard/types.ts";
import type { Ask, Preparation } from "../../observe/readiness/asks.ts";
import { READINESS_TUNING as TUNING } from "../../observe/readiness/fitness.ts";
import { incomingMaxOf } from "../../observe/readiness/incoming.ts";
import type { Readiness } from "../../observe/readiness/readiness.ts";
import type { Source } from "../../observe/readiness/source.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../cluster.ts";
import { fitnessOf } from "./ready-nodes.ts";

/** A load time is a node's own claim, and must not make a drain wait for good. */
const LIMIT_MS_MAX = 6 * 3_600_000;

/** The target may first queue a load, so the leader waits for so many times its limit. */
const LIMITS_AWAITED = 2;
/**
 * Only the ranges that a node owns are blamed for its crash (law 44). So a range is handed over
 * without this step once so many targets have died while they loaded it.
 */
const DEATHS_MAX = 2;

interface Subject {
  readonly cluster: ClusterView;
  readonly keyspace: KeyspaceView;
  readonly range: RangeView;
  readonly to: NodeView;
}

/** undefined: the target does not load the range before its hand-over. */
export function newPreparation(
  source: Source,
  readiness: Readiness,
  { keyspaceId, owner, rangeId }: RangeRecord,
  toNodeId: string,
): Preparation | undefined {
  const terms = source.shard.keyspaces.get(keyspaceId)?.terms;
  if (terms === undefined || incomingMaxOf(readiness, terms, toNodeId) === 0) return undefined;
  if (!readiness.isListening(source, toNodeId)) return undefined;
  const isSuspect = source.observations.blame.cases.of(rangeId) !== undefined;
  if (isSuspect || (readiness.asks.deaths.get(rangeId)?.count ?? 0) >= DEATHS_MAX) return undefined;
  const longestMs = (nodeId = ""): number =>
    readiness.processes.get(nodeId)?.lastReport?.counts.get(terms.name)?.longestLoadMs ?? 0;
  const measuredMs = TUNING.overdueFactor * Math.max(longestMs(owner?.nodeId), longestMs(toNodeId));
  const limitMs = Math.min(LIMIT_MS_MAX, Math.max(TUNING.loadMs, measuredMs));
  return { sinceMs: source.nowMs, limitMs, tookMs: undefined };
}

/** Counts the death of a target, if that has ended its load. */
export function notePreparationOff(
  source: Source & { readonly readiness: Readiness },
  { nodes }: ClusterView,
  { rangeId }: Ask,
  target: Owner,
): void {
  const { nowMs, readiness } = source;
  const node = nodes.get(target.nodeId);
  const isAlive =
    node?.incarnation === target.incarnation &&
    (node.isLeaving === true ||
      (node.health === "up" && readiness.isListening(source, node.nodeId)));
  // A sidecar whose service has died stops asking for ranges.
  if (isAlive && readiness.processes.get(target.nodeId)?.lastReport?.incomingMax) return;
  const { deaths } = readiness.asks;
  deaths.set(rangeId, { count: (deaths.get(rangeId)?.count ?? 0) + 1, atMs: nowMs });
}

/** After "prepared" and "skip" the owner is asked. */
export function judgePreparation(
  source: Source & { readonly readiness: Readiness },
  { cluster, keyspace, range, to }: Subject,
  { ownerId, preparation, reason }: Ask,
): "wait" | "prepared" | "skip" | "callOff" {
  const { nowMs, readiness } = source;
  if (preparation === undefined) return "skip";
  if (preparation.tookMs !== undefined) return "prepared";
  const owner = cluster.nodes.get(ownerId);
  if (owner?.health !== "up" || reason === "unready" || reason === "isolate") return "skip";
  const isServing =
    (range.failure ?? readiness.processes.get(ownerId)?.fault) === undefined &&
    fitnessOf(keyspace, owner).state !== "sick";
  const hasTime = owner.isLeaving !== true || keyspace.isStopPaced?.(owner, to) === true;
  if (!isServing || !hasTime) return "skip";
  // The target ends a load at the limit by itself, so this is for one that has stopped doing so.
  if (nowMs - preparation.sinceMs > LIMITS_AWAITED * preparation.limitMs) return "skip";
  const isWilling = Boolean(readiness.processes.get(to.nodeId)?.lastReport?.incomingMax);
  return isWilling && readiness.isListening(source, to.nodeId) ? "wait" : "callOff";
}
