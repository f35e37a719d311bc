/**
 * When a stopping node stays for the sake of its copies, and which copies a node that has just
 * started still lacks (decision 0162). The planner and the answers to the nodes share these rules.
 */

import type { NodeView } from "../cluster.ts";
import type { CopiedKeyspace, CopiedRange, CopiesView } from "../copies.ts";
import { hasSender, mayReceive, receivers } from "./copy-targets.ts";
import { isSound, isTooOld } from "./eligibility.ts";
import { repairsOf, workingIds } from "./missing-copies.ts";

/** Whether the node is stopping, still takes writes, and has time to go on doing so. */
export function canStay(node: NodeView | undefined, { view }: CopiedKeyspace): node is NodeView {
  if (node?.isLeaving !== true || node.isInHurry === true) return false;
  return isSound({ ...node, isLeaving: false }) && !isTooOld(node, view);
}

/** The ranges that would take no writes if the node went now, and that a new copy can save. */
export function* rangesStayedFor(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  node: NodeView,
): Generator<CopiedRange> {
  const { copyCount, view } = keyspace;
  // Without a spare copy every stop stops the writes, and a rolling restart would copy everything.
  if (copyCount <= (view.minInSync ?? 1) || !canStay(node, keyspace)) return;
  const targets = receivers(copies, view);
  if (targets.length === 0) return;
  for (const range of keyspace.dependingOn(node.nodeId)) {
    if (isNeeded(copies, keyspace, range, node) && canGetCopy(copies, keyspace, range, targets))
      yield range;
  }
}

/** A node counts on those whose turns come after its own, and they count it as gone. */
function isNeeded(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
  { nodeId, stopRevision }: NodeView,
): boolean {
  if (range.stalledIds.includes(nodeId)) return false;
  const stayingCount = workingIds(copies, keyspace.view, range).length;
  // A stopping node is granted nothing, so only a staying one can take the range over.
  if (stayingCount === 0 && range.ownerId === nodeId) return true;
  const later = range.copyIds.filter((id) => {
    const other = range.stalledIds.includes(id) ? undefined : copies.cluster.nodes.get(id);
    return canStay(other, keyspace) && (other.stopRevision ?? 0) > (stopRevision ?? Infinity);
  });
  return stayingCount + later.length < (keyspace.view.minInSync ?? 1);
}

function canGetCopy(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
  targets: readonly NodeView[],
): boolean {
  const owner = copies.cluster.nodes.get(range.ownerId ?? "");
  const hasHeir = workingIds(copies, keyspace.view, range).length > 0;
  if (!hasHeir && !canStay(owner, keyspace)) return false;
  return repairsOf(copies, keyspace, range).some(({ fromNodeId }) =>
    targets.some((to) => mayReceive(copies, range, to, fromNodeId)),
  );
}

/**
 * How many of the copies that the node had are not in sync yet, and are about to be. A copy that is
 * new to the node does not count, nor does one that nobody can send.
 */
export function countCopiesBehind(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  node: NodeView,
): number {
  const { copyCount, view } = keyspace;
  const { nodeId } = node;
  // No owner feeds a process that has yet to check in. After a crash, the old session is silent.
  const isUnheard = node.hasMover !== true || node.health !== "up";
  if (copyCount === 1 || (!isUnheard && !receivers(copies, view).includes(node))) return 0;
  const isReturning = (range: CopiedRange): boolean =>
    range.copyIds.length < copyCount &&
    range.lostMsAt(nodeId) >= 0 &&
    mayReceive(copies, range, node, undefined);
  const isDoubted = ({ lostIds = [], stalledIds }: CopiedRange): boolean =>
    isUnheard || stalledIds.includes(nodeId) || lostIds.includes(nodeId);
  const returning = [...keyspace.retiredFrom(nodeId)].filter(isReturning);
  const doubted = [...keyspace.replicatedOn(nodeId)].filter(isDoubted);
  return [...returning, ...doubted].filter((range) => hasSender(copies, range)).length;
}
