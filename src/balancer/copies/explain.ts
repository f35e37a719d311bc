/**
 * Why a range with local data is where it is, and why it lacks a copy (law 35).
 */

import type { Explanation } from "../explain.ts";
import { waitingFor } from "../../machine/shard/moves/records.ts";
import { ruleAgainst } from "../rules.ts";
import { awaitedIds, hasSender, heirsOf, mayReceive, receivers } from "./rules.ts";
import { type CopiedKeyspace, type CopiedRange, type CopiesView, COPY_TUNING } from "./types.ts";
import type { NodeView } from "../types.ts";

/** undefined: copies do not explain it, and the general explanation holds. */
export function explainCopies(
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
  const failure = range.aborted?.move;
  const last = failure === undefined ? "" : `; its last move was aborted: ${failure.reason}`;
  const judge = (why: string, reason: string, fromNodeId?: string): Explanation =>
    hasTarget(copies, keyspace, range, fromNodeId)
      ? { reason, message: `${why}, so a copy is about to be made${last}` }
      : { reason: "noLegalTarget", message: `${why}; ${blockedText(copies, range, fromNodeId)}` };
  if (copyIds.length < copyCount) {
    const why = `it has ${copyIds.length} of its ${copyCount} copies`;
    const awaited = awaitedIds(copies, view, range).join(", ");
    if (awaited === "") return judge(why, "rebuilding");
    const seconds = Math.ceil((COPY_TUNING.intendedWaitMs - range.ageMs) / 1_000);
    const wait = `waits up to ${seconds}s for ${awaited} (intended) to start with a mover`;
    return { reason: "rebuilding", message: `${why}, and ${wait}` };
  }
  for (const nodeId of copyIds) {
    const node = copies.cluster.nodes.get(nodeId);
    const isOwner = nodeId === ownerId;
    if (node === undefined || (isOwner && view.policy.placement === "manual")) continue;
    if (node.health === "down") return judge(`${nodeId} has no session`, "rebuilding", nodeId);
    const rule = ruleAgainst(node, view);
    if (rule === undefined || node.isLeaving === true) continue;
    const why = `${nodeId} ${rule === "draining" ? "is draining" : "breaks the keyspace's rules"}`;
    const hasHeir = isOwner && heirsOf(copies, view, range).length > 0;
    if (hasHeir) return { reason: "moving", message: `${why}, so a replica is about to take over` };
    return judge(why, "moving", nodeId);
  }
  return undefined;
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
  const targets = isLeaving ? [] : receivers(copies, view).filter((one) => one.nodeId !== nodeId);
  const counts = { movable: 0, withoutTarget: 0, staying: 0 };
  const stuck = isLeaving ? "staying" : "withoutTarget";
  const kindOf = (range: CopiedRange): keyof typeof counts =>
    targets.some((to) => mayReceive(copies, range, to, nodeId)) ? "movable" : stuck;
  if (view.policy.placement === "auto" && copyCount === 1) {
    counts[targets.length > 0 ? "movable" : stuck] += view.counts.get(nodeId) ?? 0;
  } else if (view.policy.placement === "auto") {
    for (const range of keyspace.ownedBy(nodeId)) {
      counts[heirsOf(copies, view, range).length > 0 ? "movable" : kindOf(range)]++;
    }
  }
  for (const range of isLeaving ? [] : keyspace.replicatedOn(nodeId)) counts[kindOf(range)]++;
  return counts;
}

function blockedText(copies: CopiesView, range: CopiedRange, fromNodeId?: string): string {
  const others = range.copyIds.filter((nodeId) => nodeId !== fromNodeId);
  const zones = [...new Set(others.map((id) => copies.zones.get(id) ?? ""))].filter(Boolean);
  const where = zones.length === 0 ? "" : ` in a zone other than ${zones.join(", ")}`;
  return `blocked: no legal target; start another storage node with a mover${where}`;
}
