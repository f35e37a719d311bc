/**
 * Range counts against capacities, as a plan changes them. This is the only place that knows what
 * "even" means, so other measures of load replace this file and not the planner.
 *
 * A node's n-th range costs (2n - 1) / capacity, which is the step of n² / capacity. A move is made
 * only if the range costs less at its new node, so each one lowers the sum of those squares and
 * balancing must come to rest. With equal capacities it rests when counts differ by at most one.
 * Equal costs within a keyspace are decided by the counts over all keyspaces.
 */

import { type Cost, isLess, Ranking } from "./ranking.ts";
import type { ClusterView, KeyspaceView, NodeView } from "./types.ts";

interface Ranked {
  readonly keyspace: KeyspaceView;
  readonly ranking: Ranking;
}

export class Shares {
  readonly #counts = new Map<string, Map<string, number>>();
  readonly #totals = new Map<string, number>();
  /** Of nodes that state none: the mean of the others. */
  readonly #defaultCapacity: number;
  /** For the lists that were asked about last. */
  #lightest: Ranked | undefined;
  #heaviest: Ranked | undefined;

  constructor({ keyspaces, nodes }: ClusterView) {
    for (const keyspace of keyspaces) {
      this.#counts.set(keyspace.name, new Map());
      for (const [nodeId, count] of keyspace.counts) this.add(keyspace, nodeId, count);
    }
    const stated = [...nodes.values()].filter(({ capacity }) => capacity > 0);
    const sum = stated.reduce((total, { capacity }) => total + capacity, 0);
    this.#defaultCapacity = stated.length === 0 ? 1 : sum / stated.length;
  }

  count(keyspace: KeyspaceView, nodeId: string): number {
    return this.#counts.get(keyspace.name)?.get(nodeId) ?? 0;
  }

  add(keyspace: KeyspaceView, nodeId: string, count: number): void {
    this.#counts.get(keyspace.name)?.set(nodeId, this.count(keyspace, nodeId) + count);
    this.#totals.set(nodeId, (this.#totals.get(nodeId) ?? 0) + count);
    this.#lightest?.ranking.update(nodeId);
    this.#heaviest?.ranking.update(nodeId);
  }

  move(keyspace: KeyspaceView, fromNodeId: string | undefined, toNodeId: string): void {
    if (fromNodeId !== undefined) this.add(keyspace, fromNodeId, -1);
    this.add(keyspace, toNodeId, 1);
  }

  /** Where one more range costs least. Cheap if it is asked again about the same list. */
  lightest(keyspace: KeyspaceView, nodes: readonly NodeView[]): NodeView | undefined {
    this.#lightest = ranked(this.#lightest, keyspace, nodes, (node) =>
      this.#cost(keyspace, node, 1),
    );
    return this.#lightest.ranking.best;
  }

  /** Whose last range costs most. */
  heaviest(keyspace: KeyspaceView, nodes: readonly NodeView[]): NodeView | undefined {
    this.#heaviest = ranked(this.#heaviest, keyspace, nodes, (node) => {
      if (this.count(keyspace, node.nodeId) <= 0) return undefined;
      const [own, total] = this.#cost(keyspace, node, -1);
      return [-own, -total];
    });
    return this.#heaviest.ranking.best;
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

function ranked(
  last: Ranked | undefined,
  keyspace: KeyspaceView,
  nodes: readonly NodeView[],
  costOf: (node: NodeView) => Cost | undefined,
): Ranked {
  const isSame = last?.keyspace === keyspace && last.ranking.nodes === nodes;
  return isSame ? last : { keyspace, ranking: new Ranking(nodes, costOf) };
}
