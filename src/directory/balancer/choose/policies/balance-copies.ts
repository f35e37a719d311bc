/**
 * The policy that moves copies to the nodes that an import intends, and then evens out their number
 * (laws 26 and 35).
 */

import { moveTo, moveToBest, restMs } from "../copy-moves.ts";
import { delayLeftMs } from "../../view/rules/missing-copies.ts";
import { leastShared, spreadGain } from "../../view/rules/machines.ts";
import { mayReceive, receivers } from "../../view/rules/copy-targets.ts";
import { balanceWaitMs, targetWaitMs } from "../../view/rules/move-waits.ts";
import { type CopiedKeyspace, type CopiedRange, COPY_TUNING } from "../../view/copies.ts";
import type { Draft } from "../draft.ts";
import { suitsBalance } from "../../view/rules/ready-nodes.ts";
import {
  allowsBalance,
  isByCount,
  mayTakeForBalance,
  reaches,
  some,
  takesByCount,
} from "../../view/rules/eligibility.ts";
import type { NodeView } from "../../view/cluster.ts";
import { TUNING } from "../../tuning.ts";

export function balanceCopies(draft: Draft): number {
  const keyspaces = draft.isCalm("local") ? draft.copies.keyspaces : [];
  for (const keyspace of keyspaces) replaceStandIns(draft, keyspace);
  draft.budget.startSearch();
  // Replicas are evened out by count in every keyspace. Only the ownership follows the load.
  for (const keyspace of keyspaces.filter(({ view }) => allowsBalance(view))) {
    if (keyspace.copyCount > 1 || isByCount(keyspace.view)) balance(draft, keyspace);
  }
  return restMs(draft);
}

/** Moves replicas that an import did not list to the intended nodes that have started since. */
function replaceStandIns(draft: Draft, keyspace: CopiedKeyspace): void {
  const targets = receivers(draft.copies, keyspace.view).filter(
    (node) =>
      !node.blame &&
      node.upMs >= TUNING.settleMs &&
      targetWaitMs(draft.copies, node, "balanceMove") === 0,
  );
  for (const range of keyspace.withStandIns) {
    if (draft.budget.slots.full("rules") !== undefined || !draft.budget.spend(targets.length))
      return;
    if (range.ageMs < TUNING.residenceMs) continue;
    const { copyIds, intendedIds, ownerId } = range;
    const intended = targets.filter(({ nodeId }) => intendedIds.includes(nodeId));
    for (const fromNodeId of copyIds) {
      if (fromNodeId === ownerId || intendedIds.includes(fromNodeId)) continue;
      const apart = keepingSpread(draft, range, fromNodeId, intended);
      moveToBest(draft, keyspace, { cause: "rules", range, fromNodeId }, apart);
    }
  }
}

/** The targets to which the copy can move without putting more copies on one machine. */
function keepingSpread(
  { copies }: Draft,
  range: CopiedRange,
  fromNodeId: string,
  targets: readonly NodeView[],
): NodeView[] {
  return targets.filter(
    ({ nodeId: toNodeId }) => spreadGain(copies, range, { fromNodeId, toNodeId }) >= 0,
  );
}

/** Moves copies from the heaviest nodes to the lightest that zones and machines allow. */
function balance(draft: Draft, keyspace: CopiedKeyspace): void {
  const { view } = keyspace;
  if (keyspace.copyCount > 1 && expectsCopies(draft, keyspace)) return;
  const sources = new Set(receivers(draft.copies, view));
  const steady = [...sources].filter((node) =>
    keyspace.copyCount > 1 ? node.blame?.state !== "sick" : takesByCount(view, node),
  );
  // Any move made before a new node may receive might have to be undone.
  if (steady.some(({ upMs }) => upMs < TUNING.settleMs)) return;
  const open = steady.filter((to) => targetWaitMs(draft.copies, to) === 0);
  while (draft.budget.spend(2 * steady.length)) {
    const from = draft.copyShares.heaviest(view, [...sources]);
    if (from === undefined) return;
    const targets = open.filter((to) => draft.copyShares.gain(view, from, to) === "keyspace");
    const outcome = targets.length === 0 ? "wait" : shed(draft, keyspace, from, targets);
    if (outcome === "wait") return;
    if (outcome === "stuck") sources.delete(from);
  }
}

/** Until absent nodes are back with their copies, the counts show an imbalance that will pass. */
export function expectsCopies(draft: Draft, keyspace: CopiedKeyspace): boolean {
  if (keyspace.isRepairing || draft.delayed.has(keyspace)) return true;
  const nodes = [...draft.copies.cluster.nodes.values()];
  return nodes.some((node) => node.awayMs !== undefined && delayLeftMs(node, keyspace) > 0);
}

/** Moves one copy of the node. Zones and machines may keep all of them where they are. */
function shed(
  draft: Draft,
  keyspace: CopiedKeyspace,
  from: NodeView,
  targets: readonly NodeView[],
): "moved" | "wait" | "stuck" {
  const { nodeId } = from;
  const ranges = keyspace.copyCount > 1 ? keyspace.replicatedOn(nodeId) : keyspace.ownedBy(nodeId);
  let outcome: "wait" | "stuck" = "stuck";
  let illegalCount = 0;
  for (const range of some(ranges)) {
    if (!draft.budget.spend(targets.length) || illegalCount === COPY_TUNING.illegalMax) break;
    const owner = draft.copies.cluster.nodes.get(range.ownerId ?? "");
    const legal = keepingSpread(draft, range, nodeId, targets)
      .filter((to) => mayReceive(draft.copies, range, to, nodeId))
      .filter((to) =>
        owner === from
          ? mayTakeForBalance(from, to) && suitsBalance(range, to)
          : reaches(owner, to),
      );
    const apart = leastShared(draft.copies, range, legal, nodeId);
    const to = draft.copyShares.lightest(keyspace.view, apart);
    if (to === undefined) illegalCount++;
    if (to === undefined || balanceWaitMs(range) > 0) continue;
    if (draft.budget.slots.full("balance", to.nodeId) !== undefined) return "wait";
    if (owner === from && !draft.budget.intake.hasRoom(keyspace.view, to)) return "wait";
    const intent = { cause: "balance", range, fromNodeId: nodeId } as const;
    const mayLeave = range.ageMs >= TUNING.residenceMs;
    if (mayLeave && moveTo(draft, keyspace, intent, to) === "moved") return "moved";
    outcome = "wait";
  }
  return outcome;
}
