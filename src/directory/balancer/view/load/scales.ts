/**
 * The scale of every choice of owner by load: each node's load in all keyspaces over its fair
 * share, for every resource, as a plan changes it (decision 0124). A node of unknown load is left
 * out, because it could be the busiest node or the idlest.
 */

import { FLOWS } from "../../../../common/base/usage.ts";
import { plus, type Sums, type Vector } from "../../observe/load/loads.ts";
import { capacitiesOf, fairShares } from "./fair-shares.ts";
import { LOAD_TUNING, type LoadedNode, type LoadedRange, type Weights } from "./picture.ts";

/** Far above any real rate, and far below what could overflow a sum. */
const RATE_MAX = 1e18;

export interface Weighed {
  readonly nodeId: string;
  readonly given: LoadedNode;
  readonly capacity: number;
  /** Over all keyspaces. */
  mean: Vector;
  readonly floor: Vector;
  /** Its fair shares of `mean` and of `floor`, for the resources that count. */
  readonly fair: { readonly mean: number[]; readonly floor: number[] };
  /** The level as the plan has left it so far. */
  level: number;
}

export class Scales {
  readonly nodes: readonly Weighed[];
  /** The keyspace itself has no more than noise on any node. */
  readonly isQuiet: boolean;
  /** The keyspace's own load. */
  readonly own: Vector;
  /** The load of all keyspaces on the measured nodes. */
  readonly #total: Vector;
  readonly #noise: Vector;
  /** The resources of which some node uses more than noise, and the keyspace has a part. */
  readonly #resources: readonly number[];

  constructor({ arriving = [], nodes, noise }: Weights) {
    const capacities = capacitiesOf(nodes);
    this.#noise = noise;
    this.nodes = nodes.flatMap((given, at) => {
      const { load, nodeId, others } = given;
      if (!isSound(load) || (others !== undefined && !isSound(others))) return [];
      const mean = others ? plus(load.mean, others.mean) : load.mean;
      const floor = others ? plus(load.floor, others.floor) : load.floor;
      const [capacity, fair] = [capacities[at] ?? 1, { mean: [], floor: [] }];
      return [{ nodeId, given, capacity, mean, floor, fair, level: 0 }];
    });
    const own = gather(this.nodes.map(ownOf), arriving, noise);
    const mean = gather(
      this.nodes.map((node) => node.mean),
      arriving,
      noise,
    );
    const floor = gather(
      this.nodes.map((node) => node.floor),
      arriving,
      noise,
    );
    [this.own, this.#total, this.isQuiet] = [own.sum, mean.sum, own.used.length === 0];
    this.#resources = this.#influenced(mean.used);
    const totals = { mean: mean.sum, floor: floor.sum };
    for (const at of this.#resources)
      for (const part of ["mean", "floor"] as const)
        this.#share(part, at, totals[part][at] ?? 0, noise[at] ?? 0);
    for (const node of this.nodes) node.level = this.level(node);
  }

  /** A resource that almost only other keyspaces use must not decide where this one's ranges go. */
  #influenced(resources: readonly number[]): number[] {
    const partOf = (at: number): number => (this.own[at] ?? 0) / (this.#total[at] ?? 1);
    const most = Math.max(0, ...resources.filter((at) => at < FLOWS.length).map(partOf));
    const least = Math.max(most * LOAD_TUNING.partMin, LOAD_TUNING.gainMin / this.nodes.length);
    return resources.filter((at) => partOf(at) >= least);
  }

  #share(part: keyof Sums, at: number, total: number, noise: number): void {
    const claims = this.nodes.map((node) => {
      const { capacity, given } = node;
      const limit = (at === 0 && given.requestsMax) || Infinity;
      const closedAt = given.isClosed === true ? node[part][at] : undefined;
      return { capacity, limit, others: given.others?.[part][at] ?? 0, closedAt };
    });
    const shares = fairShares(claims, total, noise);
    for (const [index, node] of this.nodes.entries()) node.fair[part][at] = shares[index] ?? 0;
  }

  /** By the node's scarcest resource. With `load`: after that has arrived (1) or left (-1). */
  level(node: Weighed, load?: Vector, sign = 1): number {
    let level = 0;
    for (const at of this.#resources)
      level = Math.max(level, fair(node, (node.mean[at] ?? 0) + sign * (load?.[at] ?? 0), at));
    return level;
  }

  /** The level that the node has kept up for the whole window. */
  lastingLevel(node: Weighed): number {
    return this.#lasting(node, node);
  }

  /** Whether the node would be overloaded even without this keyspace, and has been for a window. */
  isCrowded(node: Weighed): boolean {
    const { others } = node.given;
    return others !== undefined && this.#lasting(node, others) > LOAD_TUNING.startAbove;
  }

  #lasting(node: Weighed, load: Sums): number {
    const levels = this.#resources.map((at) => {
      const floor = load.floor[at] ?? 0;
      const mean = load.mean[at] ?? 0;
      // Before a peak there may have been only noise, which says nothing about the peak.
      if (floor < Math.min(this.#noise[at] ?? 0, mean / 2)) return 0;
      return Math.min(floor / (node.fair.floor[at] || Infinity), fair(node, mean, at));
    });
    return Math.max(0, ...levels);
  }

  /** What the range alone adds to the node's level. */
  size(node: Weighed, { load }: LoadedRange): number {
    return load === undefined ? 0 : this.weigh(node, load.mean);
  }

  weigh(node: Weighed, load: Vector): number {
    let size = 0;
    for (const at of this.#resources) size = Math.max(size, fair(node, load[at] ?? 0, at));
    return size;
  }

  /** The load's largest part of any resource on all the nodes, from 0 to 1. */
  part(load: Vector): number {
    let part = 0;
    for (const at of this.#resources)
      part = Math.max(part, (load[at] ?? 0) / (this.#total[at] ?? 1));
    return part;
  }

  /**
   * By how much the move lowers the sum of the squared levels over all nodes and resources. Every
   * planned move lowers it, so under a steady load balancing must come to rest.
   */
  gain({ load }: LoadedRange, from: Weighed, to: Weighed): number {
    let gain = 0;
    for (const at of this.#resources) {
      const moved = load?.mean[at] ?? 0;
      const gap = fair(from, from.mean[at] ?? 0, at) - fair(to, to.mean[at] ?? 0, at);
      const part = moved / (this.#total[at] ?? 1);
      gain += part * (2 * gap - fair(from, moved, at) - fair(to, moved, at));
    }
    return gain;
  }

  /** The load arrives at the node (1), or leaves it (-1). */
  add(node: Weighed, load: Vector, sign: 1 | -1): void {
    node.mean = plus(node.mean, load, sign);
    node.level = this.level(node);
  }
}

/** The sum of the loads, and the resources of which one of them has more than noise. */
function gather(
  loads: readonly Vector[],
  first: Vector,
  noise: Vector,
): { readonly sum: Vector; readonly used: number[] } {
  const used: number[] = [];
  const sum = noise.map((least, at) => {
    let [all, most] = [first[at] ?? 0, first[at] ?? 0];
    for (const load of loads) {
      all += load[at] ?? 0;
      most = Math.max(most, load[at] ?? 0);
    }
    if (most > least) used.push(at);
    return all;
  });
  return { sum, used };
}

function fair(node: Weighed, load: number, at: number): number {
  return load / (node.fair.mean[at] ?? 1);
}

function ownOf({ given }: Weighed): Vector {
  return given.load?.mean ?? [];
}

function isSound(load: Sums | undefined): load is Sums {
  return load !== undefined && load.mean.every(isRate) && load.floor.every(isRate);
}

function isRate(rate: number): boolean {
  return rate >= 0 && rate <= RATE_MAX;
}
