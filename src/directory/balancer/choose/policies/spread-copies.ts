/**
 * The policy that moves a copy away from a machine that has another copy of its range
 * (decision 0158).
 *
 * A node's machine gets a new name at each boot, and a node that is away still has the old one. So
 * nothing moves while a node is expected back, and only nodes that have been up for a while count.
 */

import { TUNING } from "../../tuning.ts";
import type { NodeView } from "../../view/cluster.ts";
import type { CopiedKeyspace, CopiedRange } from "../../view/copies.ts";
import { receivers } from "../../view/rules/copy-targets.ts";
import { mateCount, spreadGain } from "../../view/rules/machines.ts";
import { isUsable } from "../../view/rules/missing-copies.ts";
import { targetWaitMs } from "../../view/rules/move-waits.ts";
import { moveToBest, restMs } from "../copy-moves.ts";
import type { Draft } from "../draft.ts";
import { expectsCopies } from "./balance-copies.ts";

export function spreadCopies(draft: Draft): number {
  for (const keyspace of draft.isCalm("local") ? draft.copies.keyspaces : []) {
    if (keyspace.copyCount > 1 && keyspace.sharing?.isOver() === false) spread(draft, keyspace);
  }
  return restMs(draft);
}

function spread(draft: Draft, keyspace: CopiedKeyspace): void {
  const { budget, copies } = draft;
  if (expectsCopies(draft, keyspace)) return;
  const isSteady = (node: NodeView | undefined): boolean =>
    node !== undefined &&
    isUsable(node, keyspace.view) &&
    node.isLeaving !== true &&
    node.upMs >= TUNING.settleMs;
  const targets = receivers(copies, keyspace.view).filter(
    (node) =>
      isSteady(node) &&
      node.blame?.state !== "sick" &&
      copies.machines?.get(node.nodeId) !== undefined &&
      targetWaitMs(copies, node) === 0,
  );
  for (const range of keyspace.sharing?.ranges() ?? []) {
    if (budget.slots.full("rules") !== undefined || !budget.spend(targets.length)) return;
    // A missing copy is repaired first, and a surplus one is dropped from the fullest machine.
    if (range.copyIds.length !== keyspace.copyCount || range.ageMs < TUNING.residenceMs) continue;
    if (!range.copyIds.every((nodeId) => isSteady(copies.cluster.nodes.get(nodeId)))) continue;
    for (const fromNodeId of mostSharedFirst(draft, range)) {
      const better = targets.filter(
        ({ nodeId: toNodeId }) => spreadGain(copies, range, { fromNodeId, toNodeId }) > 0,
      );
      const intent = { cause: "rules", range, fromNodeId } as const;
      if (better.length > 0 && moveToBest(draft, keyspace, intent, better) !== "stays") break;
    }
  }
}

/** The owner's copy stays, because one of any two that share a machine is not the owner's. */
function mostSharedFirst({ copies }: Draft, range: CopiedRange): string[] {
  const replicaIds = range.copyIds.filter((nodeId) => nodeId !== range.ownerId);
  return replicaIds.toSorted((a, b) => mateCount(copies, range, b) - mateCount(copies, range, a));
}
