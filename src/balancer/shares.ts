/**
 * Range counts against capacities, as a plan changes them. This is the only place that knows what
 * "even" means, so other measures of load replace this file and not the planner.
 *
 * A node's n-th range costs (2n - 1) / capacity, which is the step of n² / capacity. A move is made
 * only if the range costs less at its new node, so each one lowers the sum of those squares and
 * balancing must come to rest. With equal capacities it rests when counts differ by at most one.
 * Equal costs within a keyspace are decided by the counts over all keyspaces.
 */

import type { ClusterView, KeyspaceView, NodeView } from "./types.ts";

/** Within the keyspace, then over all keyspaces. */
type Cost = readonly [number, number];

export class Shares {
  readonly #counts = new Map<KeyspaceView, Map<string, number>>();
  readonly #totals = new Map<string, number>();
  /** Of nodes that state none: the mean of the others. */
  readonly #defaultCapacity: number;

  constructor(
    { keyspaces, nodes }: ClusterView,
    countsOf: (keyspace: KeyspaceView) => KeyspaceView["counts"] = ({ counts }) => counts,
  ) {
    for (const keyspace of keyspaces) {
      this.#counts.set(keyspace, new Map());
      for (const [nodeId, count] of countsOf(keyspace)) this.add(keyspace, nodeId, count);
    }
    const stated = [...nodes.values()].filter(({ capacity }) => capacity > 0);
    const sum = stated.reduce((total, { capacity }) => total + capacity, 0);
    this.#defaultCapacity = stated.length === 0 ? 1 : sum / stated.length;
  }

  count(keyspace: KeyspaceView, nodeId: string): number {
    return this.#counts.get(keyspace)?.get(nodeId) ?? 0;
  }

  add(keyspace: KeyspaceView, nodeId: string, count: number): void {
    this.#counts.get(keyspace)?.set(nodeId, this.count(keyspace, nodeId) + count);
    this.#totals.set(nodeId, (this.#totals.get(nodeId) ?? 0) + count);
  }

  /** Where one more range costs least. */
  lightest(keyspace: KeyspaceView, nodes: readonly NodeView[]): NodeView | undefined {
    return least(nodes, (node) => this.#cost(keyspace, node, 1));
  }

  /** Whose last range costs most. */
  heaviest(keyspace: KeyspaceView, nodes: readonly NodeView[]): NodeView | undefined {
    const owners = nodes.filter(({ nodeId }) => this.count(keyspace, nodeId) > 0);
    return least(owners, (node) => {
      const [own, total] = this.#cost(keyspace, node, -1);
      return [-own, -total];
    });
  }

  /** What moving one range would make more even; undefined: nothing. */
  gain(keyspace: KeyspaceView, from: NodeView, to: NodeView): "keyspace" | "total" | undefined {
    const [now, then] = [this.#cost(keyspace, from, -1), this.#cost(keyspace, to, 1)];
    if (then[0] < now[0]) return "keyspace";
    return isLess(then, now) ? "total" : undefined;
  }

  /** Of the node's next range (1), or of its last (-1). */
  #cost(keyspace: KeyspaceView, { capacity, nodeId }: NodeView, step: 1 | -1): Cost {
    const weight = capacity > 0 ? capacity : this.#defaultCapacity;
    const total = this.#totals.get(nodeId) ?? 0;
    return [(2 * this.count(keyspace, nodeId) + step) / weight, (2 * total + step) / weight];
  }
}

function isLess(a: Cost, b: Cost): boolean {
  return a[0] < b[0] || (a[0] === b[0] && a[1] < b[1]);
}

/** The first among equals. */
function least(nodes: readonly NodeView[], costOf: (node: NodeView) => Cost): NodeView | undefined {
  let best: { readonly node: NodeView; readonly cost: Cost } | undefined;
  for (const node of nodes) {
    const cost = costOf(node);
    if (best === undefined || isLess(cost, best.cost)) best = { node, cost };
  }
  return best?.node;
}
