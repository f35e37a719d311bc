/**
 * The policy that adds missing copies, and replaces those that are listed but cannot take writes
 * (law 38). Ranges whose writes are blocked come first.
 */

import { moveToBest } from "../copies/moves.ts";
import { repairsOf } from "../copies/repair.ts";
import { receivers } from "../copies/rules.ts";
import { type CopiedKeyspace, COPY_TUNING, type RangeFilter } from "../copies/types.ts";
import type { Draft } from "../draft.ts";

export function repairCopies(draft: Draft): void {
  const replicated = draft.copies.keyspaces.filter(({ copyCount }) => copyCount > 1);
  for (const keyspace of replicated) repairIn(draft, keyspace, "urgent");
  draft.budget.startSearch();
  for (const keyspace of replicated) repairIn(draft, keyspace, "routine");
}

function repairIn(draft: Draft, keyspace: CopiedKeyspace, search: "urgent" | "routine"): void {
  const targets = receivers(draft.copies, keyspace.view);
  const hasRoom = (nodeId: string): boolean =>
    draft.budget.slots.full("repair", nodeId) === undefined;
  let open = targets.filter(({ nodeId }) => hasRoom(nodeId));
  const couldStart: RangeFilter = (ownerId, listed) =>
    hasRoom(ownerId) &&
    open.some(({ nodeId }) => nodeId !== ownerId && listed.every((one) => one.nodeId !== nodeId));
  let crowdedCount = 0;
  for (const range of open.length === 0 ? [] : keyspace.damaged(search, couldStart)) {
    if (!draft.budget.spend(0)) return;
    for (const repair of repairsOf(draft.copies, keyspace, range)) {
      const intent = { cause: "repair", range, fromNodeId: repair.fromNodeId } as const;
      const returned = targets.filter(({ nodeId }) => repair.awaitedIds.includes(nodeId));
      if (repair.waitMs > 0) draft.delayed.add(keyspace);
      const nodes = repair.waitMs > 0 ? returned : targets;
      if (moveToBest(draft, keyspace, intent, nodes) === "crowded") crowdedCount++;
    }
    if (draft.budget.hasStep(range.rangeId)) open = open.filter(({ nodeId }) => hasRoom(nodeId));
    if (open.length === 0 || crowdedCount >= COPY_TUNING.crowdedMax) return;
  }
}
