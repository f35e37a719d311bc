/**
 * The policy that adds missing copies, and replaces those that are listed but cannot take writes
 * (law 38). Ranges whose writes are blocked come first.
 */

import { moveToBest } from "../copy-moves.ts";
import {
  type Repair,
  repairsOf,
  slowReceivers,
  workingIds,
} from "../../view/rules/missing-copies.ts";
import { heirsOf, mayReceive, receivers } from "../../view/rules/copy-targets.ts";
import { canStay, rangesStayedFor } from "../../view/rules/stop-turns.ts";
import { type CopiedKeyspace, COPY_TUNING, type RangeFilter } from "../../view/copies.ts";
import type { Draft } from "../draft.ts";
import type { NodeView } from "../../view/cluster.ts";

export function repairCopies(draft: Draft): void {
  const replicated = draft.copies.keyspaces.filter(({ copyCount }) => copyCount > 1);
  for (const keyspace of replicated) copyEmpty(draft, keyspace);
  draft.budget.startSearch();
  for (const keyspace of replicated) repairIn(draft, keyspace, "urgent");
  draft.budget.startSearch();
  for (const keyspace of replicated) relieveStopping(draft, keyspace);
  draft.budget.startSearch();
  for (const keyspace of replicated) repairIn(draft, keyspace, "routine");
}

/** Makes the copies that stopping nodes stay for, without the repair delay. */
function relieveStopping(draft: Draft, keyspace: CopiedKeyspace): void {
  const { copies } = draft;
  const { view } = keyspace;
  for (const nodeId of keyspace.copyCounts.keys()) {
    const node = copies.cluster.nodes.get(nodeId);
    if (!canStay(node, keyspace) || (node.awayMs ?? 0) < COPY_TUNING.stopGatherMs) continue;
    const targets = receivers(copies, view);
    for (const range of rangesStayedFor(copies, keyspace, node)) {
      if (!draft.budget.spend(0) || draft.budget.slots.full("repair") !== undefined) return;
      // A hand-over is quick, and a copy from the old owner would hold it up.
      const hasHeir = view.policy.placement === "auto" && heirsOf(copies, view, range).length > 0;
      const isOwnerStaying =
        !hasHeir && canStay(copies.cluster.nodes.get(range.ownerId ?? ""), keyspace);
      for (const { fromNodeId } of repairsOf(copies, keyspace, range))
        moveToBest(
          draft,
          keyspace,
          { cause: "repair", range, fromNodeId, isOwnerStaying },
          targets,
        );
    }
  }
}

/** These copies cost the nodes next to nothing, so they take no slots from ranges with data. */
function copyEmpty(draft: Draft, keyspace: CopiedKeyspace): void {
  let targets: readonly NodeView[] | undefined;
  for (const range of keyspace.empty) {
    targets ??= receivers(draft.copies, keyspace.view);
    if (draft.budget.emptyCopiesLeft <= 0 || !draft.budget.spend(0)) return;
    const [repair] = repairsOf(draft.copies, keyspace, range);
    if (repair === undefined || repair.fromNodeId !== undefined) continue;
    const intent = { cause: "repair", range, fromNodeId: undefined, isEmpty: true } as const;
    moveToBest(draft, keyspace, intent, allowedOf(targets, repair));
  }
}

function allowedOf(targets: readonly NodeView[], repair: Repair): readonly NodeView[] {
  const { awaitedIds, waitMs } = repair;
  return waitMs > 0 ? targets.filter(({ nodeId }) => awaitedIds.includes(nodeId)) : targets;
}

function repairIn(draft: Draft, keyspace: CopiedKeyspace, search: "urgent" | "routine"): void {
  const targets = receivers(draft.copies, keyspace.view);
  const hasRoom = (nodeId: string): boolean =>
    draft.budget.slots.full("repair", nodeId) === undefined;
  const slow = search === "urgent" ? slowReceivers(draft.copies, keyspace.view) : [];
  let open = [...targets, ...slow].filter(({ nodeId }) => hasRoom(nodeId));
  const couldStart: RangeFilter = (ownerId, listed) =>
    hasRoom(ownerId) &&
    open.some(({ nodeId }) => nodeId !== ownerId && listed.every((one) => one.nodeId !== nodeId));
  let crowdedCount = 0;
  for (const range of open.length === 0 ? [] : keyspace.damaged(search, couldStart)) {
    if (!draft.budget.spend(0)) return;
    for (const repair of repairsOf(draft.copies, keyspace, range)) {
      const intent = { cause: "repair", range, fromNodeId: repair.fromNodeId } as const;
      if (repair.waitMs > 0) draft.delayed.add(keyspace);
      // Slow writes are better than none.
      const isLastResort =
        slow.length > 0 &&
        workingIds(draft.copies, keyspace.view, range).length < (keyspace.view.minInSync ?? 1) &&
        !targets.some((node) => mayReceive(draft.copies, range, node, repair.fromNodeId));
      const nodes = allowedOf(isLastResort ? slow : targets, repair);
      if (moveToBest(draft, keyspace, intent, nodes) === "crowded") crowdedCount++;
    }
    if (draft.budget.hasStep(range.rangeId)) open = open.filter(({ nodeId }) => hasRoom(nodeId));
    if (open.length === 0 || crowdedCount >= COPY_TUNING.crowdedMax) return;
  }
}
