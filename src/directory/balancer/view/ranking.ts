/**
 * The cheapest of a fixed list of nodes, as their costs change one at a time. It is a tournament
 * tree, so a change takes log n comparisons; among equal costs the first node of the list wins.
 */

import type { NodeView } from "./cluster.ts";

/** Within the keyspace, then over all keyspaces. */
export type Cost = readonly [number, number];

export function isLess(a: Cost, b: Cost): boolean {
  return a[0] < b[0] || (a[0] === b[0] && a[1] < b[1]);
}

interface Entry {
  readonly node: NodeView;
  readonly cost: Cost;
}

export class Ranking {
  readonly nodes: readonly NodeView[];
  readonly #costOf: (node: NodeView) => Cost | undefined;
  /** The winner below each position. Position 1 is the root, and the leaves are the second half. */
  readonly #winners: (Entry | undefined)[];
  readonly #firstLeaf: number;
  /** Made at the first change: most rankings are asked once. */
  #indexOf: Map<string, number> | undefined;

  /** A node whose cost is undefined takes no part. */
  constructor(nodes: readonly NodeView[], costOf: (node: NodeView) => Cost | undefined) {
    this.nodes = nodes;
    this.#costOf = costOf;
    this.#firstLeaf = 2 ** Math.ceil(Math.log2(Math.max(1, nodes.length)));
    this.#winners = Array<Entry | undefined>(2 * this.#firstLeaf).fill(undefined);
    for (let index = 0; index < nodes.length; index++) this.#setLeaf(index);
    for (let at = this.#firstLeaf - 1; at >= 1; at--) this.#play(at);
  }

  get best(): NodeView | undefined {
    return this.#winners[1]?.node;
  }

  /** The node's cost has changed. It need not be in the list. */
  update(nodeId: string): void {
    this.#indexOf ??= new Map(this.nodes.map((node, index) => [node.nodeId, index]));
    const index = this.#indexOf.get(nodeId);
    if (index === undefined) return;
    this.#setLeaf(index);
    for (let at = (this.#firstLeaf + index) >> 1; at >= 1; at >>= 1) this.#play(at);
  }

  #setLeaf(index: number): void {
    const node = this.nodes[index];
    const cost = node && this.#costOf(node);
    this.#winners[this.#firstLeaf + index] = node && cost && { node, cost };
  }

  #play(at: number): void {
    const left = this.#winners[2 * at];
    const right = this.#winners[2 * at + 1];
    const isRight = right !== undefined && (left === undefined || isLess(right.cost, left.cost));
    this.#winners[at] = isRight ? right : left;
  }
}
