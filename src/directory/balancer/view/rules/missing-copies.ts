/**
 * Repair rules: which copies a range lacks, and how long it waits for their nodes to return before
 * it copies its data elsewhere (law 38). The planner and the explanations share them.
 */

import { isMerelySlow, isSound, isTooOld, ruleAgainst } from "./eligibility.ts";
import type { KeyspaceView, NodeView } from "../cluster.ts";
import { mayReceive } from "./copy-targets.ts";
import type { CopiedKeyspace, CopiedRange, CopiesView } from "../copies.ts";

export interface Repair {
  /** The listed copy to replace; undefined: a copy is added. */
  readonly fromNodeId: string | undefined;
  /** What is left of the repair delay. Until it ends, only `awaitedIds` may get the copy. */
  readonly waitMs: number;
  readonly awaitedIds: readonly string[];
}

type Minimum = Pick<KeyspaceView, "minInSync">;

/** Whether a copy on this node can take writes. */
export function isUsable(node: NodeView | undefined, keyspace: Minimum): boolean {
  return node !== undefined && isSound(node) && !isTooOld(node, keyspace);
}

function isSlowButUsable(node: NodeView | undefined, keyspace: Minimum): boolean {
  return node !== undefined && isMerelySlow(node) && !isTooOld(node, keyspace);
}

/** Whether a copy on this node can take writes, if only slowly. */
export function takesWrites(node: NodeView | undefined, keyspace: Minimum): boolean {
  return isUsable(node, keyspace) || isSlowButUsable(node, keyspace);
}

/** The members of the in-sync set that can take writes, if only slowly. */
export function workingIds(
  { cluster }: CopiesView,
  keyspace: KeyspaceView,
  { copyIds, stalledIds }: CopiedRange,
): string[] {
  return copyIds.filter((nodeId) => {
    const node = stalledIds.includes(nodeId) ? undefined : cluster.nodes.get(nodeId);
    return takesWrites(node, keyspace);
  });
}

/** The nodes that could keep copies of the keyspace, were they not slow. */
export function slowReceivers({ cluster }: CopiesView, keyspace: KeyspaceView): NodeView[] {
  return [...cluster.nodes.values()].filter(
    (node) => isSlowButUsable(node, keyspace) && ruleAgainst(node, keyspace) === undefined,
  );
}

/** Adding a copy comes before replacing one, because the listed one may yet recover. */
export function repairsOf(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  range: CopiedRange,
): Repair[] {
  const { copyIds, ownerId } = range;
  // A slow copy is replaced like a dead one.
  const working = workingIds(copies, keyspace.view, range).filter((nodeId) =>
    isUsable(copies.cluster.nodes.get(nodeId), keyspace.view),
  );
  const isWaived = isUrgent(copies, keyspace.view, range);
  const waitMsFor = (nodeId: string, lostMs: number): number =>
    isWaived ? 0 : delayLeftMs(copies.cluster.nodes.get(nodeId), keyspace, lostMs);
  const swaps = copyIds
    .filter((nodeId) => nodeId !== ownerId && !working.includes(nodeId))
    .map((nodeId) => ({ fromNodeId: nodeId, waitMs: waitMsFor(nodeId, 0), awaitedIds: [nodeId] }));
  const missingCount = keyspace.copyCount - copyIds.length;
  if (missingCount <= 0) return swaps;
  const awaited = range.retiredIds
    // A copy that a move has replaced is dated to the end of its settling time. It was not lost.
    .filter(
      (nodeId) => range.lostMsAt(nodeId) >= 0 && mayReceive(copies, range, { nodeId }, undefined),
    )
    .map((nodeId) => ({ nodeId, waitMs: waitMsFor(nodeId, range.lostMsAt(nodeId)) }))
    .filter(({ waitMs }) => waitMs > 0)
    .toSorted((a, b) => b.waitMs - a.waitMs);
  // Each awaited node reserves one missing copy. Any other is built at once.
  const waitMs = awaited[missingCount - 1]?.waitMs ?? 0;
  const awaitedIds = awaited.map(({ nodeId }) => nodeId);
  return [{ fromNodeId: undefined, waitMs, awaitedIds }, ...swaps];
}

/**
 * Whether writes are blocked, so that the repair must not wait. A listed member that is merely away
 * does not count until a write has stalled on it: otherwise every restart would copy idle data.
 */
function isUrgent(copies: CopiesView, keyspace: KeyspaceView, range: CopiedRange): boolean {
  const { minInSync = 1 } = keyspace;
  if (minInSync === 1 || workingIds(copies, keyspace, range).length >= minInSync) return false;
  const { nodes } = copies.cluster;
  const intact = range.copyIds.filter((nodeId) => nodes.get(nodeId)?.storeError === undefined);
  return range.stalledIds.length > 0 || intact.length < minInSync;
}

/**
 * The delay runs from when the node went away or lost the copy, whichever was first. Nobody waits
 * for a node that was removed, or that could not keep the copy if it returned.
 */
export function delayLeftMs(
  node: NodeView | undefined,
  { repairAfterMs, view }: CopiedKeyspace,
  lostMs = 0,
): number {
  if (node === undefined || (isSound(node) && isTooOld(node, view))) return 0;
  if (ruleAgainst({ ...node, isDraining: node.isDrained === true }, view) !== undefined) return 0;
  return Math.max(0, repairAfterMs - Math.max(node.awayMs ?? 0, lostMs));
}
