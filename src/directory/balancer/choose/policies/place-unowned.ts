/**
 * The policies for ranges without an owner (law 34).
 */

import type { Draft } from "../draft.ts";
import { fittest } from "../../view/rules/ready-nodes.ts";
import {
  bestTargets,
  eligibleNodes,
  forNewRanges,
  suitsAnyNode,
} from "../../view/rules/eligibility.ts";
import { Shares } from "../../view/shares.ts";
import type { Grant } from "../../step.ts";
import type { KeyspaceView, NodeView, RangeView } from "../../view/cluster.ts";
import { TUNING } from "../../tuning.ts";
import { hasLargeOutage, judgeUnowned } from "../../view/rules/unowned.ts";

/** So many neighbouring ranges still go to different nodes. */
const NEIGHBOURS = 4;
/** A fleet of up to so many nodes gets a new map in turns, range by range. */
const DEALT_NODES_MAX = 16;

export function placeUnowned(draft: Draft): void {
  const { budget, cluster, round } = draft;
  const { queue } = round.source ?? {};
  for (const one of cluster.keyspaces) if (one.queuedCount) draft.awaitGrants(one);
  const keyspaces = draft.inTurn(
    ({ queuedCount = 0, unownedCount, withheldCount = 0 }) =>
      unownedCount > queuedCount + withheldCount,
  );
  const large = keyspaces.filter((one) => hasLargeOutage(cluster, one));
  const count = large.reduce((sum, { unownedCount }) => sum + unownedCount, 0);
  const queuing = count + (queue?.rangeIds.size ?? 0) > budget.grantsLeft && queue ? large : [];
  // Ordinary failovers come first and skip the queue, and the large ones take turns.
  for (const keyspace of keyspaces) if (!queuing.includes(keyspace)) place(draft, keyspace);
  if (queue === undefined || queuing.length === 0) return;
  budget.allowQueuedGrants(queue.rangeIds.size);
  const first = (round.number ?? 0) % queuing.length;
  for (const keyspace of [...queuing.slice(first), ...queuing.slice(0, first)]) {
    draft.queuing.add(keyspace);
    place(draft, keyspace);
  }
}

function place(draft: Draft, keyspace: KeyspaceView): void {
  const { budget, owners } = draft;
  if (budget.grantsLeft <= 0) return;
  const isQueued = draft.queuing.has(keyspace);
  const eligible = eligibleNodes(draft.cluster, forNewRanges(keyspace));
  if (eligible.length === 0 && !keyspace.hasLocalData) return;
  const grant = (reason: Grant["reason"], range: RangeView, to: NodeView | undefined): void => {
    if (to !== undefined) draft.grant(keyspace, reason, range, to);
  };
  const free: RangeView[] = [];
  const heirs = new Map<RangeView, readonly NodeView[]>();
  for (const range of keyspace.unowned) {
    if (free.length + heirs.size >= budget.grantsLeft || (isQueued && !budget.spend(0))) break;
    const verdict = judgeUnowned(draft.cluster, keyspace, range);
    if (verdict.kind === "return") grant("return", range, verdict.node);
    else if (verdict.kind === "apart") grant("failover", range, verdict.node);
    else if (verdict.kind === "anywhere") free.push(range);
    else if (verdict.kind !== "failover") continue;
    else if (keyspace.isByLoad === true) heirs.set(range, verdict.nodes);
    else grant("failover", range, owners.lightest(keyspace, verdict.nodes));
  }
  for (const range of draft.inOrder(keyspace, heirs.keys()))
    grant("failover", range, draft.lightest(keyspace, range, heirs.get(range) ?? []));
  if (free.length === 0) return;
  const isNewMap = free.length >= budget.grantsLeft && free.every(({ epoch }) => epoch === 0);
  if ((isNewMap || isQueued) && eligible.length > DEALT_NODES_MAX)
    assignToFew(draft, keyspace, eligible, free.filter(suitsAnyNode));
  const targetsOf = bestTargets(keyspace, eligible);
  let rankingsLeft = Math.ceil(TUNING.comparisonsMax / draft.cluster.nodes.size);
  let ranked: readonly NodeView[] | undefined;
  for (const range of draft.inOrder(keyspace, free)) {
    if (budget.hasStep(range.rangeId)) continue;
    const targets = targetsOf(range);
    // A grant compares all the nodes, unless it has the same choice as the one before.
    if (targets !== ranked && --rankingsLeft < 0) {
      draft.waiting.add(keyspace.name);
      return draft.awaitGrants(keyspace);
    }
    ranked = targets;
    // A queued grant follows the counts, because the loads do not show the others in the queue.
    const to = isQueued
      ? owners.lightest(keyspace, targets)
      : draft.lightest(keyspace, range, targets);
    grant(reasonFor(range), range, to);
  }
}

function reasonFor({ epoch }: RangeView): Grant["reason"] {
  return epoch === 0 ? "assign" : "failover";
}

/**
 * Gives many ranges to a few nodes, and to none beyond its share, because each node that is reached
 * costs calls. The remainder is left for the lightest nodes.
 */
function assignToFew(
  draft: Draft,
  keyspace: KeyspaceView,
  eligible: readonly NodeView[],
  free: readonly RangeView[],
): void {
  const turns: { readonly node: NodeView; left: number }[] = [];
  let unplaced = free.length;
  for (const [node, lack] of draft.owners.lacking(keyspace, fittest(keyspace, eligible))) {
    if (unplaced === 0) break;
    const left = Math.min(lack, unplaced, Math.ceil(free.length / NEIGHBOURS));
    turns.push({ node, left });
    unplaced -= left;
  }
  for (const [at, range] of free.entries()) {
    const next = turns[at];
    if (next === undefined) return;
    draft.grant(keyspace, reasonFor(range), range, next.node);
    if (--next.left > 0) turns.push(next);
  }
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
