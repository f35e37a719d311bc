/**
 * The policies that return displaced ranges to their homes (law 44). Before any other policy
 * runs, a range that is expected to return is counted at both nodes. A drain then fills neither a
 * node that is about to get its own ranges back, nor one that still has those of others. Balancing
 * sees the returns as made, and so does every choice by load.
 */

import { isIdle } from "../copy-moves.ts";
import { heirsOf } from "../../view/rules/copy-targets.ts";
import type { Draft, Return } from "../draft.ts";
import { isAtRest, suitsBalance, takesShare } from "../../view/rules/ready-nodes.ts";
import {
  allowsBalance,
  eligibleNodes,
  mayTakeForBalance,
  some,
} from "../../view/rules/eligibility.ts";
import type { KeyspaceView, NodeView } from "../../view/cluster.ts";
import { TUNING } from "../../tuning.ts";

export function expectReturns(draft: Draft): void {
  for (const keyspace of draft.inTurn(({ homeIds = [] }) => homeIds.length > 0)) {
    const isBack = (nodeId: string): boolean => draft.cluster.nodes.get(nodeId)?.health === "up";
    if (keyspace.heldBy !== undefined || keyspace.homeIds?.some(isBack) !== true) continue;
    const takers = eligibleNodes(draft.cluster, keyspace).filter((to) => takesShare(keyspace, to));
    const returns = candidates(draft, keyspace, takers);
    const shareOf = draft.owners.sharesOf(keyspace, takers);
    // All leave before any arrives, so that two nodes can exchange their ranges.
    for (const { fromNodeId } of returns) draft.owners.add(keyspace, fromNodeId, -1);
    for (const one of returns) {
      const count = draft.owners.count(keyspace, one.to.nodeId);
      const fits = keyspace.isByLoad === true || count < shareOf(one.to);
      draft.owners.add(keyspace, fits ? one.to.nodeId : one.fromNodeId, 1);
      if (fits) draft.returns.set(one.range.rangeId, one);
    }
    for (const { fromNodeId, range, to } of returns) {
      if (!draft.returns.has(range.rangeId)) continue;
      draft.owners.add(keyspace, fromNodeId, 1);
      draft.levels?.move(range, fromNodeId, to.nodeId);
    }
  }
}

/** A return is optional, like any hand-over for balance, but waits for no residence time. */
export function goHome(draft: Draft): void {
  const isCalm = { local: draft.isCalm("local"), other: draft.isCalm("other") };
  for (const { keyspace, range, to } of draft.returns.values()) {
    if (!isCalm[keyspace.hasLocalData ? "local" : "other"] || !allowsBalance(keyspace)) continue;
    if (to.upMs < TUNING.settleMs || !isAtRest(range)) continue;
    if (!draft.budget.mayBalance(draft.cluster.nodes.size)) break;
    if (draft.cluster.nodes.get(range.ownerId ?? "")?.health === "up")
      draft.grant(keyspace, "balance", range, to);
  }
  for (const one of draft.returns.values()) draft.owners.add(one.keyspace, one.fromNodeId, -1);
}

function candidates(draft: Draft, keyspace: KeyspaceView, takers: readonly NodeView[]): Return[] {
  const homeIds = new Set(keyspace.homeIds);
  const homes = new Map(takers.flatMap((to) => (homeIds.has(to.nodeId) ? [[to.nodeId, to]] : [])));
  const returns: Return[] = [];
  for (const [nodeId, to] of homes) {
    for (const range of some(keyspace.displacedFrom?.(nodeId) ?? [])) {
      if (!draft.budget.spend(0)) return returns;
      const fromNodeId = range.successorId ?? range.askedForId ?? range.ownerId;
      const isFirst = range.homeIds?.find((id) => homes.has(id)) === nodeId;
      if (fromNodeId === undefined || fromNodeId === nodeId || !isFirst) continue;
      const one = { keyspace, range, fromNodeId, to };
      const hasData = !keyspace.hasLocalData || hasCopyAtHome(draft, one);
      if (hasData && suitsBalance(range, to) && range.untrustedNodeId !== nodeId) returns.push(one);
    }
  }
  return returns;
}

/** Only the ownership goes home. Data that has moved away is not copied back. */
function hasCopyAtHome(draft: Draft, { keyspace, range, to }: Return): boolean {
  const owner = draft.cluster.nodes.get(range.ownerId ?? "");
  const copied = draft.copies.withCopies?.(range);
  if (owner === undefined || copied === undefined || !mayTakeForBalance(owner, to)) return false;
  if (isAtRest(range) && !isIdle(draft, copied)) return false;
  return heirsOf(draft.copies, keyspace, copied).some(({ nodeId }) => nodeId === to.nodeId);
}
