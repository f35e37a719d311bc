/**
 * Which nodes may own a range (law 34), and what is to become of a range without an owner. The
 * planner acts on these verdicts and `explain` reports them, so the two cannot disagree.
 */

import type { ClusterView, KeyspaceView, NodeView, RangeView } from "./types.ts";

/** The first three last until somebody changes them; the other two may pass by themselves. */
export type Obstacle = "otherKeyspaces" | "labels" | "draining" | "down" | "silent";

type Rules = Pick<KeyspaceView, "name" | "policy">;

/** Why the node may not keep ranges of the keyspace; undefined: it may. */
export function ruleAgainst(node: NodeView, keyspace: Rules): Obstacle | undefined {
  if (!serves(node, keyspace)) return "otherKeyspaces";
  const hasLabels = keyspace.policy.requiredLabels.every((required) =>
    node.labels.some((label) => label.name === required.name && label.value === required.value),
  );
  if (!hasLabels) return "labels";
  return node.isDraining ? "draining" : undefined;
}

export function serves({ keyspaces }: NodeView, { name }: Rules): boolean {
  return keyspaces.length === 0 || keyspaces.includes(name);
}

/** Why the node gets no range of the keyspace now; undefined: it is eligible. */
export function obstacleOf(node: NodeView, keyspace: Rules): Obstacle | undefined {
  return ruleAgainst(node, keyspace) ?? (node.health === "up" ? undefined : node.health);
}

export function eligibleNodes({ nodes }: ClusterView, keyspace: Rules): NodeView[] {
  return [...nodes.values()].filter((node) => obstacleOf(node, keyspace) === undefined);
}

export type UnownedVerdict =
  | { readonly kind: "return"; readonly node: NodeView }
  | { readonly kind: "anywhere" }
  /** Any of these has an in-sync copy, and can take over. */
  | { readonly kind: "failover"; readonly nodes: readonly NodeView[] }
  /** Its last owner may be restarting. */
  | { readonly kind: "awaitOwner"; readonly nodeId: string; readonly waitMs: number }
  /** Only this node has its data. `node` is undefined if it is not registered with that data. */
  | { readonly kind: "awaitData"; readonly nodeId: string; readonly node: NodeView | undefined }
  | { readonly kind: "dataUnknown" }
  | { readonly kind: "dataUntrusted"; readonly nodeId: string };

export function judgeUnowned(
  { nodes }: ClusterView,
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict {
  const verdict = judgeHolder(nodes, keyspace, range);
  if (!range.isPinned || verdict.kind === "return") return verdict;
  const { ageMs, inSyncIds, untrustedNodeId } = range;
  const waitsFor = verdict.kind === "awaitData" ? verdict.node : undefined;
  const copies = inSyncIds?.map((nodeId) => nodes.get(nodeId)) ?? [waitsFor];
  const live = copies.flatMap((node) => {
    const mayServe = node?.health === "up" && node.hasMover === true && node.isLeaving !== true;
    return mayServe && node.nodeId !== untrustedNodeId ? [node] : [];
  });
  // A copy on a draining node is better than none, and only as the owner can it be moved away.
  const eligible = live.filter((node) => obstacleOf(node, keyspace) === undefined);
  const heirs = eligible.length > 0 ? eligible : live.filter((node) => serves(node, keyspace));
  if (heirs.length === 0) return verdict;
  const waitMs = keyspace.policy.reassignAfterMs - ageMs;
  const mayCome = waitsFor !== undefined && ruleAgainst(waitsFor, keyspace) === undefined;
  if (mayCome && waitMs > 0) return { kind: "awaitOwner", nodeId: waitsFor.nodeId, waitMs };
  return { kind: "failover", nodes: heirs };
}

function judgeHolder(
  nodes: ClusterView["nodes"],
  keyspace: Rules,
  { ageMs, holder, isPinned, untrustedNodeId }: RangeView,
): UnownedVerdict {
  if (holder === undefined) return { kind: isPinned ? "dataUnknown" : "anywhere" };
  const { nodeId } = holder;
  if (nodeId === untrustedNodeId) {
    return isPinned ? { kind: "dataUntrusted", nodeId } : { kind: "anywhere" };
  }
  const named = nodes.get(nodeId);
  const node = (holder.dataUuid ?? named?.dataUuid) === named?.dataUuid ? named : undefined;
  if (node !== undefined && obstacleOf(node, keyspace) === undefined)
    return { kind: "return", node };
  if (isPinned) return { kind: "awaitData", nodeId, node };
  // A node that an import has named may not have registered yet.
  const mayCome =
    node === undefined ? holder.dataUuid === undefined : ruleAgainst(node, keyspace) === undefined;
  const waitMs = keyspace.policy.reassignAfterMs - ageMs;
  return mayCome && waitMs > 0 ? { kind: "awaitOwner", nodeId, waitMs } : { kind: "anywhere" };
}

/** Two or more, and over a third: more likely a network fault than so many failed machines. */
export function isMassLoss({ lostNodeCount, nodes }: ClusterView): boolean {
  const upCount = [...nodes.values()].filter(({ health }) => health === "up").length;
  return lostNodeCount >= 2 && 3 * lostNodeCount > lostNodeCount + upCount;
}
