/**
 * Why a range with local data is where it is, and why it lacks a copy (law 35).
 */

import { type Explanation, OBSTACLES } from "./range.ts";
import { waitingFor } from "../../machine/shard/moves/records.ts";
import { explainReadiness } from "./sickness.ts";
import { isMerelySlow, isTooOld, obstacleOf, ruleAgainst } from "../view/rules/eligibility.ts";
import { type Repair, repairsOf, workingIds } from "../view/rules/missing-copies.ts";
import { balanceWaitMs, moveWaitMs, targetWaitMs } from "../view/rules/move-waits.ts";
import type { Row } from "../../../common/base/time/step-waits.ts";
import { hasRoomForAny, ROOM_REMEDY } from "../view/rules/room.ts";
import {
  awaitedIds,
  hasSender,
  haveLikeMovers,
  heirsOf,
  lackOfRoomText,
  mayReceive,
  moverMismatch,
  preferredTargets,
  receivers,
  refugesOf,
} from "../view/rules/copy-targets.ts";
import {
  type CopiedKeyspace,
  type CopiedRange,
  type CopiesView,
  COPY_TUNING,
} from "../view/copies.ts";
import type { NodeView } from "../view/cluster.ts";

/** undefined: copies do not explain it, and the general explanation holds. */
export function explainCopies(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
): Explanation | undefined {
  const { minInSync = 1 } = keyspace.view;
  const owner = copies.cluster.nodes.get(range.ownerId ?? "");
  const next = explainNextStep(copies, keyspace, range);
  if (owner?.health !== "up") return next;
  const workingCount = workingIds(copies, keyspace.view, range).length;
  const isBlocked = minInSync > 1 && workingCount < minInSync && owner.isLeaving !== true;
  const blocked =
    `writes are refused, because they need ${minInSync} working in-sync copies ` +
    `and it has ${workingCount}`;
  const parts = [
    ...(isBlocked ? [blocked] : []),
    ...(owner.storeError === undefined ? [] : [faultText(copies, keyspace, owner.nodeId)]),
    ...(next === undefined ? [] : [next.message]),
  ];
  const reason = next?.reason ?? (owner.storeError === undefined ? undefined : "storeFails");
  return reason === undefined ? undefined : { reason, message: parts.join("; ") };
}

function explainNextStep(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
): Explanation | undefined {
  const { copyCount, view } = keyspace;
  const { copyIds, move, ownerId, successorId } = range;
  if (move !== undefined && move.step !== "settle" && move.step !== "cleanup") {
    return { reason: "moving", message: `move ${move.moveId} waits for ${waitingFor(move)}` };
  }
  if (successorId !== undefined || !hasSender(copies, range)) return undefined;
  if (view.policy.placement === "auto" && (range.failure ?? range.askedForId) !== undefined) {
    const refuges = refugesOf(copies, view, range, receivers(copies, view));
    return explainReadiness(view, range, [...heirsOf(copies, view, range), ...refuges]);
  }
  const judge = (why: string, reason: string, fromNodeId?: string): Explanation => {
    const legal = receivers(copies, view).filter((to) => mayReceive(copies, range, to, fromNodeId));
    const best = preferredTargets(copies, range, legal, fromNodeId);
    if (best.length > 0) return explainNextCopy(range, best, { why, reason });
    const message = `${why}; ${blockedText(copies, keyspace, range, fromNodeId)}`;
    return { reason: "noLegalTarget", message };
  };
  const keepsOneCopy = copies.cluster.nodes.get(ownerId ?? "")?.usesOwnTool === true;
  if (keepsOneCopy && copyCount > 1)
    return { reason: "noLegalTarget", message: oneCopyText(ownerId) };
  const repairs = repairsOf(copies, keyspace, range);
  const isDelayed = (one: Repair): boolean =>
    one.waitMs > 0 &&
    (one.fromNodeId !== undefined ||
      !receivers(copies, view).some(({ nodeId }) => one.awaitedIds.includes(nodeId)));
  const due = repairs.filter((one) => !isDelayed(one));
  const repair =
    due.find((one) => hasTarget(copies, keyspace, range, one.fromNodeId)) ?? repairs[0];
  if (repair !== undefined) {
    const { fromNodeId, waitMs } = repair;
    const lacks = `it has ${copyIds.length} of its ${copyCount} copies`;
    const why = fromNodeId === undefined ? lacks : faultText(copies, keyspace, fromNodeId);
    if (isDelayed(repair)) {
      const wait = `${secondsText(waitMs)} more for ${repair.awaitedIds.join(", ")} to come back`;
      return { reason: "repairDelayed", message: `${why}; the repair waits up to ${wait}` };
    }
    const awaited = fromNodeId === undefined ? awaitedIds(copies, view, range).join(", ") : "";
    if (awaited === "") return judge(why, "rebuilding", fromNodeId);
    const left = secondsText(COPY_TUNING.intendedWaitMs - range.ageMs);
    const wait = `waits up to ${left} for ${awaited} (intended) to start with a mover`;
    return { reason: "rebuilding", message: `${why}, and ${wait}` };
  }
  for (const nodeId of copyIds) {
    const node = copies.cluster.nodes.get(nodeId);
    const isOwner = nodeId === ownerId;
    if (node === undefined || (isOwner && view.policy.placement === "manual")) continue;
    const rule = ruleAgainst(node, view);
    if (rule === undefined || node.isLeaving === true) continue;
    const why = `${nodeId} ${rule === "draining" ? "is draining" : "breaks the keyspace's rules"}`;
    const hasHeir = isOwner && heirsOf(copies, view, range).length > 0;
    if (hasHeir) return { reason: "moving", message: `${why}, so a replica is about to take over` };
    return judge(why, "moving", nodeId);
  }
  return undefined;
}

function oneCopyText(ownerId: string | undefined): string {
  return (
    `${ownerId} acknowledges writes on one copy, because a node on Heartbeat keeps no replicas; ` +
    "use library nodes for this keyspace, or set --replicas 1"
  );
}

function explainNextCopy(
  range: CopiedRange,
  targets: readonly NodeView[],
  { reason, why }: Record<"reason" | "why", string>,
): Explanation {
  const { aborted } = range;
  const last = aborted ? `; its last move was aborted: ${aborted.facts.move.reason}` : "";
  const waitMs = Math.min(...targets.map((to) => moveWaitMs(range, to)));
  if (aborted === undefined || waitMs === 0)
    return { reason, message: `${why}, so a copy is about to be made${last}` };
  const wait = `the next waits ${secondsText(waitMs)} more`;
  return {
    reason: "retryDelayed",
    message: `${why}; after ${failedText(aborted)}, ${wait}${last}`,
  };
}

function failedText({ count }: Row): string {
  return `${count === 1 ? "a move" : `${count} moves`} that failed`;
}

/** Why earlier moves keep balancing from moving the range; undefined: they do not. */
export function balanceSetbackText(copies: CopiesView, range: CopiedRange): string | undefined {
  const { aborted } = range;
  if (aborted !== undefined && balanceWaitMs(range) > 0) {
    const wait = `balancing leaves it alone for ${secondsText(balanceWaitMs(range))} more`;
    return `after ${failedText(aborted)} (${aborted.facts.move.reason}), ${wait}`;
  }
  for (const node of copies.cluster.nodes.values()) {
    const toNode = copies.abortedTo?.(node.nodeId);
    const waitMs = targetWaitMs(copies, node);
    if (toNode === undefined || waitMs === 0) continue;
    const wait = `balancing sends ${node.nodeId} nothing for ${secondsText(waitMs)} more`;
    return `after ${failedText(toNode)} (${toNode.facts.reason}), ${wait}`;
  }
  return undefined;
}

export function secondsText(ms: number): string {
  return `${Math.ceil(ms / 1_000)}s`;
}

/** Why the copy on this node cannot take writes. */
function faultText({ cluster }: CopiesView, { view }: CopiedKeyspace, nodeId: string): string {
  const node = cluster.nodes.get(nodeId);
  if (node?.health !== "up") return `${nodeId} ${OBSTACLES[node?.health ?? "down"]}`;
  if (isMerelySlow(node)) return `${nodeId} is avoided, because ${node.storeError}`;
  if (node.storeError !== undefined) return `the store of ${nodeId} fails (${node.storeError})`;
  if (obstacleOf(node, view) === "newStore") return `${nodeId} ${OBSTACLES.newStore}`;
  if (node.isLeaving === true) return `${nodeId} is shutting down`;
  if (node.hasMover !== true) return `${nodeId} has no mover`;
  return `${nodeId} ${isTooOld(node, view) ? OBSTACLES.tooOld : "does not answer the owner"}`;
}

function hasTarget(
  copies: CopiesView,
  { view }: CopiedKeyspace,
  range: CopiedRange,
  fromNodeId: string | undefined,
): boolean {
  return receivers(copies, view).some((node) => mayReceive(copies, range, node, fromNodeId));
}

/** What a drain of the node still has to move, and what it cannot. */
export function drainCounts(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  node: NodeView,
): Record<"movable" | "withoutTarget" | "staying", number> {
  const { copyCount, view } = keyspace;
  const { isLeaving = false, nodeId } = node;
  const targets = isLeaving
    ? []
    : receivers(copies, view).filter((one) => one.nodeId !== nodeId && haveLikeMovers(node, one));
  const counts = { movable: 0, withoutTarget: 0, staying: 0 };
  const stuck = isLeaving ? "staying" : "withoutTarget";
  const kindOf = (range: CopiedRange): keyof typeof counts =>
    targets.some((to) => mayReceive(copies, range, to, nodeId)) ? "movable" : stuck;
  const areAlike = copyCount === 1 && (targets.length === 0 || targets.some(hasRoomForAny));
  if (view.policy.placement === "auto" && areAlike) {
    counts[targets.length > 0 ? "movable" : stuck] += view.counts.get(nodeId) ?? 0;
  } else if (view.policy.placement === "auto") {
    for (const range of keyspace.ownedBy(nodeId)) {
      counts[heirsOf(copies, view, range).length > 0 ? "movable" : kindOf(range)]++;
    }
  }
  for (const range of isLeaving ? [] : keyspace.replicatedOn(nodeId)) counts[kindOf(range)]++;
  return counts;
}

/** Why no node can take the copy, and after a semicolon the remedy. */
export function blockedText(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
  fromNodeId?: string,
): string {
  const lack = lackOfRoomText(copies, keyspace.view, range, fromNodeId);
  if (lack !== undefined) return `blocked: ${lack}; ${ROOM_REMEDY}`;
  const owner = copies.cluster.nodes.get(range.ownerId ?? "");
  const unlike = receivers(copies, keyspace.view).find((node) => !haveLikeMovers(owner, node));
  const mismatch = owner && unlike && moverMismatch(owner, unlike);
  if (mismatch !== undefined) return `blocked: ${mismatch}; start another node of the owner's kind`;
  const others = range.copyIds.filter((nodeId) => nodeId !== fromNodeId);
  const zones = [...new Set(others.map((id) => copies.zones.get(id) ?? ""))].filter(Boolean);
  const where = zones.length === 0 ? "" : ` in a zone other than ${zones.join(", ")}`;
  const unfit = [...copies.cluster.nodes.values()].find((node) => {
    const obstacle = obstacleOf(node, keyspace.view);
    const isUnfit = obstacle === "storeFails" || obstacle === "newStore" || obstacle === "tooOld";
    return isUnfit && mayReceive(copies, range, node, fromNodeId);
  });
  const note = unfit === undefined ? "" : `, as ${faultText(copies, keyspace, unfit.nodeId)}`;
  return `blocked: no legal target${note}; start another storage node with a mover${where}`;
}
