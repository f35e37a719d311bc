/**
 * Which nodes may own a range (law 34). The planner and `explain` share these rules.
 */

import { fittest, takesShare } from "./ready-nodes.ts";
import { READINESS_TUNING } from "../../observe/readiness/fitness.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../cluster.ts";
import { TUNING } from "../../tuning.ts";

/** The first four last until somebody changes them; the others may pass by themselves. */
export type Obstacle =
  | "otherKeyspaces"
  | "noState"
  | "labels"
  | "draining"
  | "down"
  | "silent"
  | "storeFails"
  | "newStore"
  | "tooOld";

export type Rules = Pick<KeyspaceView, "name" | "policy"> &
  Partial<
    Pick<
      KeyspaceView,
      | "hasLocalData"
      | "hasState"
      | "hasWorkers"
      | "isReplicated"
      | "minInSync"
      | "fitnessOf"
      | "gatheringMs"
    >
  >;

/** Why the node may not keep ranges of the keyspace; undefined: it may. */
export function ruleAgainst(node: NodeView, keyspace: Rules): Obstacle | undefined {
  if (!wants(node, keyspace)) return "otherKeyspaces";
  if (lacksState(node, keyspace)) return "noState";
  const hasLabels = keyspace.policy.requiredLabels.every((required) =>
    node.labels.some((label) => label.name === required.name && label.value === required.value),
  );
  if (!hasLabels) return "labels";
  return node.isDraining ? "draining" : undefined;
}

export function serves(node: NodeView, keyspace: Rules): boolean {
  return wants(node, keyspace) && !lacksState(node, keyspace);
}

function lacksState({ keepsState }: NodeView, { hasState }: Rules): boolean {
  return hasState === true && keepsState !== true;
}

function wants({ keyspaces }: NodeView, { hasWorkers, name }: Rules): boolean {
  return (keyspaces.length === 0 && hasWorkers !== true) || keyspaces.includes(name);
}

/** Why the node gets no range of the keyspace now; undefined: it is eligible. */
export function obstacleOf(node: NodeView, keyspace: Rules): Obstacle | undefined {
  const rule = ruleAgainst(node, keyspace);
  if (rule !== undefined) return rule;
  if (node.health !== "up") return node.health;
  if (isTooOld(node, keyspace)) return "tooOld";
  if (keyspace.hasLocalData !== true) return undefined;
  if (node.storeError !== undefined) return "storeFails";
  return node.hasNewStore === true && keyspace.isReplicated !== true ? "newStore" : undefined;
}

/** The rules for a range without data. It starts as a sole copy, unless writes wait for more. */
export function forNewRanges(keyspace: KeyspaceView): KeyspaceView {
  const isSoleAtFirst = keyspace.isReplicated === true && (keyspace.minInSync ?? 1) < 2;
  return isSoleAtFirst ? { ...keyspace, isReplicated: false } : keyspace;
}

/** Whether the node would acknowledge writes with fewer copies than the keyspace demands. */
export function isTooOld(node: NodeView, { minInSync = 1 }: Pick<Rules, "minInSync">): boolean {
  return minInSync > 1 && node.enforcesMinInSync !== true;
}

/** Whether the node can keep copies: it runs with a mover and a working store, and is staying. */
export function isSound({ hasMover, health, isLeaving, storeError }: NodeView): boolean {
  return health === "up" && hasMover === true && isLeaving !== true && storeError === undefined;
}

/** Whether only its slowness keeps the node from being sound. It is then better than none. */
export function isMerelySlow(node: NodeView): boolean {
  const isSlow = node.storeFault === "slowNode";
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

/** Ranges that have failed nowhere share one list of targets, so `Shares` ranks it only once. */
export function bestTargets(
  keyspace: Rules,
  eligible: readonly NodeView[],
): (range: RangeView) => readonly NodeView[] {
  const usual = fittest(keyspace, eligible);
  return (range) => {
    if (suitsAnyNode(range)) return usual;
    const trusted = eligible.filter((node) => !hasRefused(range, node));
    return fittest(keyspace, trusted, range);
  };
}

/** Nodes that refuse a range in turn must not pass it back and forth without a pause. */
export function hasRefused(range: RangeView, { nodeId }: NodeView): boolean {
  const { ageMs, failedOn, untrustedNodeId } = range;
  if (untrustedNodeId === undefined) return false;
  const hasFailed = failedOn?.has(nodeId) === true && ageMs < READINESS_TUNING.refusedMs;
  return hasFailed || nodeId === untrustedNodeId;
}

export function suitsAnyNode({ failedOn, untrustedNodeId }: RangeView): boolean {
  return failedOn === undefined && untrustedNodeId === undefined;
}

/** Whether the search by count balances the keyspace's owners now. */
export function isByCount({ isByLoad, quiet }: KeyspaceView): boolean {
  return isByLoad !== true || quiet !== undefined;
}

/** Whether the search by count may make the node an owner. */
export function takesByCount(keyspace: KeyspaceView, node: NodeView): boolean {
  return takesShare(keyspace, node) && keyspace.quiet?.newcomerIds.has(node.nodeId) !== false;
}

export function allowsBalance(keyspace: KeyspaceView): boolean {
  const { heldBy, policy, unownedCount, withheldCount = 0 } = keyspace;
  return policy.placement === "auto" && unownedCount <= withheldCount && heldBy === undefined;
}

/** The matching ranges among as many as one search may look at. */
export function* some<T>(
  all: Iterable<T>,
  matches?: (one: T) => boolean,
  looksMax: number = TUNING.looksMax,
): Generator<T, undefined> {
  let looks = 0;
  for (const range of all) {
    if (looks++ === looksMax) return;
    if (matches?.(range) !== false) yield range;
  }
}

/** Two or more, and over a third: more likely a network fault than so many failed machines. */
export function isMassLoss({ lostNodeCount, nodes }: ClusterView): boolean {
  const upCount = [...nodes.values()].filter(({ health }) => health === "up").length;
  return lostNodeCount >= 2 && 3 * lostNodeCount > lostNodeCount + upCount;
}

/** A silent node counts: it may only have missed a renewal, and its session ends if it is dead. */
export function hasOtherNode(
  { nodes }: ClusterView,
  keyspace: KeyspaceView,
  nodeId: string,
): boolean {
  return [...nodes.values()].some(
    (node) => node.nodeId !== nodeId && (obstacleOf(node, keyspace) ?? "silent") === "silent",
  );
}
