/**
 * The policy that takes ranges from owners that cannot serve them (law 39). Like a repair, it waits
 * for no settling.
 */

import { isIdle, moveToBest } from "../copy-moves.ts";
import { receivers, refugesOf } from "../../view/rules/copy-targets.ts";
import type { CopiedKeyspace, CopiedRange } from "../../view/copies.ts";
import type { Draft } from "../draft.ts";
import { takesShare } from "../../view/rules/ready-nodes.ts";
import { eligibleNodes, forNewRanges, isSound, obstacleOf } from "../../view/rules/eligibility.ts";
import type { KeyspaceView, NodeView, RangeView } from "../../view/cluster.ts";

export function rescue(draft: Draft): void {
  for (const view of draft.inTurn(() => true)) rescueIn(draft, view);
  draft.budget.startSearch();
  for (const keyspace of draft.copies.keyspaces) rescueWithData(draft, keyspace);
}

function rescueIn(draft: Draft, keyspace: KeyspaceView): void {
  let targets: readonly NodeView[] | undefined;
  for (const nodeId of keyspace.counts.keys()) {
    for (const range of draft.inOrder(keyspace, keyspace.unreadyOf?.(nodeId) ?? [])) {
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
      const to = draft.lightest(keyspace, range, rescuers);
      if (to !== undefined) draft.grant(keyspace, "unready", range, to);
    }
  }
}

function rescueWithData(draft: Draft, keyspace: CopiedKeyspace): void {
  const { view } = keyspace;
  let targets: readonly NodeView[] | undefined;
  for (const range of keyspace.unready) {
    targets ??= receivers(draft.copies, view).filter((node) => takesShare(view, node));
    if (!draft.budget.spend(targets.length)) return;
    if (!draft.budget.mayTakeFrom(range.ownerId)) continue;
    if (!range.isAccepted) takeBack(draft, view, range);
    if (targets.length === 0 || !isIdle(draft, range)) continue;
    const refuges = refugesOf(draft.copies, view, range, targets);
    const nodes = draft.budget.intake.rescuers(view, range, refuges);
    const to = draft.lightest(view, range, nodes);
    if (to && range.copyIds.includes(to.nodeId)) draft.grant(view, "unready", range, to);
    else moveToBest(draft, keyspace, { cause: "repair", range, fromNodeId: range.ownerId }, nodes);
  }
}

/**
 * An owner that has not accepted a range cannot send it, so only another in-sync copy can take it.
 * One on a draining node is better than none, and can be moved on from there.
 */
function takeBack(draft: Draft, view: KeyspaceView, range: CopiedRange): void {
  if (!mayLeave(draft, range)) return;
  const copies = (range.inSyncIds ?? []).flatMap((nodeId) => {
    const node = draft.copies.cluster.nodes.get(nodeId);
    const hasData = !range.stalledIds.includes(nodeId) && range.lostIds?.includes(nodeId) !== true;
    const isAble = node && obstacleOf({ ...node, isDraining: false }, view) === undefined;
    return isAble && hasData && isSound(node) ? [node] : [];
  });
  const to = draft.lightest(view, range, draft.budget.intake.rescuers(view, range, copies));
  if (to !== undefined) draft.grant(view, "unready", range, to);
}

function mayLeave({ budget }: Draft, { askedForId, rangeId, successorId }: RangeView): boolean {
  return successorId === undefined && askedForId === undefined && !budget.hasStep(rangeId);
}
