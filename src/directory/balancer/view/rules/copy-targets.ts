/**
 * Where a copy may go, and when a range may move. The planner and the explanations share them.
 */

import { takesShare } from "./ready-nodes.ts";
import { obstacleOf, reaches, ruleAgainst } from "./eligibility.ts";
import type { KeyspaceView, NodeView } from "../cluster.ts";
import { leastShared } from "./machines.ts";
import { hasFailedAt } from "./move-waits.ts";
import { hasRoomFor, noRoomText } from "./room.ts";
import { type CopiedRange, type CopiesView, COPY_TUNING } from "../copies.ts";

/** Eligible nodes that can send and receive copies. */
export function receivers({ cluster }: CopiesView, keyspace: KeyspaceView): NodeView[] {
  return [...cluster.nodes.values()].filter(
    (node) => node.hasMover === true && obstacleOf(node, keyspace) === undefined,
  );
}

/** Whether the node may take the place of `fromNodeId`, or be one more copy (laws 26 and 52). */
export function mayReceive(
  copies: CopiesView,
  range: CopiedRange,
  { nodeId }: Pick<NodeView, "nodeId">,
  fromNodeId: string | undefined,
): boolean {
  if (!isLegalPlace(copies, range, nodeId, fromNodeId)) return false;
  const node = copies.cluster.nodes.get(nodeId);
  return node === undefined || hasRoomFor(node, range);
}

/** Why no node can take the copy, if more disk space would change that. */
export function lackOfRoomText(
  copies: CopiesView,
  keyspace: KeyspaceView,
  range: CopiedRange,
  fromNodeId: string | undefined,
): string | undefined {
  const legal = receivers(copies, keyspace).filter(({ nodeId }) =>
    isLegalPlace(copies, range, nodeId, fromNodeId),
  );
  const [first] = legal;
  if (first === undefined || legal.some((node) => hasRoomFor(node, range))) return undefined;
  const others = legal.length === 1 ? "" : ", nor has any other node that could take it";
  return noRoomText(first, range) + others;
}

function isLegalPlace(
  { cluster, zones }: CopiesView,
  range: CopiedRange,
  nodeId: string,
  fromNodeId: string | undefined,
): boolean {
  if (range.copyIds.includes(nodeId)) return false;
  const owner = cluster.nodes.get(range.ownerId ?? "");
  if (owner?.usesOwnTool === true && fromNodeId !== owner.nodeId) return false;
  if (!haveLikeMovers(owner, cluster.nodes.get(nodeId))) return false;
  const zone = zones.get(nodeId) ?? "";
  return zone === "" || range.copyIds.every((id) => id === fromNodeId || zones.get(id) !== zone);
}

/** A library node and a store's own tool have no protocol in common (law 53). */
export function haveLikeMovers(a: NodeView | undefined, b: NodeView | undefined): boolean {
  if (a?.hasMover !== true || b?.hasMover !== true) return true;
  return (a.usesOwnTool === true) === (b.usesOwnTool === true);
}

/** Why the two nodes cannot copy to each other, if their movers are of different kinds. */
export function moverMismatch(a: NodeView, b: NodeView): string | undefined {
  if (haveLikeMovers(a, b)) return undefined;
  const { nodeId: toolId } = a.usesOwnTool === true ? a : b;
  const { nodeId: libraryId } = a.usesOwnTool === true ? b : a;
  return (
    `${toolId} is on Heartbeat and copies with its store's own tool, and ${libraryId} uses the ` +
    "library's mover, so no range can move between them"
  );
}

/** The best of the legal targets. Each preference narrows the choice only if some node meets it. */
export function preferredTargets(
  copies: CopiesView,
  range: CopiedRange,
  legal: readonly NodeView[],
  fromNodeId: string | undefined,
): readonly NodeView[] {
  const { aborted, intendedIds, ownerId, retiredIds } = range;
  const owner = copies.cluster.nodes.get(ownerId ?? "");
  const promising = narrowed(legal, [
    (node) => reaches(owner, node),
    (node) => !hasFailedAt(range, node),
    (node) => node.nodeId !== aborted?.facts.move.toNodeId || !hasFailedAt(range, node),
    ({ blame }) => blame === undefined,
  ]);
  return narrowed(leastShared(copies, range, promising, fromNodeId), [
    ({ nodeId }) => intendedIds.includes(nodeId),
    ({ nodeId }) => retiredIds.includes(nodeId),
  ]);
}

function narrowed(
  all: readonly NodeView[],
  preferences: readonly ((node: NodeView) => boolean)[],
): readonly NodeView[] {
  return preferences.reduce(
    (nodes, isMet) => (nodes.some(isMet) ? nodes.filter(isMet) : nodes),
    all,
  );
}

/**
 * The intended replicas whose nodes may yet start. A range that has lost a copy, or has too few to
 * take writes, waits for none.
 */
export function awaitedIds(
  { cluster }: CopiesView,
  keyspace: KeyspaceView,
  { ageMs, copyIds, intendedIds, ownerId, retiredIds }: CopiedRange,
): string[] {
  if (ageMs >= COPY_TUNING.intendedWaitMs || retiredIds.length > 0) return [];
  if (copyIds.length < (keyspace.minInSync ?? 1)) return [];
  // A stand-in shows that the range has waited already.
  if (copyIds.some((id) => id !== ownerId && !intendedIds.includes(id))) return [];
  return intendedIds.filter((nodeId) => {
    const node = cluster.nodes.get(nodeId);
    const isRunning = node?.health === "up" && node.hasMover === true;
    const isBarred = node !== undefined && ruleAgainst(node, keyspace) !== undefined;
    return !isRunning && !isBarred && !copyIds.includes(nodeId);
  });
}

/** The eligible in-sync replicas: they can become the owner without a copy being made. */
export function heirsOf(
  { cluster }: CopiesView,
  keyspace: KeyspaceView,
  { copyIds, ownerId, stalledIds }: CopiedRange,
): NodeView[] {
  return copyIds.flatMap((nodeId) => {
    if (nodeId === ownerId || stalledIds.includes(nodeId)) return [];
    const node = cluster.nodes.get(nodeId);
    return node !== undefined && obstacleOf(node, keyspace) === undefined ? [node] : [];
  });
}

/** Where an unready range could go: to its replicas, or by a move if all of those are sick. */
export function refugesOf(
  copies: CopiesView,
  keyspace: KeyspaceView,
  range: CopiedRange,
  targets: readonly NodeView[],
): readonly NodeView[] {
  const heirs = heirsOf(copies, keyspace, range).filter((node) => takesShare(keyspace, node));
  if (heirs.length > 0 || !hasSender(copies, range)) return heirs;
  return targets.filter((node) => mayReceive(copies, range, node, range.ownerId));
}

/** Whether the range's owner is able to send a copy. */
export function hasSender({ cluster }: CopiesView, { ownerId }: CopiedRange): boolean {
  const owner = ownerId === undefined ? undefined : cluster.nodes.get(ownerId);
  return owner?.hasMover === true && owner.health === "up" && owner.isLeaving !== true;
}
