/**
 * Whether a keyspace is settled: no policy could propose a step for it, at any time, whatever the
 * nodes' fitness. Nothing here reads a clock, an age or a report, so a keyspace that waits for a
 * delay to end is never settled (decision 0089). A new policy must add its condition here.
 */

import { isUsable } from "../rules/missing-copies.ts";
import type { CopiedKeyspace, CopiesView } from "../copies.ts";
import { allowsBalance, eligibleNodes, ruleAgainst, serves } from "../rules/eligibility.ts";
import { copySharesOf, Shares } from "../shares.ts";
import type { ClusterView, KeyspaceView, NodeView } from "../cluster.ts";

export class Settlement {
  readonly #cluster: ClusterView;
  readonly #copies: CopiesView | undefined;
  readonly #up: readonly NodeView[];
  #owners: Shares | undefined;
  #copyShares: Shares | undefined;

  constructor(cluster: ClusterView, copies: CopiesView | undefined) {
    this.#cluster = cluster;
    this.#copies = copies;
    this.#up = [...cluster.nodes.values()].filter(({ health }) => health === "up");
  }

  /** The caller rules out hand-overs, moves, stalls, failing ranges and suspects. */
  isSettled(view: KeyspaceView, copied: CopiedKeyspace | undefined): boolean {
    const isOwned = sumOf(view.counts) > 0;
    const isByLoad = view.isByLoad === true && view.heldBy === undefined;
    if (isByLoad && isOwned && view.policy.placement === "auto") return false;
    // Every other step needs a live node to go to.
    const isAble = (node: NodeView): boolean =>
      view.hasLocalData ? serves(node, view) : ruleAgainst(node, view) === undefined;
    if (!this.#up.some(isAble)) return true;
    if (view.unownedCount > 0 || this.#mustVacate(view, view.counts)) return false;
    const eligible = eligibleNodes(this.#cluster, view);
    const homeIds = new Set(view.heldBy === undefined ? view.homeIds : []);
    if (homeIds.size > 0 && eligible.some(({ nodeId }) => homeIds.has(nodeId))) return false;
    if (view.hasLocalData) return !copied || this.#hasSettledCopies(copied, eligible);
    return !allowsBalance(view) || this.#gainOfOwners(view, eligible) === undefined;
  }

  #hasSettledCopies(keyspace: CopiedKeyspace, eligible: readonly NodeView[]): boolean {
    const { copyCount, copyCounts, view } = keyspace;
    if (this.#mustVacate(view, copyCounts)) return false;
    if (copyCount > 1 && this.#mayRepair(keyspace)) return false;
    if (copyCount > 1 && keyspace.sharing?.isOver() === false) return false;
    if (!allowsBalance(view) || !this.#copies) return true;
    const receivers = eligible.filter(({ hasMover }) => hasMover === true);
    this.#copyShares ??= copySharesOf(this.#cluster, this.#copies);
    if (this.#copyShares.bestGain(view, receivers) === "keyspace") return false;
    return copyCount === 1 || this.#gainOfOwners(view, receivers) !== "keyspace";
  }

  #mayRepair({ copyCount, copyCounts, empty, view }: CopiedKeyspace): boolean {
    const rangeCount = sumOf(view.counts);
    const lacksSome = (node: NodeView): boolean =>
      serves(node, view) && (copyCounts.get(node.nodeId) ?? 0) < rangeCount;
    if (!this.#up.some(lacksSome)) return false;
    let usableCount = 0;
    for (const [nodeId, count] of copyCounts) {
      if (count > 0 && isUsable(this.#cluster.nodes.get(nodeId), view)) usableCount += count;
    }
    if (usableCount < copyCount * rangeCount) return true;
    const [first] = empty;
    return first !== undefined;
  }

  #mustVacate(view: KeyspaceView, counts: ReadonlyMap<string, number>): boolean {
    for (const [nodeId, count] of counts) {
      const node = count > 0 ? this.#cluster.nodes.get(nodeId) : undefined;
      if (node !== undefined && ruleAgainst(node, view) !== undefined) return true;
    }
    return false;
  }

  #gainOfOwners(view: KeyspaceView, nodes: readonly NodeView[]): ReturnType<Shares["gain"]> {
    return (this.#owners ??= new Shares(this.#cluster)).bestGain(view, nodes);
  }
}

function sumOf(counts: ReadonlyMap<string, number>): number {
  let sum = 0;
  for (const count of counts.values()) sum += count;
  return sum;
}
