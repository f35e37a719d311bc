/**
 * The load account of one node in one keyspace: the sum over all its ranges for each report of the
 * last minute, and the windows of its hottest ranges (decision 0066).
 */

import { FLOWS } from "../../../../common/base/usage.ts";
import { LOAD_WINDOW_MS, plus, type Sums, type Vector, ZERO } from "./loads.ts";
import type { RangeWindow } from "./range-window.ts";

export interface Interval {
  readonly atMs: number;
  readonly elapsedMs: number;
}

/** Flows are per second. */
interface Slice extends Interval {
  total: Vector;
  readonly unlisted: Vector;
}

/** A range is heavy above this share of its node's load. */
const HEAVY_SHARE = 0.01;

export class Account {
  readonly windows: Set<RangeWindow> = new Set();
  /** The estimated load of a range that the reports have only just left out. */
  unlisted: Vector = ZERO;
  /** As of the last report: the ranges that it left out, and their load together. */
  rest: { readonly count: number; readonly load: Vector } = { count: 0, load: ZERO };
  /** Until this time, the parts of a heavy range that was split or merged are being measured. */
  unsettledUntilMs: number = -Infinity;
  readonly #partIds = new Set<string>();
  #slices: Slice[];
  /** The load of the ranges that have arrived since the last report, less those that have left. */
  #shifted = ZERO;
  /** The load that has arrived since the last report, and its sum times the seconds of arrival. */
  #arrived = { load: ZERO, moment: ZERO };
  #sums: Sums = { mean: ZERO, floor: ZERO };
  #ranked: readonly RangeWindow[] | undefined;

  /** The node has reported no load for the keyspace in the `earlier` intervals. */
  constructor(earlier: readonly Interval[]) {
    this.#slices = earlier.map(({ atMs, elapsedMs }) => {
      return { atMs, elapsedMs, total: ZERO, unlisted: ZERO };
    });
  }

  get sums(): Sums {
    return shiftedBy(this.#sums, this.#shifted);
  }

  /** The vectors hold the amounts of one report. The windows must have its slices already. */
  add({ atMs, elapsedMs }: Interval, total: Vector, unlisted: Vector): void {
    const perSecond = (amounts: Vector): Vector =>
      amounts.map((amount, at) => (at < FLOWS.length ? (1_000 * amount) / elapsedMs : 0));
    const slices = this.#slices.filter((slice) => atMs - slice.atMs < LOAD_WINDOW_MS);
    for (const slice of slices) slice.total = plus(slice.total, this.#shifted);
    // The new ranges were with their former owners from the start of the interval. After a restart
    // that start is later than the last report.
    const { load, moment } = this.#arrived;
    const carried = plus(moment, load, (elapsedMs - atMs) / 1_000).map((one) => Math.max(0, one));
    const whole = perSecond(plus(total, carried));
    slices.push({ atMs, elapsedMs, total: whole, unlisted: perSecond(unlisted) });
    [this.#slices, this.#shifted, this.#ranked] = [slices, ZERO, undefined];
    this.#arrived = { load: ZERO, moment: ZERO };
    this.unlisted = average(slices, "unlisted");
    const coveredMs = durationOf(slices);
    let tracked = ZERO;
    for (const window of this.windows) {
      window.estimate(atMs, coveredMs, this.unlisted);
      tracked = plus(tracked, window.mean);
    }
    // The store may not yet have stated the size of a range that has just arrived.
    const mean = average(slices, "total").map((rate, at) =>
      at < FLOWS.length ? rate : Math.max(total[at] ?? 0, tracked[at] ?? 0),
    );
    const pairs = slices.slice(1).map((_, at) => average(slices.slice(at, at + 2), "total"));
    const floor = mean.map((rate, at) =>
      at < FLOWS.length
        ? Math.min(
            this.#steadyPart(at, rate, atMs, coveredMs),
            ...pairs.map((pair) => pair[at] ?? 0),
          )
        : rate,
    );
    this.#sums = { mean, floor };
  }

  /** Rewrites both accounts as if the range had always been with its new owner. */
  transfer(window: RangeWindow, to: Account, nowMs: number): void {
    this.windows.delete(window);
    this.shift(window.mean, -1, nowMs);
    to.windows.add(window);
    to.shift(window.mean, 1, nowMs);
  }

  /** The node has gained so many ranges of this load. If the number is negative, it lost them. */
  shift(load: Vector, count: number, nowMs: number): void {
    this.#shifted = plus(this.#shifted, load, count);
    if (count <= 0) return;
    const { load: earlier, moment } = this.#arrived;
    this.#arrived = {
      load: plus(earlier, load, count),
      moment: plus(moment, load, (count * nowMs) / 1_000),
    };
  }

  /** `rangeIds` are the ranges before and after a split or merge, and `load` is what they had. */
  noteReshape(rangeIds: readonly string[], load: Vector, nowMs: number): void {
    if (nowMs >= this.unsettledUntilMs) this.#partIds.clear();
    const { mean } = this.sums;
    const isHeavy = load.some((rate, at) => rate > HEAVY_SHARE * (mean[at] ?? 0));
    if (!isHeavy && !rangeIds.some((rangeId) => this.#partIds.has(rangeId))) return;
    if (this.#partIds.size * HEAVY_SHARE < 1) for (const id of rangeIds) this.#partIds.add(id);
    this.unsettledUntilMs = nowMs + LOAD_WINDOW_MS;
  }

  /** Whether the range is heavy, and much heavier than those that could take its place. */
  standsOut({ mean }: RangeWindow): boolean {
    const total = this.#sums.mean;
    return mean.some(
      (rate, at) => rate > Math.max(HEAVY_SHARE * (total[at] ?? 0), 2 * (this.unlisted[at] ?? 0)),
    );
  }

  /** Yields the largest first. They are sorted only once for each report. */
  *ranked(sizeOf: (load: Vector) => number): Generator<RangeWindow> {
    this.#ranked ??= [...this.windows]
      .map((window) => ({ window, size: sizeOf(window.mean) }))
      .sort((a, b) => b.size - a.size)
      .map(({ window }) => window);
    for (const window of this.#ranked) if (this.windows.has(window)) yield window;
  }

  /** The total hides that one heavy range has cooled as another became hot. Neither has lasted. */
  #steadyPart(flow: number, total: number, nowMs: number, coveredMs: number): number {
    if (total === 0) return 0;
    let steady = total;
    for (const window of this.windows) {
      const mean = window.mean[flow] ?? 0;
      if (Math.max(mean, window.newestRate(flow)) <= HEAVY_SHARE * total) continue;
      const floor = window.floor(flow, nowMs, coveredMs, this.unlisted);
      if (floor < mean / 2) steady -= mean - floor;
    }
    return Math.max(0, steady);
  }
}

/** An estimate can exceed what was measured, so the result is kept from becoming negative. */
export function shiftedBy(sums: Sums, change: Vector): Sums {
  const shift = (rates: Vector): Vector =>
    rates.map((rate, at) => Math.max(0, rate + (change[at] ?? 0)));
  return change === ZERO ? sums : { mean: shift(sums.mean), floor: shift(sums.floor) };
}

export function durationOf(intervals: readonly Interval[]): number {
  return intervals.reduce((sum, { elapsedMs }) => sum + elapsedMs, 0);
}

function average(slices: readonly Slice[], part: "total" | "unlisted"): Vector {
  const durationMs = durationOf(slices);
  const sum = slices.reduce((all, slice) => plus(all, slice[part], slice.elapsedMs), ZERO);
  return sum.map((amount) => Math.max(0, amount / durationMs));
}
