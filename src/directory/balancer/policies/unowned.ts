/**
 * The policies for ranges without an owner (law 34).
 */

import type { Draft } from "../draft.ts";
import { fittest } from "../readiness/rules.ts";
import { bestTargets, eligibleNodes } from "../rules.ts";
import { Shares } from "../shares.ts";
import type { KeyspaceView, NodeView, RangeView } from "../types.ts";
import { judgeUnowned } from "../unowned.ts";

/** Neighbouring ranges still go to different nodes. */
const GRANTS_PER_NODE = 10;

export function placeUnowned(draft: Draft): void {
  for (const keyspace of draft.inTurn((one) => one.unownedCount > (one.withheldCount ?? 0))) {
    if (draft.budget.grantsLeft <= 0) return;
    place(draft, keyspace);
  }
}

function place(draft: Draft, keyspace: KeyspaceView): void {
  const eligible = eligibleNodes(draft.cluster, keyspace);
  if (eligible.length === 0 && !keyspace.hasLocalData) return;
  const free: RangeView[] = [];
  for (const range of keyspace.unowned) {
    if (free.length >= draft.budget.grantsLeft) break;
    const verdict = judgeUnowned(draft.cluster, keyspace, range);
    if (verdict.kind === "return") draft.grant(keyspace, "return", range, verdict.node);
    else if (verdict.kind === "apart") draft.grant(keyspace, "failover", range, verdict.node);
    else if (verdict.kind === "anywhere") free.push(range);
    else if (verdict.kind === "failover") {
      const to = draft.owners.lightest(keyspace, verdict.nodes);
      if (to !== undefined) draft.grant(keyspace, "failover", range, to);
    }
  }
  if (free.length === 0) return;
  const isBulk = free.length >= draft.budget.grantsLeft && free.every(({ epoch }) => epoch === 0);
  const targetsOf = bestTargets(keyspace, isBulk ? fewOf(draft, keyspace, eligible) : eligible);
  for (const range of free) {
    const { epoch } = range;
    const to = draft.owners.lightest(keyspace, targetsOf(range));
    if (to !== undefined) draft.grant(keyspace, epoch === 0 ? "assign" : "failover", range, to);
  }
}

/**
 * A node that is granted anything costs a watch frame, an entry and a renewal. So while many more
 * plans will follow, this one serves only some of the nodes. They have twice the part of the
 * capacity that it has of the ranges, so none gets more than it would have had in the end.
 */
function fewOf(
  draft: Draft,
  keyspace: KeyspaceView,
  eligible: readonly NodeView[],
): readonly NodeView[] {
  const { grantsLeft } = draft.budget;
  const few = {
    count: grantsLeft / GRANTS_PER_NODE,
    part: (2 * grantsLeft) / keyspace.unownedCount,
  };
  if (few.count >= eligible.length || few.part >= 1) return eligible;
  return draft.owners.lightestFew(keyspace, fittest(keyspace, eligible), few);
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
