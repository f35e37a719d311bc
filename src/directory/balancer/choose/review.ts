/**
 * The review of the hand-overs that owners have been asked for (law 40). An ask can stand for
 * minutes, so its reason and its target are checked again until the owner is ready.
 */

import { bytesEqual, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { keyspaceOf } from "../../machine/shard/ranges/ranges.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { obstacleOf, ruleAgainst } from "../view/rules/eligibility.ts";
import type { Grant, MoveReason } from "../step.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../view/cluster.ts";
import {
  automaticKeyspaces,
  clusterView,
  rangeView,
  type ViewSource,
} from "../view/read-cluster.ts";
import { type Ask, isOptional } from "../observe/readiness/asks.ts";
import type { Readiness } from "../observe/readiness/readiness.ts";
import { judgePreparation, notePreparationOff } from "../view/rules/preparations.ts";
import { takesShare } from "../view/rules/ready-nodes.ts";
import { muteAfterMs } from "../observe/readiness/fitness.ts";

/** A mandatory ask whose target has become unfit waits so long for a plan to name another. */
const RETARGET_MS = 500;
/** After so many grants that failed, an ask is called off so that its range opens again. */
const REFUSALS_MAX = 3;

type LeaderSource = ViewSource & { readonly readiness: Readiness };

/** Calls off the asks that have lost their purpose, and returns the steps of those that are due. */
export function reviewAsks(source: LeaderSource): (Grant & { readonly ask: Ask })[] {
  const { standing } = source.readiness.asks;
  if (standing.size === 0) return [];
  const { observations, root, shard } = source;
  const askedIds = new Set([...standing.values()].map(({ keyspaceId }) => keyspaceId));
  const asked = [...askedIds].flatMap((keyspaceId) => shard.keyspaces.get(keyspaceId) ?? []);
  // The choice of hosts for suspects depends on all keyspaces.
  const among = observations.blame.cases.suspects.length === 0 ? asked : undefined;
  const shown = automaticKeyspaces(root, shard, among);
  const cluster = clusterView({ ...source, skipsAbsent: true }, shown);
  return [...standing.values()].flatMap((ask) => {
    const to = ask.state === "proposed" ? undefined : check(source, cluster, ask);
    if (to === undefined || !isDue(source, ask)) return [];
    const { ownerId: fromNodeId, rangeId, reason } = ask;
    return [{ kind: "handOver", reason, rangeId, fromNodeId, toNodeId: to.nodeId, ask }];
  });
}

/** Updates or ends the ask. Returns its target, if the hand-over is still to be made. */
function check(source: LeaderSource, cluster: ClusterView, ask: Ask): NodeView | undefined {
  const { nowMs, readiness, shard } = source;
  const callOff = (): undefined => void readiness.asks.standing.delete(ask.rangeId);
  const slot = shard.rangesById.get(ask.rangeId);
  if (slot === undefined || !isAsAsked(slot.record, ask)) return callOff();
  const stored = keyspaceOf(shard, slot);
  const range = rangeView(source, stored, slot);
  if (range.successorId !== undefined) {
    ask.state = "recorded";
    return undefined;
  }
  if (ask.state === "recorded") readiness.asks.withdrawnAtMs.set(ask.rangeId, nowMs);
  const keyspace = cluster.keyspaces.find(({ name }) => name === stored.terms.name);
  const reason = keyspace && presentReason(cluster, keyspace, range, ask);
  if (!keyspace || reason === undefined || ask.state === "recorded") return callOff();
  ask.reason = reason;
  const copying = shard.moves.active.get(ask.rangeId);
  if (copying && (isOptional(ask) || copying.cause !== "repair")) return callOff();
  const to = fitTarget(cluster, keyspace, range, ask);
  if (ask.state === "preparing") {
    const next = to && judgePreparation(source, { cluster, keyspace, range, to }, ask);
    // The owner knows nothing of the ask, so the next plan can begin afresh, at its own pace.
    if (next === undefined || next === "callOff") {
      if (ask.to !== undefined) notePreparationOff(source, cluster, ask, ask.to);
      return callOff();
    }
    if (next === "wait") return undefined;
    if (next === "skip") ask.preparation = undefined;
    ask.state = "waiting";
    ask.heardAtMs = nowMs;
    readiness.summon(ask.ownerId, nowMs);
  }
  ask.to = to;
  if (to === undefined) {
    return isOptional(ask) || nowMs - ask.fitAtMs > RETARGET_MS ? callOff() : undefined;
  }
  ask.fitAtMs = nowMs;
  return to;
}

/**
 * Without the owner's answer, a mandatory hand-over goes ahead and an optional one is put off.
 */
function isDue(source: LeaderSource, ask: Ask): boolean {
  const { nowMs, readiness, shard } = source;
  const isUnanswered = nowMs - ask.heardAtMs > muteAfterMs(shard.sessions.size);
  if (ask.refusalCount >= REFUSALS_MAX || (isUnanswered && isOptional(ask))) {
    readiness.asks.putOff(ask, nowMs);
    return false;
  }
  const isMute = isUnanswered || !readiness.isListening(source, ask.ownerId);
  return ask.state === "ready" || (isMute && !isOptional(ask));
}

function isAsAsked({ endKey, epoch, owner }: RangeRecord, ask: Ask): boolean {
  const hasSameKeys = bytesEqual(endKey ?? EMPTY_BYTES, ask.endKey ?? EMPTY_BYTES);
  return epoch === ask.epoch && owner?.nodeId === ask.ownerId && hasSameKeys;
}

/** Why the range should still change owner; undefined: it should not. */
function presentReason(
  { isolation, nodes }: ClusterView,
  keyspace: KeyspaceView,
  { failure }: RangeView,
  ask: Ask,
): MoveReason | undefined {
  const owner = nodes.get(ask.ownerId);
  const rule = owner && ruleAgainst(owner, keyspace);
  if (rule !== undefined) return rule === "draining" ? "drain" : "rules";
  if (ask.reason === "unready") return ask.reason;
  if (isolation?.nodeIds.has(ask.ownerId) === true && !keyspace.hasLocalData) return "isolate";
  return isOptional(ask) && !keyspace.heldBy && failure === undefined ? ask.reason : undefined;
}

function fitTarget(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  { inSyncIds, isPinned }: RangeView,
  ask: Ask,
): NodeView | undefined {
  const to = cluster.nodes.get(ask.to?.nodeId ?? "");
  if (to === undefined || to.incarnation !== ask.to?.incarnation) return undefined;
  if (obstacleOf(to, keyspace) !== undefined || inSyncIds?.includes(to.nodeId) === false)
    return undefined;
  // The owner may have accepted the range since it was asked, and then it has the only copy.
  if (isPinned && inSyncIds === undefined) return undefined;
  // A drain may have been planned to a sick node, for lack of another.
  ask.isLastResort ??= !takesShare(keyspace, to) && !isOptional(ask) && ask.reason !== "unready";
  return ask.isLastResort || takesShare(keyspace, to) ? to : undefined;
}
