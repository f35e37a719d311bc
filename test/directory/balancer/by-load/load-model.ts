// A keyspace under load in simulated time, one second per step. Its keys fall into cells, and a
// range is a run of cells. As on a server, loads are averages over a window that a split restarts.
import { planByLoad } from "../../../../src/directory/balancer/choose/by-load/search.ts";
import type {
  LoadedNode,
  LoadedRange,
  LoadPicture,
  LoadPlan,
  Measured,
} from "../../../../src/directory/balancer/view/load/picture.ts";
import type { Step } from "../../../../src/directory/balancer/step.ts";
import { there } from "../../../kit/there.ts";

export const WINDOW_S = 60;
const MOVE_S = 3;
const QUANTILES = 32;

/** Requests per second in each cell. */
export type Demand = (second: number) => readonly number[];
export type Policy = (picture: Listed) => readonly Step[];

export interface ListedRange extends LoadedRange {
  readonly load: (Measured & { readonly floor: readonly number[] }) | undefined;
}

/** A keyspace in which every range is tracked. */
export interface Listed extends Pick<
  LoadPicture,
  "noise" | "movesUnderWay" | "bytesUnderWay" | "splitBytes" | "progress"
> {
  readonly nodes: readonly Omit<LoadedNode, "load" | "rangeCount">[];
  readonly ranges: readonly ListedRange[];
}

export function pictureOf({ nodes, ranges, ...more }: Listed): LoadPicture {
  const rangesOf = (nodeId: string) => ranges.filter((range) => range.nodeId === nodeId);
  return {
    ...more,
    nodes: nodes.map((node) => {
      const own = rangesOf(node.nodeId);
      const total = (part: "mean" | "floor") =>
        more.noise.map((_, at) => sum(own.map(({ load }) => load?.[part][at] ?? 0)));
      const load = own.every((one) => one.load)
        ? { mean: total("mean"), floor: total("floor") }
        : undefined;
      return { ...node, load, rangeCount: own.length };
    }),
    rangeCount: ranges.length,
    hottestOf: (nodeId, sizeOf) =>
      rangesOf(nodeId).sort((a, b) => sizeOf(there(b.load).mean) - sizeOf(there(a.load).mean)),
    stretch: () => ranges,
    hasSizes: ranges.some(({ bytes }) => bytes > 0),
    effort: { spent: 0 },
  };
}

interface Range {
  readonly rangeId: string;
  readonly start: number;
  end: number;
  nodeId: string;
  ownedSince: number;
  moving?: { readonly to: string; readonly until: number } | undefined;
  rates: number[];
}

export class LoadModel {
  nodeIds: string[];
  ranges: Range[];
  second = 0;
  readonly moves: { second: number; rangeId: string; from: string; to: string }[] = [];
  splitCount = 0;
  plan: LoadPlan | undefined;
  /** The cells above this one are being appended to. */
  edge = Infinity;
  readonly #demand: Demand;
  readonly #policy: Policy;
  #cells: readonly number[];

  /** `owners` has one entry for each of the equal ranges that the keyspace starts with. */
  constructor(nodeIds: string[], owners: readonly string[], demand: Demand, policy?: Policy) {
    this.nodeIds = nodeIds;
    this.#demand = demand;
    this.#policy = policy ?? ((picture) => (this.plan = planByLoad(pictureOf(picture))).steps);
    this.#cells = demand(0);
    const bound = (at: number): number => Math.round((at * this.#cells.length) / owners.length);
    this.ranges = owners.map((nodeId, at) => {
      const span = { start: bound(at), end: bound(at + 1) };
      return { rangeId: `r${at}`, ...span, nodeId, ownedSince: -3_600, rates: [] };
    });
  }

  run(seconds: number): void {
    for (let left = seconds; left > 0; left--) {
      this.#cells = this.#demand(this.second++);
      for (const range of this.ranges) {
        range.rates = [...range.rates.slice(1 - WINDOW_S), sum(this.#cellsOf(range))];
        if (range.moving === undefined || range.moving.until > this.second) continue;
        const { to } = range.moving;
        Object.assign(range, { nodeId: to, ownedSince: this.second, moving: undefined });
      }
      for (const step of this.#policy(this.#picture())) this.#carryOut(step);
    }
  }

  /** Failover gives each range of these nodes to the survivor that has the fewest. */
  lose(...lost: string[]): void {
    this.nodeIds = this.nodeIds.filter((nodeId) => !lost.includes(nodeId));
    const count = (id: string): number => this.ranges.filter((one) => one.nodeId === id).length;
    for (const range of this.ranges) {
      if (lost.includes(range.moving?.to ?? "")) range.moving = undefined;
      if (!lost.includes(range.nodeId)) continue;
      range.nodeId = there(this.nodeIds.toSorted((a, b) => count(a) - count(b))[0]);
      range.ownedSince = this.second;
    }
  }

  /** The busiest node's present load over the mean. */
  imbalance(): number {
    const loads = this.nodeIds.map((id) =>
      sum(this.ranges.filter((one) => one.nodeId === id).map((one) => one.rates.at(-1) ?? 0)),
    );
    return (Math.max(...loads) * loads.length) / sum(loads);
  }

  #cellsOf({ end, start }: Range): readonly number[] {
    return this.#cells.slice(start, end);
  }

  #picture(): Listed {
    const ranges = this.ranges.map((range): ListedRange => {
      const residentMs = 1_000 * (this.second - range.ownedSince);
      return {
        rangeId: range.rangeId,
        nodeId: range.moving?.to ?? range.nodeId,
        load: range.rates.length < WINDOW_S ? undefined : this.#measure(range),
        bytes: 0,
        copyBytes: 0,
        residentMs,
        ageMs: Math.min(residentMs, 1_000 * this.second),
        isBusy: range.moving !== undefined,
        followsPrevious: true,
        mayGoTo: () => true,
      };
    });
    return {
      nodes: this.nodeIds.map((nodeId) => ({ nodeId, capacity: 0, isSteady: true })),
      ranges,
      noise: [10],
      progress: this.plan?.progress,
      movesUnderWay: this.ranges.filter(({ moving }) => moving !== undefined).length,
      bytesUnderWay: 0,
      splitBytes: 0,
    };
  }

  #measure(range: Range): ListedRange["load"] {
    const cells = this.#cellsOf(range);
    const total = sum(cells);
    const splitKeys: Uint8Array[] = [];
    let [below, passed] = [0, 0];
    for (const [at, rate] of cells.entries()) {
      const quantile = Math.floor((below * QUANTILES) / total);
      const cell = range.start + at;
      if (quantile > passed && quantile < QUANTILES) splitKeys.push(Uint8Array.of(cell >> 8, cell));
      [below, passed] = [below + rate, quantile];
    }
    const tens = [0, 10, 20, 30, 40, 50].map((at) => sum(range.rates.slice(at, at + 10)) / 10);
    return {
      mean: [sum(range.rates) / WINDOW_S],
      floor: [Math.min(...tens)],
      splitKeys,
      hottestKeyShare: range.end > this.edge ? 0 : Math.max(...cells) / (total || 1),
      isAppendOnly: range.end > this.edge,
    };
  }

  #carryOut(step: Step): void {
    const range = there(this.ranges.find(({ rangeId }) => rangeId === step.rangeId));
    if ("toNodeId" in step) {
      const { nodeId: from, rangeId } = range;
      range.moving = { to: step.toNodeId, until: this.second + MOVE_S };
      this.moves.push({ second: this.second, rangeId, from, to: step.toNodeId });
      return;
    }
    const at = this.ranges.indexOf(range);
    range.rates = range.rates.slice(-1);
    if (step.kind === "merge") {
      range.end = there(this.ranges.splice(at + 1, 1)[0]).end;
      return;
    }
    for (const [high = 0, low = 0] of step.keys.toReversed()) {
      const start = 256 * high + low;
      const right = { ...range, rangeId: `s${this.splitCount++}`, start };
      right.rates = [sum(this.#cellsOf(right))];
      this.ranges.splice(at + 1, 0, right);
      range.end = start;
    }
    range.rates = [sum(this.#cellsOf(range))];
  }
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}

export function nodesOf(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `n${at}`);
}

/** Owners for so many ranges on each node, dealt in turn. */
export function dealt(nodeIds: readonly string[], each: number): string[] {
  return Array.from({ length: each }, () => nodeIds).flat();
}

export function cells(rateOf: (cell: number) => number, count = 2_000): number[] {
  return Array.from({ length: count }, (_, cell) => rateOf(cell));
}
