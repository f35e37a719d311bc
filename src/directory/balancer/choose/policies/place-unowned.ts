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
import { hasLargeOutage, type Takers, TAKERS_MAX } from "../takers.ts";
import type { KeyspaceView, NodeView, RangeView } from "../../view/cluster.ts";
import { TUNING } from "../../tuning.ts";
import { judgeUnowned } from "../../view/rules/unowned.ts";

/** So many neighbouring ranges still go to different nodes. */
const NEIGHBOURS = 4;

export function placeUnowned(draft: Draft): void {
  const { budget, cluster, round } = draft;
  const keyspaces = draft.inTurn((one) => one.unownedCount > (one.withheldCount ?? 0));
  const large = keyspaces.filter((one) => hasLargeOutage(cluster, one));
  const count = large.reduce((sum, { unownedCount }) => sum + unownedCount, 0);
  const paced = round.takers !== undefined && count > budget.grantsLeft ? large : [];
  // Ordinary failovers come first, and the large ones take turns.
  const first = (round.number ?? 0) % Math.max(1, paced.length);
  const ordinary = keyspaces.filter((one) => !paced.includes(one));
  for (const keyspace of [...ordinary, ...paced.slice(first), ...paced.slice(0, first)]) {
    if (budget.grantsLeft <= 0) return;
    if (keyspace === paced[first]) budget.allowPacedGrants();
    place(draft, keyspace, paced.includes(keyspace) ? round.takers : undefined);
  }
}

/** With `takers`, the grants are paced. */
function place(draft: Draft, keyspace: KeyspaceView, takers: Takers | undefined): void {
  const { budget, owners } = draft;
  const eligible = eligibleNodes(draft.cluster, forNewRanges(keyspace));
  if (eligible.length === 0 && !keyspace.hasLocalData) return;
  // Reading the ranges takes long, and too few could be granted.
  if (takers?.hasPlanned === false && takers.room < NEIGHBOURS) return draft.awaitNodes(keyspace);
  const grant = (reason: Grant["reason"], range: RangeView, to: NodeView | undefined): void => {
    if (to === undefined) return;
    if (takers?.mayReach(to.nodeId) === false) draft.awaitNodes(keyspace);
    else if (draft.grant(keyspace, reason, range, to)) takers?.add(to.nodeId);
  };
  const free: RangeView[] = [];
  const heirs = new Map<RangeView, readonly NodeView[]>();
  for (const range of keyspace.unowned) {
    if (free.length + heirs.size >= budget.grantsLeft || (takers && !budget.spend(0))) break;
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
  if ((isNewMap || takers) && eligible.length > TAKERS_MAX) {
    const hasAssigned = assignToFew(draft, keyspace, eligible, free.filter(suitsAnyNode));
    if (hasAssigned && isNewMap) return;
  }
  const targetsOf = bestTargets(keyspace, eligible);
  const shareOf = takers && owners.sharesOf(keyspace, eligible);
  let rankingsLeft = Math.ceil(TUNING.comparisonsMax / draft.cluster.nodes.size);
  let ranked: readonly NodeView[] | undefined;
  for (const range of draft.inOrder(keyspace, free)) {
    if (budget.hasStep(range.rangeId)) continue;
    const targets = targetsOf(range);
    // A grant compares all the nodes, unless it has the same choice as the one before.
    if ((targets !== ranked || shareOf) && --rankingsLeft < 0) return draft.awaitNodes(keyspace);
    ranked = targets;
    // A paced grant follows the counts, which say how many nodes must be reached.
    let to = takers ? owners.lightest(keyspace, targets) : draft.lightest(keyspace, range, targets);
    if (to && shareOf && !takers.mayReach(to.nodeId)) {
      // More ranges cost little at a node that gets some anyway, if it need not give them back.
      const least = owners.count(keyspace, to.nodeId);
      const hasRoom = (node: NodeView): boolean =>
        owners.count(keyspace, node.nodeId) <= Math.max(least, shareOf(node) - 2);
      to = targets.find((node) => takers.isPlanned(node.nodeId) && hasRoom(node));
      if (to === undefined) return draft.awaitNodes(keyspace);
    }
    grant(reasonFor(range), range, to);
  }
}

function reasonFor({ epoch }: RangeView): Grant["reason"] {
  return epoch === 0 ? "assign" : "failover";
}

/**
 * Gives many ranges to a few nodes, and to none beyond its share. Returns false when only the
 * remainder is left, which goes to the lightest nodes.
 */
function assignToFew(
  draft: Draft,
  keyspace: KeyspaceView,
  eligible: readonly NodeView[],
  free: readonly RangeView[],
): boolean {
  const { takers } = draft.round;
  const room = takers?.room ?? TAKERS_MAX;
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
    if (draft.grant(keyspace, reasonFor(range), range, next.node)) takers?.add(next.node.nodeId);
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
