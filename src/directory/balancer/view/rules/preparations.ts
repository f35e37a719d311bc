/**
 * Whether a hand-over waits while its target loads the range, and for how long (law 54). The wait
 * is free only as long as the owner serves the range and has the time.
 */

import type { RangeRecord } from "../../../machine/shard/types.ts";
import type { Ask, Preparation } from "../../observe/readiness/asks.ts";
import { READINESS_TUNING as TUNING } from "../../observe/readiness/fitness.ts";
import { incomingMaxOf } from "../../observe/readiness/incoming.ts";
import type { Readiness } from "../../observe/readiness/readiness.ts";
import type { Source } from "../../observe/readiness/source.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../cluster.ts";
import { fitnessOf } from "./ready-nodes.ts";

/** A load time is a node's own claim, and must not make a drain wait for good. */
const LIMIT_MS_MAX = 6 * 3_600_000;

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
  { keyspaceId, owner }: RangeRecord,
  toNodeId: string,
): Preparation | undefined {
  const terms = source.shard.keyspaces.get(keyspaceId)?.terms;
  if (terms === undefined || incomingMaxOf(readiness, terms, toNodeId) === 0) return undefined;
  if (!readiness.isListening(source, toNodeId)) return undefined;
  const longestMs = (nodeId = ""): number =>
    readiness.processes.get(nodeId)?.lastReport?.counts.get(terms.name)?.longestLoadMs ?? 0;
  const measuredMs = TUNING.overdueFactor * Math.max(longestMs(owner?.nodeId), longestMs(toNodeId));
  const limitMs = Math.min(LIMIT_MS_MAX, Math.max(TUNING.incomingMs, measuredMs));
  return { sinceMs: source.nowMs, limitMs, isDone: false };
}

/** After "prepared" and "skip" the owner is asked. */
export function judgePreparation(
  source: Source & { readonly readiness: Readiness },
  { cluster, keyspace, range, to }: Subject,
  { ownerId, preparation, reason }: Ask,
): "wait" | "prepared" | "skip" | "callOff" {
  const { nowMs, readiness } = source;
  if (preparation === undefined) return "skip";
  if (preparation.isDone) return "prepared";
  const owner = cluster.nodes.get(ownerId);
  if (owner?.health !== "up" || reason === "unready" || reason === "isolate") return "skip";
  const isServing =
    (range.failure ?? readiness.processes.get(ownerId)?.fault) === undefined &&
    fitnessOf(keyspace, owner).state !== "sick";
  const hasTime = owner.isLeaving !== true || keyspace.isStopPaced?.(owner, to) === true;
  if (!isServing || !hasTime) return "skip";
  // The target ends a load at the limit by itself, so this is for one that has stopped doing so.
  if (nowMs - preparation.sinceMs > TUNING.overdueFactor * preparation.limitMs) return "skip";
  const isWilling = Boolean(readiness.processes.get(to.nodeId)?.lastReport?.incomingMax);
  return isWilling && readiness.isListening(source, to.nodeId) ? "wait" : "callOff";
}
