/**
 * Which nodes may own a range (law 34), and what is to become of a range without an owner. The
 * planner acts on these verdicts and `explain` reports them, so the two cannot disagree.
 */

import { SLOW_NODE } from "../../common/base/cluster-version.ts";
import { fitnessOf, fittest, isBarred } from "./readiness/rules.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type NodeView,
  type RangeView,
  TUNING,
} from "./types.ts";

/** The first three last until somebody changes them; the others may pass by themselves. */
export type Obstacle =
  | "otherKeyspaces"
  | "labels"
  | "draining"
  | "down"
  | "silent"
  | "storeFails"
  | "tooOld";

type Rules = Pick<KeyspaceView, "name" | "policy"> &
  Partial<Pick<KeyspaceView, "hasLocalData" | "hasWorkers" | "minInSync" | "fitnessOf">>;

/** Why the node may not keep ranges of the keyspace; undefined: it may. */
export function ruleAgainst(node: NodeView, keyspace: Rules): Obstacle | undefined {
  if (!serves(node, keyspace)) return "otherKeyspaces";
  const hasLabels = keyspace.policy.requiredLabels.every((required) =>
    node.labels.some((label) => label.name === required.name && label.value === required.value),
  );
  if (!hasLabels) return "labels";
  return node.isDraining ? "draining" : undefined;
}

export function serves({ keyspaces }: NodeView, { hasWorkers, name }: Rules): boolean {
  return (keyspaces.length === 0 && hasWorkers !== true) || keyspaces.includes(name);
}

/** Why the node gets no range of the keyspace now; undefined: it is eligible. */
export function obstacleOf(node: NodeView, keyspace: Rules): Obstacle | undefined {
  const rule = ruleAgainst(node, keyspace);
  if (rule !== undefined) return rule;
  if (node.health !== "up") return node.health;
  if (isTooOld(node, keyspace)) return "tooOld";
  return keyspace.hasLocalData === true && node.storeError !== undefined ? "storeFails" : undefined;
}

/** Whether the node would acknowledge writes with fewer copies than the keyspace demands. */
export function isTooOld(node: NodeView, { minInSync = 1 }: Rules): boolean {
  return minInSync > 1 && node.enforcesMinInSync !== true;
}

/** Whether the node can keep copies: it runs with a mover and a working store, and is staying. */
export function isSound({ hasMover, health, isLeaving, storeError }: NodeView): boolean {
  return health === "up" && hasMover === true && isLeaving !== true && storeError === undefined;
}

/** Whether only its slowness keeps the node from being sound. It is then better than none. */
export function isMerelySlow(node: NodeView): boolean {
  const isSlow = node.storeError?.startsWith(SLOW_NODE) === true;
  return isSlow && isSound({ ...node, storeError: undefined });
}

export function reaches(from: NodeView | undefined, to: NodeView): boolean {
  return from?.unreachableIds?.includes(to.nodeId) !== true;
}

/** Balancing must not undo a step-down, nor start a hand-over that cannot be confirmed. */
export function mayTakeForBalance(owner: NodeView, to: NodeView): boolean {
  return to.hasSteppedDown !== true && reaches(owner, to) && reaches(to, owner);
}

export function eligibleNodes({ nodes }: ClusterView, keyspace: Rules): NodeView[] {
  return [...nodes.values()].filter((node) => obstacleOf(node, keyspace) === undefined);
}

/** A flapping node is better than none. */
export function preferSteady(nodes: readonly NodeView[]): readonly NodeView[] {
  const steady = nodes.filter(({ isFlapping }) => !isFlapping);
  return steady.length > 0 ? steady : nodes;
}

/** Ranges that have failed nowhere share one list of targets, so `Shares` ranks it only once. */
export function bestTargets(
  keyspace: Rules,
  eligible: readonly NodeView[],
): (range: RangeView) => readonly NodeView[] {
  const usual = preferSteady(fittest(keyspace, eligible));
  return (range) => {
    if (range.failedOn === undefined && range.untrustedNodeId === undefined) return usual;
    const trusted = eligible.filter(({ nodeId }) => nodeId !== range.untrustedNodeId);
    return preferSteady(fittest(keyspace, trusted, range));
  };
}

export function allowsBalance({ heldBy, policy, unownedCount }: KeyspaceView): boolean {
  return policy.placement === "auto" && unownedCount === 0 && heldBy === undefined;
}

/** The matching ranges among as many as one search may look at. */
export function* some<T>(all: Iterable<T>, matches?: (one: T) => boolean): Generator<T, undefined> {
  let looks = 0;
  for (const range of all) {
    if (looks++ === TUNING.looksMax) return;
    if (matches?.(range) !== false) yield range;
  }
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
  const elsewhere = avoidSickHolder(nodes, keyspace, range);
  if (elsewhere !== undefined) return elsewhere;
  if (!range.isPinned || verdict.kind === "return") return verdict;
  const { ageMs, inSyncIds } = range;
  const waitsFor = verdict.kind === "awaitData" ? verdict.node : undefined;
  const copies = inSyncIds?.map((nodeId) => nodes.get(nodeId)) ?? [waitsFor];
  const live = copies.flatMap((node) => {
    const mayServe = node?.health === "up" && node.hasMover === true && node.isLeaving !== true;
    const isFit = mayServe && serves(node, keyspace) && !isTooOld(node, keyspace);
    return isFit && !lacksData(range, node.nodeId) ? [node] : [];
  });
  // A copy on a draining node is better than none, and only as the owner can it be moved away.
  const eligible = live.filter((node) => obstacleOf(node, keyspace) === undefined);
  const slow = live.filter((node) => node !== waitsFor && isMerelySlow(node));
  const heirs = [eligible, live.filter(isSound)].find(({ length }) => length > 0) ?? slow;
  // With no healthy copy left, the last owner's failing store may still serve reads.
  const failing = live.find((node) => node === waitsFor && node.storeError !== undefined);
  if (heirs.length === 0 || (heirs === slow && failing !== undefined && isMerelySlow(failing)))
    return failing === undefined ? verdict : { kind: "return", node: failing };
  const waitMs = keyspace.policy.reassignAfterMs - ageMs;
  const mayCome = waitsFor !== undefined && ruleAgainst(waitsFor, keyspace) === undefined;
  if (mayCome && failing === undefined && waitMs > 0)
    return { kind: "awaitOwner", nodeId: waitsFor.nodeId, waitMs };
  return { kind: "failover", nodes: fittest(keyspace, heirs, range) };
}

/**
 * A range neither returns to a node that fails it, nor waits for it, if a fitter one can take it.
 */
function avoidSickHolder(
  nodes: ClusterView["nodes"],
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict | undefined {
  const holder = range.holder && nodes.get(range.holder.nodeId);
  if (holder === undefined) return undefined;
  if (fitnessOf(keyspace, holder).state !== "sick" && !isBarred(range, holder)) return undefined;
  const others = [...nodes.values()].filter((node) => {
    const hasCopy = node.hasMover === true && range.inSyncIds?.includes(node.nodeId) === true;
    const hasData = (hasCopy || !range.isPinned) && !lacksData(range, node.nodeId);
    return hasData && obstacleOf(node, keyspace) === undefined;
  });
  const best = fittest(keyspace, [holder, ...others], range);
  if (best.includes(holder)) return undefined;
  return range.isPinned ? { kind: "failover", nodes: best } : { kind: "anywhere" };
}

function lacksData({ lostIds, untrustedNodeId }: RangeView, nodeId: string): boolean {
  return nodeId === untrustedNodeId || lostIds?.includes(nodeId) === true;
}

function judgeHolder(
  nodes: ClusterView["nodes"],
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict {
  const { ageMs, holder, isPinned } = range;
  if (holder === undefined) return { kind: isPinned ? "dataUnknown" : "anywhere" };
  const { nodeId } = holder;
  if (lacksData(range, nodeId)) {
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
