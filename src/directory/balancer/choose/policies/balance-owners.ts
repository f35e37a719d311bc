/**
 * The policy that evens out the ownership among each range's in-sync copies, which moves no data.
 */

import { isIdle, restMs } from "../copy-moves.ts";
import { heirsOf, receivers } from "../../view/rules/copy-targets.ts";
import type { CopiedKeyspace, CopiedRange } from "../../view/copies.ts";
import type { Draft } from "../draft.ts";
import { suitsBalance } from "../../view/rules/ready-nodes.ts";
import {
  allowsBalance,
  isByCount,
  mayTakeForBalance,
  some,
  takesByCount,
} from "../../view/rules/eligibility.ts";
import type { NodeView } from "../../view/cluster.ts";
import { TUNING } from "../../tuning.ts";

interface Link {
  readonly range: CopiedRange;
  readonly to: NodeView;
}

export function balanceOwners(draft: Draft): number {
  for (const keyspace of draft.isCalm("local") ? draft.copies.keyspaces : []) {
    const { copyCount, view } = keyspace;
    if (copyCount > 1 && allowsBalance(view) && isByCount(view)) balance(draft, keyspace);
  }
  return restMs(draft);
}

function balance(draft: Draft, keyspace: CopiedKeyspace): void {
  const { view } = keyspace;
  const nodes = receivers(draft.copies, view);
  const sources = new Set(nodes);
  const takers = nodes.filter((node) => takesByCount(view, node));
  while (draft.budget.spend(2 * nodes.length) && draft.budget.mayBalance()) {
    const from = draft.owners.heaviest(view, [...sources]);
    const to = draft.owners.lightest(view, takers);
    if (!from || !to || draft.owners.gain(view, from, to) !== "keyspace") return;
    const chain = chainFrom(draft, keyspace, from);
    const hasRoom = chain.every((link) => draft.budget.intake.hasRoom(view, link.to));
    if (chain.length === 0 || !hasRoom) sources.delete(from);
    else for (const link of chain) draft.grant(view, "balance", link.range, link.to);
  }
}

/**
 * The shortest chain of hand-overs that takes one range from the node and gives one to a lighter
 * node. Two nodes of one zone share no range, so a third must pass one on between them.
 */
function chainFrom(draft: Draft, keyspace: CopiedKeyspace, from: NodeView): readonly Link[] {
  const { view } = keyspace;
  const chains = new Map<NodeView, readonly Link[]>([[from, []]]);
  for (const [node, chain] of chains) {
    for (const range of offersOf(draft, keyspace, node)) {
      if (!draft.budget.spend(0)) return [];
      if (range.ageMs < TUNING.residenceMs || !isIdle(draft, range)) continue;
      if (draft.returns.has(range.rangeId)) continue;
      for (const to of heirsOf(draft.copies, view, range)) {
        if (chains.has(to) || to.upMs < TUNING.settleMs) continue;
        if (!mayTakeForBalance(node, to) || !takesByCount(view, to) || !suitsBalance(range, to))
          continue;
        const longer = [...chain, { range, to }];
        if (draft.owners.gain(view, from, to) === "keyspace") return longer;
        chains.set(to, longer);
      }
    }
  }
  return [];
}

/**
 * Displaced ranges come first, and a node that has just been given one keeps all that it has. Its
 * own ranges have no home to return to, so moving them would undo a restart's return (law 44).
 */
function offersOf(
  draft: Draft,
  keyspace: CopiedKeyspace,
  { nodeId }: NodeView,
): Iterable<CopiedRange> {
  const ranges = some(keyspace.ownedBy(nodeId));
  if ((keyspace.view.homeIds?.length ?? 0) === 0) return ranges;
  const all = [...ranges];
  const guests = all.filter(({ homeIds }) => homeIds !== undefined);
  if (guests.every(({ ageMs }) => ageMs >= TUNING.residenceMs))
    return [...guests, ...all.filter(({ homeIds }) => homeIds === undefined)];
  draft.budget.spend(0, all.length);
  return [];
}
