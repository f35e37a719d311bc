/**
 * Range counts against capacities, as a plan changes them. This is the only place that knows what
 * "even" means for counts, and load/scales.ts is the same for measured load.
 *
 * A node's n-th range costs (2n - 1) / capacity, which is the step of n² / capacity. A move is made
 * only if the range costs less at its new node, so each one lowers the sum of those squares and
 * balancing must come to rest. With equal capacities it rests when counts differ by at most one.
 * Equal costs within a keyspace are decided by the counts over all keyspaces.
 *
 * The nodes of one process are one member. They have one count over all keyspaces, and those that
 * serve the same keyspace divide the member's capacity among them.
 */

import type { CopiesView } from "./copies.ts";
import { type Cost, isLess, Ranking } from "./ranking.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type NodeView,
  type Quiet,
  rangeCountOf,
} from "./cluster.ts";

interface Ranked {
  readonly keyspace: KeyspaceView;
  readonly ranking: Ranking;
}

interface Total {
  count: number;
  readonly nodeIds: string[];
}

export function meanCapacityOf(nodes: readonly { readonly capacity: number }[]): number {
  const stated = nodes.filter(({ capacity }) => capacity > 0);
  const sum = stated.reduce((total, { capacity }) => total + capacity, 0);
  return stated.length === 0 ? 1 : sum / stated.length;
}

/** The shares of copies, where the usual ones are of owners. Replicas never follow the load. */
export function copySharesOf(cluster: ClusterView, copies: CopiesView): Shares {
  const keyspaces = copies.keyspaces.map(({ copyCount, copyCounts, view }) => {
    return { ...view, counts: copyCounts, quiet: copyCount > 1 ? undefined : view.quiet };
  });
  return new Shares({ ...cluster, keyspaces, restingCounts: copies.restingCounts });
}

export class Shares {
  /** By keyspace: the picture's own counts, until the plan changes them and they are copied. */
  readonly #counts = new Map<string, ReadonlyMap<string, number>>();
  readonly #changed = new Map<string, Map<string, number>>();
  readonly #quiet = new Map<string, Quiet>();
  /** By node id. The nodes of a member share one. */
  readonly #totals = new Map<string, Total>();
  /** By node id: the live nodes of its member that serve the same keyspaces, itself included. */
  readonly #twins = new Map<string, { count: number }>();
  /** Of nodes that state none: the mean of the others. */
  readonly #defaultCapacity: number;
  /** For the lists that were asked about last. */
  #lightest: Ranked | undefined;
  #heaviest: Ranked | undefined;

  constructor({ keyspaces, meanCapacity, nodes, restingCounts }: ClusterView) {
    this.#joinMembers(nodes);
    for (const { counts, name, quiet } of keyspaces) {
      this.#counts.set(name, counts);
      if (quiet !== undefined) this.#quiet.set(name, quiet);
      for (const [nodeId, count] of counts) this.#totalOf(nodeId).count += count;
    }
    for (const [nodeId, count] of restingCounts ?? []) this.#totalOf(nodeId).count += count;
    this.#defaultCapacity = meanCapacity ?? meanCapacityOf([...nodes.values()]);
  }

  #totalOf(nodeId: string): Total {
    let total = this.#totals.get(nodeId);
    if (total === undefined) this.#totals.set(nodeId, (total = { count: 0, nodeIds: [nodeId] }));
    return total;
  }

  #joinMembers(nodes: ClusterView["nodes"]): void {
    const [totals, twins] = [new Map<string, Total>(), new Map<string, { count: number }>()];
    for (const { health, isDraining, keyspaces, member, nodeId } of nodes.values()) {
      if (member === undefined || health === "down" || isDraining) continue;
      const name = `${member} ${keyspaces.join()}`;
      const total = totals.get(member) ?? { count: 0, nodeIds: [] };
      const alike = twins.get(name) ?? { count: 0 };
      total.nodeIds.push(nodeId);
      alike.count++;
      totals.set(member, total);
      twins.set(name, alike);
      this.#totals.set(nodeId, total);
      this.#twins.set(nodeId, alike);
    }
  }

  /** Each node's share, rounded up, if these nodes had all of the keyspace's ranges. */
  sharesOf(keyspace: KeyspaceView, nodes: readonly NodeView[]): (node: NodeView) => number {
    const perWeight = this.#perWeight(keyspace, nodes);
    return (node) => Math.ceil(perWeight * this.#weightOf(keyspace, node) - 1e-9);
  }

  #perWeight(keyspace: KeyspaceView, nodes: readonly NodeView[]): number {
    const all = rangeCountOf(keyspace);
    return all / nodes.reduce((sum, node) => sum + this.#weightOf(keyspace, node), 0);
  }

  count(keyspace: KeyspaceView, nodeId: string): number {
    return this.#counts.get(keyspace.name)?.get(nodeId) ?? 0;
  }

  add(keyspace: KeyspaceView, nodeId: string, count: number): void {
    const { name } = keyspace;
    if (this.#counts.has(name) && !this.#changed.has(name)) {
      const copy = new Map(this.#counts.get(name));
      this.#changed.set(name, copy);
      this.#counts.set(name, copy);
    }
    this.#changed.get(name)?.set(nodeId, this.count(keyspace, nodeId) + count);
    const total = this.#totalOf(nodeId);
    total.count += count;
    if ((this.#lightest ?? this.#heaviest) === undefined) return;
    for (const id of total.nodeIds) {
      this.#lightest?.ranking.update(id);
      this.#heaviest?.ranking.update(id);
    }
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

  /** The nodes that are below their shares, lightest first, with the ranges that each lacks. */
  *lacking(keyspace: KeyspaceView, nodes: readonly NodeView[]): Generator<[NodeView, number]> {
    const perWeight = this.#perWeight(keyspace, nodes);
    const lackOf = (node: NodeView): number =>
      Math.floor(perWeight * this.#weightOf(keyspace, node) + 1e-9) -
      this.count(keyspace, node.nodeId);
    const taken = new Set<NodeView>();
    const ranking = new Ranking(nodes, (node) =>
      taken.has(node) || lackOf(node) <= 0 ? undefined : this.#cost(keyspace, node, 1),
    );
    for (let node = ranking.best; node !== undefined; node = ranking.best) {
      taken.add(node);
      ranking.update(node.nodeId);
      yield [node, lackOf(node)];
    }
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
    return gainOf(this.#cost(keyspace, from, -1), this.#cost(keyspace, to, 1));
  }

  /** The most that any move between two of these nodes would gain. It builds no ranking. */
  bestGain(keyspace: KeyspaceView, nodes: readonly NodeView[]): "keyspace" | "total" | undefined {
    const counts = this.#counts.get(keyspace.name);
    let now: Cost = [-Infinity, 0];
    let then: Cost = [Infinity, 0];
    for (const node of nodes) {
      const count = counts?.get(node.nodeId) ?? 0;
      const next = this.#costAt(keyspace, count, node, 1);
      if (isLess(next, then)) then = next;
      const last = count > 0 ? this.#costAt(keyspace, count, node, -1) : now;
      if (isLess(now, last)) now = last;
    }
    return gainOf(now, then);
  }

  /** Of the node's next range (1), or of its last (-1). */
  #cost(keyspace: KeyspaceView, node: NodeView, step: 1 | -1): Cost {
    return this.#costAt(keyspace, this.count(keyspace, node.nodeId), node, step);
  }

  #costAt(keyspace: KeyspaceView, count: number, node: NodeView, step: 1 | -1): Cost {
    const own = 2 * count + step;
    const total = 2 * (this.#totals.get(node.nodeId)?.count ?? 0) + step;
    return [own / this.#weightOf(keyspace, node), total / this.#capacityOf(node)];
  }

  #weightOf({ name }: KeyspaceView, node: NodeView): number {
    const quiet = this.#quiet.size === 0 ? undefined : this.#quiet.get(name);
    if (quiet !== undefined) return quiet.capacities.get(node.nodeId) ?? quiet.meanCapacity;
    if (node.member === undefined) return this.#capacityOf(node);
    return this.#capacityOf(node) / (this.#twins.get(node.nodeId)?.count ?? 1);
  }

  #capacityOf({ capacity }: NodeView): number {
    return capacity > 0 ? capacity : this.#defaultCapacity;
  }
}

function gainOf(now: Cost, then: Cost): "keyspace" | "total" | undefined {
  if (then[0] < now[0]) return "keyspace";
  return isLess(then, now) ? "total" : undefined;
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
