/**
 * The policy that takes ranges from owners that cannot serve them (law 39). Like a repair, it waits
 * for no settling.
 */

import { isIdle, moveToBest } from "../copies/moves.ts";
import { receivers, refugesOf } from "../copies/rules.ts";
import type { CopiedKeyspace } from "../copies/types.ts";
import type { Draft } from "../draft.ts";
import { takesShare } from "../readiness/rules.ts";
import { eligibleNodes, forNewRanges } from "../rules.ts";
import type { KeyspaceView, NodeView, RangeView } from "../types.ts";

export function rescue(draft: Draft): void {
  for (const view of draft.inTurn(() => true)) rescueIn(draft, view);
  draft.budget.startSearch();
  for (const keyspace of draft.copies.keyspaces) rescueWithData(draft, keyspace);
}

function rescueIn(draft: Draft, keyspace: KeyspaceView): void {
  let targets: readonly NodeView[] | undefined;
  for (const nodeId of keyspace.counts.keys()) {
    for (const range of keyspace.unreadyOf?.(nodeId) ?? []) {
      // In a keyspace with local data, only a range that no node has accepted can go anywhere.
      if (range.isPinned) continue;
      targets ??= eligibleNodes(draft.cluster, forNewRanges(keyspace)).filter((to) =>
        takesShare(keyspace, to),
      );
      if (targets.length === 0) return;
      if (!draft.budget.mayTakeFrom(nodeId)) break;
      if (!mayLeave(draft, range)) continue;
      if (!draft.budget.spend(targets.length, 0)) return;
      const rescuers = draft.budget.intake.rescuers(keyspace, range, targets);
      const to = draft.owners.lightest(keyspace, rescuers);
      if (to !== undefined) draft.grant(keyspace, "unready", range, to);
    }
  }
}

function rescueWithData(draft: Draft, keyspace: CopiedKeyspace): void {
  const { view } = keyspace;
  let targets: readonly NodeView[] | undefined;
  for (const range of keyspace.unready) {
    targets ??= receivers(draft.copies, view).filter((node) => takesShare(view, node));
    if (targets.length === 0 || !draft.budget.spend(targets.length)) return;
    const isFree = range.isAccepted ? isIdle(draft, range) : mayLeave(draft, range);
    if (!draft.budget.mayTakeFrom(range.ownerId) || !isFree || !range.isPinned) continue;
    // An owner that has not accepted the range cannot send a copy of it.
    const refuges = refugesOf(draft.copies, view, range, targets).filter(
      ({ nodeId }) => range.isAccepted || range.copyIds.includes(nodeId),
    );
    const nodes = draft.budget.intake.rescuers(view, range, refuges);
    const to = draft.owners.lightest(view, nodes);
    if (to && range.copyIds.includes(to.nodeId)) draft.grant(view, "unready", range, to);
    else moveToBest(draft, keyspace, { cause: "repair", range, fromNodeId: range.ownerId }, nodes);
  }
}

function mayLeave({ budget }: Draft, { askedForId, rangeId, successorId }: RangeView): boolean {
  return successorId === undefined && askedForId === undefined && !budget.hasStep(rangeId);
}
