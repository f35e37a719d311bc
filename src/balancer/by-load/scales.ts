/**
 * Each node's load over its fair share, for every resource, as a plan changes it. A node with a
 * range of unknown load is left out: it could be the busiest node, or the idlest.
 */

import type { LoadedNode, LoadedRange, LoadPicture, Measured, Vector } from "./types.ts";

/** Far above any real rate, and far below what could overflow a sum. */
const RATE_MAX = 1e18;

export interface Weighed extends LoadedNode {
  /** Of the capacity of all measured nodes. */
  readonly share: number;
  readonly ranges: Set<LoadedRange>;
  readonly mean: number[];
  readonly floor: number[];
}

export class Scales {
  readonly nodes: readonly Weighed[];
  readonly #totals: { readonly mean: Vector; readonly floor: Vector };
  /** The resources of which some node uses more than noise. */
  readonly #resources: readonly number[];

  constructor({ nodes, noise, ranges }: LoadPicture) {
    const unknown = new Set(ranges.filter(({ load }) => !isSound(load)).map((one) => one.nodeId));
    const stated = nodes.map(({ capacity }) => capacity).filter((capacity) => capacity > 0);
    const usual = stated.length === 0 ? 1 : sum(stated) / stated.length;
    const known = nodes.filter(({ nodeId }) => !unknown.has(nodeId));
    const capacity = sum(known.map((node) => node.capacity || usual));
    this.nodes = known.map((node) => ({
      ...node,
      share: (node.capacity || usual) / capacity,
      ranges: new Set(),
      mean: noise.map(() => 0),
      floor: noise.map(() => 0),
    }));
    const byId = new Map(this.nodes.map((node) => [node.nodeId, node]));
    for (const range of ranges) {
      const node = byId.get(range.nodeId);
      if (node !== undefined) add(node, range, 1);
    }
    const total = (part: "mean" | "floor"): Vector =>
      noise.map((_, at) => sum(this.nodes.map((node) => node[part][at] ?? 0)));
    this.#totals = { mean: total("mean"), floor: total("floor") };
    this.#resources = noise.flatMap((least, at) =>
      this.nodes.some(({ mean }) => (mean[at] ?? 0) > least) ? [at] : [],
    );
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
    return Math.max(0, ...this.#resources.map((at) => this.#fair(node, load?.mean[at] ?? 0, at)));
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
    add(from, range, -1);
    add(to, range, 1);
  }

  #fair(node: Weighed, load: number, at: number): number {
    return load / (this.#totals.mean[at] ?? 1) / node.share;
  }
}

function add(node: Weighed, range: LoadedRange, sign: 1 | -1): void {
  if (sign === 1) node.ranges.add(range);
  else node.ranges.delete(range);
  for (let at = 0; at < node.mean.length; at++) {
    node.mean[at] = (node.mean[at] ?? 0) + sign * (range.load?.mean[at] ?? 0);
    node.floor[at] = (node.floor[at] ?? 0) + sign * (range.load?.floor[at] ?? 0);
  }
}

function isSound(load: Measured | undefined): boolean {
  return load !== undefined && load.mean.every(isRate) && load.floor.every(isRate);
}

function isRate(rate: number): boolean {
  return rate >= 0 && rate <= RATE_MAX;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
