/**
 * Each node's load over its fair share, for every resource, as a plan changes it. A node of
 * unknown load is left out: it could be the busiest node, or the idlest.
 */

import { plus, type Sums, type Vector } from "../../observe/load/loads.ts";
import type { LoadedNode, LoadedRange, LoadPicture } from "../../view/load.ts";

/** Far above any real rate, and far below what could overflow a sum. */
const RATE_MAX = 1e18;

export interface Weighed {
  readonly nodeId: string;
  readonly given: LoadedNode;
  /** Of the capacity of all measured nodes. */
  readonly share: number;
  mean: Vector;
  readonly floor: Vector;
  /** The level as the plan has left it so far. */
  level: number;
}

export class Scales {
  readonly nodes: readonly Weighed[];
  readonly #totals: { readonly mean: Vector; readonly floor: Vector };
  /** The resources of which some node uses more than noise. */
  readonly #resources: readonly number[];

  constructor({ nodes, noise }: LoadPicture) {
    const stated = nodes.map(({ capacity }) => capacity).filter((capacity) => capacity > 0);
    const usual = stated.length === 0 ? 1 : sum(stated) / stated.length;
    const known = nodes.filter(({ load }) => isSound(load));
    const capacity = sum(known.map((node) => node.capacity || usual));
    this.nodes = known.map((node) => ({
      nodeId: node.nodeId,
      given: node,
      share: (node.capacity || usual) / capacity,
      mean: node.load?.mean ?? [],
      floor: node.load?.floor ?? [],
      level: 0,
    }));
    const total = (part: "mean" | "floor"): Vector =>
      noise.map((_, at) => this.nodes.reduce((all, node) => all + (node[part][at] ?? 0), 0));
    this.#totals = { mean: total("mean"), floor: total("floor") };
    this.#resources = noise.flatMap((least, at) =>
      this.nodes.some(({ mean }) => (mean[at] ?? 0) > least) ? [at] : [],
    );
    for (const node of this.nodes) node.level = this.level(node);
  }

  get isIdle(): boolean {
    return this.#resources.length === 0;
  }

  /** By the node's scarcest resource. With `range`: after it has arrived (1) or left (-1). */
  level(node: Weighed, range?: LoadedRange, sign = 1): number {
    let level = 0;
    for (const at of this.#resources) {
      const load = (node.mean[at] ?? 0) + sign * (range?.load?.mean[at] ?? 0);
      level = Math.max(level, this.#fair(node, load, at));
    }
    return level;
  }

  /** The level that the node has kept up for the whole window. */
  lastingLevel(node: Weighed): number {
    const levels = this.#resources.map((at) => {
      const floor = (node.floor[at] ?? 0) / (this.#totals.floor[at] || 1) / node.share;
      return Math.min(floor, this.#fair(node, node.mean[at] ?? 0, at));
    });
    return Math.max(0, ...levels);
  }

  /** What the range alone adds to the node's level. */
  size(node: Weighed, { load }: LoadedRange): number {
    return load === undefined ? 0 : this.weigh(node, load.mean);
  }

  weigh(node: Weighed, load: Vector): number {
    let size = 0;
    for (const at of this.#resources) size = Math.max(size, this.#fair(node, load[at] ?? 0, at));
    return size;
  }

  /**
   * By how much the move lowers the sum of the squared levels over all nodes and resources. Every
   * planned move lowers it, so under a steady load balancing must come to rest.
   */
  gain({ load }: LoadedRange, from: Weighed, to: Weighed): number {
    let gain = 0;
    for (const at of this.#resources) {
      const part = (load?.mean[at] ?? 0) / (this.#totals.mean[at] ?? 1);
      const gap = this.#fair(from, from.mean[at] ?? 0, at) - this.#fair(to, to.mean[at] ?? 0, at);
      gain += part * (2 * gap - part / from.share - part / to.share);
    }
    return gain;
  }

  move(range: LoadedRange, from: Weighed, to: Weighed): void {
    from.mean = plus(from.mean, range.load?.mean ?? [], -1);
    to.mean = plus(to.mean, range.load?.mean ?? []);
    [from.level, to.level] = [this.level(from), this.level(to)];
  }

  #fair(node: Weighed, load: number, at: number): number {
    return load / (this.#totals.mean[at] ?? 1) / node.share;
  }
}

function isSound(load: Sums | undefined): boolean {
  return load !== undefined && load.mean.every(isRate) && load.floor.every(isRate);
}

function isRate(rate: number): boolean {
  return rate >= 0 && rate <= RATE_MAX;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
