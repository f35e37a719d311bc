/**
 * The policies for ranges without an owner (law 34).
 */

import type { Draft } from "../draft.ts";
import { fittest } from "../readiness/rules.ts";
import { bestTargets, eligibleNodes, suitsAnyNode } from "../rules.ts";
import { Shares } from "../shares.ts";
import type { Grant } from "../step.ts";
import type { KeyspaceView, NodeView, RangeView } from "../types.ts";
import { judgeUnowned } from "../unowned.ts";

/** So many nodes may be taking over ranges at once, of a new map or after an outage. */
const TAKING_MAX = 16;
/** So many neighbouring ranges still go to different nodes. */
const NEIGHBOURS = 4;
/** A cluster can serve this many nodes that are all granted something at once. */
const UNPACED_NODES_MAX = 100;
/** The ranges of so many nodes are an ordinary failover, which waits for nobody. */
const FAILED_NODES_MAX = 2;

export function placeUnowned(draft: Draft): void {
  const keyspaces = draft.inTurn((one) => one.unownedCount > (one.withheldCount ?? 0));
  const isPaced = keyspaces.length > 0 && isLargeOutage(draft);
  for (const keyspace of keyspaces) {
    if (draft.budget.grantsLeft <= 0) return;
    place(draft, keyspace, isPaced);
  }
}

/**
 * Whether a large fleet lacks more ranges than a plan grants and a failover explains. Giving a few
 * to every node in each plan would overload the cluster, and let the leases lapse again.
 */
function isLargeOutage({ budget, cluster: { keyspaces, nodes }, round }: Draft): boolean {
  if (nodes.size <= UNPACED_NODES_MAX) return false;
  const share = (round.source?.shard.rangesById.size ?? Infinity) / nodes.size;
  const count = keyspaces.reduce((sum, { unownedCount }) => sum + unownedCount, 0);
  return count > Math.max(budget.grantsLeft, FAILED_NODES_MAX * share);
}

function place(draft: Draft, keyspace: KeyspaceView, isPaced: boolean): void {
  const { budget, owners } = draft;
  const eligible = eligibleNodes(draft.cluster, keyspace);
  if (eligible.length === 0 && !keyspace.hasLocalData) return;
  const grant = (reason: Grant["reason"], range: RangeView, to: NodeView | undefined): void => {
    if (to === undefined) return;
    const mustWait =
      isPaced && !budget.hasGrantFor(to.nodeId) && budget.takingCount() >= TAKING_MAX;
    if (mustWait) draft.awaitNodes(keyspace);
    else draft.grant(keyspace, reason, range, to);
  };
  // Reading the ranges takes long, and none could be granted.
  if (isPaced && draft.steps.length === 0 && TAKING_MAX - budget.takingCount() < NEIGHBOURS)
    return draft.awaitNodes(keyspace);
  const free: RangeView[] = [];
  for (const range of keyspace.unowned) {
    if (free.length >= budget.grantsLeft) break;
    const verdict = judgeUnowned(draft.cluster, keyspace, range);
    if (verdict.kind === "return") grant("return", range, verdict.node);
    else if (verdict.kind === "apart") grant("failover", range, verdict.node);
    else if (verdict.kind === "anywhere") free.push(range);
    else if (verdict.kind === "failover")
      grant("failover", range, owners.lightest(keyspace, verdict.nodes));
  }
  if (free.length === 0) return;
  const isBulk = isPaced
    ? free.every(suitsAnyNode)
    : free.length >= budget.grantsLeft && free.every(({ epoch }) => epoch === 0);
  if (isBulk && eligible.length > TAKING_MAX && assignToFew(draft, keyspace, eligible, free))
    return;
  const targetsOf = bestTargets(keyspace, eligible);
  for (const range of free)
    grant(reasonFor(range), range, owners.lightest(keyspace, targetsOf(range)));
}

function reasonFor({ epoch }: RangeView): Grant["reason"] {
  return epoch === 0 ? "assign" : "failover";
}

/**
 * A node that is granted anything costs a watch frame, a sync and several calls. So a large map
 * goes to a large fleet a few nodes at a time, as fast as they take it, and to none beyond its
 * share. Returns false when only the remainder is left, which goes to the lightest nodes.
 */
function assignToFew(
  draft: Draft,
  keyspace: KeyspaceView,
  eligible: readonly NodeView[],
  free: readonly RangeView[],
): boolean {
  const room = TAKING_MAX - draft.budget.takingCount();
  const few: { readonly node: NodeView; left: number }[] = [];
  let unplaced = free.length;
  for (const [node, lack] of draft.owners.lacking(keyspace, fittest(keyspace, eligible))) {
    if (room < NEIGHBOURS) {
      draft.awaitNodes(keyspace);
      return true;
    }
    const left = Math.min(lack, unplaced, Math.ceil(free.length / NEIGHBOURS));
    few.push({ node, left });
    unplaced -= left;
    if (unplaced === 0 || few.length === room) break;
  }
  if (few.length === 0) return false;
  if (unplaced > 0) draft.awaitNodes(keyspace);
  for (const range of free) {
    const next = few.shift();
    if (next === undefined) break;
    draft.grant(keyspace, reasonFor(range), range, next.node);
    if (--next.left > 0) few.push(next);
  }
  return true;
}

/** In a manual keyspace, only a range with replicas or one in mid-cutover is granted again. */
export function failOverManual(draft: Draft): void {
  const { cluster, keyspaces } = draft.copies;
  let owners: Shares | undefined;
  for (const { copyCount, unowned, view } of keyspaces) {
    if (view.policy.placement === "auto" || view.unownedCount === 0) continue;
    // The draft counts the owners of automatic keyspaces only.
    owners ??= new Shares(cluster);
    for (const range of unowned) {
      if (draft.budget.grantsLeft <= 0) return;
      if (!range.isPinned || (copyCount === 1 && range.move?.step !== "cutover")) continue;
      const verdict = judgeUnowned(cluster, view, range);
      if (verdict.kind !== "return" && verdict.kind !== "failover") continue;
      const to = verdict.kind === "return" ? verdict.node : owners.lightest(view, verdict.nodes);
      if (to && draft.grant(view, verdict.kind, range, to)) owners.add(view, to.nodeId, 1);
    }
  }
}
