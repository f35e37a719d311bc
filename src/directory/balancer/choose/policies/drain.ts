/**
 * The policy that takes ranges and copies from nodes that are draining, or that break a keyspace's
 * rules (law 35).
 */

import { isIdle, moveToBest } from "../copy-moves.ts";
import { heirsOf, mayReceive, receivers } from "../../view/rules/copy-targets.ts";
import type { CopiedKeyspace, CopiedRange } from "../../view/copies.ts";
import type { Draft } from "../draft.ts";
import { fitnessOf, fittest, isAtRest, takesShare } from "../../view/rules/ready-nodes.ts";
import { bestTargets, eligibleNodes, ruleAgainst, some } from "../../view/rules/eligibility.ts";
import type { KeyspaceView, NodeView, RangeView } from "../../view/cluster.ts";

export function drain(draft: Draft): void {
  for (const keyspace of draft.inTurn(({ hasLocalData }) => !hasLocalData)) vacate(draft, keyspace);
  for (const keyspace of draft.copies.keyspaces) vacateCopies(draft, keyspace);
}

function vacate(draft: Draft, keyspace: KeyspaceView): void {
  let targetsOf: ReturnType<typeof bestTargets> | undefined;
  for (const nodeId of keyspace.counts.keys()) {
    const node = draft.cluster.nodes.get(nodeId);
    const rule = node && ruleAgainst(node, keyspace);
    if (node === undefined || rule === undefined || !draft.budget.mayTakeFrom(nodeId)) continue;
    targetsOf ??= bestTargets(keyspace, eligibleNodes(draft.cluster, keyspace));
    const targetOf = targetChooser(draft, keyspace, node);
    for (const range of some(unservedFirst(draft, keyspace, node), isAtRest)) {
      const targets = targetsOf(range);
      const to = targetOf(range, keyspace.turns?.narrow(node, targets) ?? targets);
      if (to === undefined || !draft.budget.mayTakeFrom(nodeId)) break;
      if (draft.budget.intake.admitsDrain(keyspace, range, node, to)) {
        const reason = rule === "draining" ? "drain" : "rules";
        if (!draft.grant(keyspace, reason, range, to) && draft.isOverlong) break;
      } else if (!draft.returns.has(range.rangeId) && !draft.defer(keyspace, node, to, range))
        break;
    }
  }
}

/**
 * A stop has little time, and the node that has just returned in a rolling deploy is both the
 * lightest and the busiest. So a range that would queue for an early load goes where one can begin.
 */
function targetChooser(
  draft: Draft,
  keyspace: KeyspaceView,
  from: NodeView,
): (range: RangeView, targets: readonly NodeView[]) => NodeView | undefined {
  const loadsEarly = (node: NodeView): boolean => fitnessOf(keyspace, node).loadsEarly === true;
  const hasRoom = (node: NodeView): boolean => draft.budget.intake.hasRoom(keyspace, node);
  let maySwitch = from.isLeaving === true;
  return (range, targets) => {
    const best = draft.targetOf(keyspace, range, targets);
    if (!maySwitch || best === undefined || !loadsEarly(best) || hasRoom(best)) return best;
    const free = targets.filter((node) => loadsEarly(node) && hasRoom(node));
    maySwitch = free.length > 0;
    return maySwitch ? draft.lightest(keyspace, range, free) : best;
  };
}

/** The node's ranges. If it is stopping, those that it cannot serve come before the others. */
function* unservedFirst(
  draft: Draft,
  keyspace: KeyspaceView,
  node: NodeView,
): Generator<RangeView> {
  const unserved = node.isLeaving === true ? [...(keyspace.unreadyOf?.(node.nodeId) ?? [])] : [];
  yield* unserved;
  const unservedIds = new Set(unserved.map(({ rangeId }) => rangeId));
  for (const range of draft.inOrder(keyspace, some(keyspace.rangesOf(node.nodeId)))) {
    if (!unservedIds.has(range.rangeId)) yield range;
  }
}

/** A node that is only shutting down will be back, so its data stays where it is. */
function vacateCopies(draft: Draft, keyspace: CopiedKeyspace): void {
  const { copyCounts, view } = keyspace;
  for (const nodeId of copyCounts.keys()) {
    const node = draft.copies.cluster.nodes.get(nodeId);
    const rule = node?.hasMover === true ? ruleAgainst(node, view) : undefined;
    if (node === undefined || rule === undefined) continue;
    const cause = rule === "draining" ? "drain" : "rules";
    const targets = node.isLeaving === true ? [] : receivers(draft.copies, view);
    const isAutomatic = view.policy.placement === "auto";
    for (const range of isAutomatic ? draft.inOrder(view, some(keyspace.ownedBy(nodeId))) : []) {
      const heirs = drainHeirs(draft, view, range, targets);
      const heir = draft.targetOf(view, range, heirs);
      if (heir === undefined) {
        moveToBest(draft, keyspace, { cause, range, fromNodeId: nodeId }, targets);
      } else if (isIdle(draft, range) && draft.budget.intake.admitsDrain(view, range, node, heir)) {
        draft.grant(view, cause, range, heir);
      }
    }
    for (const range of some(keyspace.replicatedOn(nodeId))) {
      moveToBest(draft, keyspace, { cause, range, fromNodeId: nodeId }, targets);
    }
  }
}

/** A sick replica takes over only if the range cannot be moved to a better node. */
function drainHeirs(
  { copies }: Draft,
  view: KeyspaceView,
  range: CopiedRange,
  targets: readonly NodeView[],
): readonly NodeView[] {
  const heirs = fittest(view, heirsOf(copies, view, range), range);
  if (!heirs.some((heir) => fitnessOf(view, heir).state === "sick")) return heirs;
  const isBetter = (to: NodeView): boolean =>
    takesShare(view, to) && mayReceive(copies, range, to, range.ownerId);
  return targets.some(isBetter) ? [] : heirs;
}
