/**
 * The load window of one tracked range: what the reports of the last minute have said about it.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import type { Span } from "../../../../common/base/span.ts";
import { FLOWS, REPORT_EVERY_MS, type Usage } from "../../../../common/base/usage.ts";
import { analyzeKeys, type KeySample } from "./key-samples.ts";
import { type KeyFacts, LOAD_WINDOW_MS, usageOf, type Vector, vectorOf, ZERO } from "./loads.ts";

interface Slice {
  readonly atMs: number;
  readonly elapsedMs: number;
  readonly usage: Usage;
  readonly keys: readonly Bytes[];
  readonly names?: readonly Bytes[] | undefined;
}

/** A row has the time of a report, its interval, and then its amounts. */
const AMOUNTS_AT = 2;
const ROW_LENGTH = AMOUNTS_AT + ZERO.length;

export class RangeWindow {
  readonly rangeId: string;
  readonly span: Span;
  readonly sinceMs: number;
  /** The node whose sums include the range. */
  nodeId = "";
  /** The range's part of those sums, as of the node's last report. */
  mean: Vector = ZERO;
  /** A move is planned, so the window must not make room for another before this time. */
  keptUntilMs = 0;
  /** As of the last report: whether the owner can find the middle of the data, and where it is. */
  findsMiddle = false;
  middleKey: Bytes | undefined;
  /** One row for each report. An object for each would take several times the memory. */
  readonly #rows: number[] = [];
  /** The few reports that came with keys. */
  readonly #sampled: Slice[] = [];
  #keyFacts: KeyFacts | undefined;

  constructor(rangeId: string, span: Span, sinceMs: number) {
    this.rangeId = rangeId;
    this.span = span;
    this.sinceMs = sinceMs;
  }

  get reportedAtMs(): number {
    return this.#rows.at(-ROW_LENGTH) ?? -Infinity;
  }

  /** The number of keys that {@link keyFacts} would have to analyze now. */
  get unanalyzedCount(): number {
    return this.#keyFacts ? 0 : this.#sampled.reduce((sum, { keys }) => sum + keys.length, 0);
  }

  add(slice: Slice): void {
    this.#dropOld(slice.atMs);
    this.#rows.push(slice.atMs, slice.elapsedMs, ...vectorOf(slice.usage));
    if (slice.keys.length === 0) return;
    this.#sampled.push(slice);
    this.#keyFacts = undefined;
  }

  isFull(nowMs: number): boolean {
    return nowMs - this.sinceMs >= LOAD_WINDOW_MS;
  }

  /** The node's reports cover `coveredMs`. Where they omit the range, it counts as `unlisted`. */
  estimate(nowMs: number, coveredMs: number, unlisted: Vector): void {
    this.#dropOld(nowMs);
    const [mean, listedMs] = [this.#amounts(), this.#sum(1)];
    const wholeMs = Math.max(coveredMs, listedMs);
    for (let at = 0; at < FLOWS.length; at++) {
      mean[at] = (1_000 * (mean[at] ?? 0) + (unlisted[at] ?? 0) * (wholeMs - listedMs)) / wholeMs;
    }
    this.mean = mean;
  }

  newestRate(flow: number): number {
    const newest = (column: number): number => this.#rows.at(column - ROW_LENGTH) ?? 0;
    return (1_000 * newest(AMOUNTS_AT + flow)) / (newest(1) || 1);
  }

  /** Returns the lowest rate of one flow over any two reports, or in the newest alone. */
  floor(flow: number, nowMs: number, coveredMs: number, unlisted: Vector): number {
    const pair = (at: number): number => (this.#rows[at] ?? 0) + (this.#rows[at - ROW_LENGTH] ?? 0);
    // A change of owner can cost the range one report.
    const hasGap = coveredMs - this.#sum(1) > 1.5 * REPORT_EVERY_MS;
    let floor = this.newestRate(flow);
    if (hasGap || this.reportedAtMs < nowMs) floor = Math.min(floor, unlisted[flow] ?? 0);
    for (let at = ROW_LENGTH; at < this.#rows.length; at += ROW_LENGTH) {
      floor = Math.min(floor, (1_000 * pair(at + AMOUNTS_AT + flow)) / pair(at + 1));
    }
    return floor;
  }

  /** Returns the measured averages since the range was first listed, for at most a window. */
  rates(nowMs: number): Usage | undefined {
    this.#dropOld(nowMs);
    if (this.#rows.length === 0) return undefined;
    // The time since the last report counts as idle only once the next report is overdue.
    const untilMs = Math.max(this.reportedAtMs, nowMs - REPORT_EVERY_MS);
    const seconds = Math.min(LOAD_WINDOW_MS, untilMs - this.sinceMs) / 1_000;
    return usageOf(this.#amounts().map((sum, at) => (at < FLOWS.length ? sum / seconds : sum)));
  }

  /** Whether its owner has neither sampled a key, nor named its middle or offered to. */
  get namesNoKey(): boolean {
    return this.#sampled.length === 0 && !this.findsMiddle && this.middleKey === undefined;
  }

  get hasNames(): boolean {
    return this.#sampled.some(({ names }) => names !== undefined);
  }

  /** Returns the samples in the order of their requests. */
  samples(): KeySample[] {
    return this.#sampled.flatMap(({ keys, names, usage }): KeySample[] => {
      const weight = usage.requests / keys.length;
      return weight > 0 ? keys.map((key, at) => ({ key, name: names?.[at], weight })) : [];
    });
  }

  keyFacts(): KeyFacts {
    return (this.#keyFacts ??= analyzeKeys(this.samples()));
  }

  /** Returns the sum of each flow, and the latest stated value of each level. */
  #amounts(): number[] {
    return ZERO.map((_, at) =>
      at < FLOWS.length ? this.#sum(AMOUNTS_AT + at) : this.#latest(AMOUNTS_AT + at),
    );
  }

  #sum(column: number): number {
    let sum = 0;
    for (let at = column; at < this.#rows.length; at += ROW_LENGTH) sum += this.#rows[at] ?? 0;
    return sum;
  }

  #latest(column: number): number {
    let last = 0;
    for (let at = column; at < this.#rows.length; at += ROW_LENGTH) last = this.#rows[at] || last;
    return last;
  }

  #dropOld(nowMs: number): void {
    while (nowMs - (this.#rows[0] ?? nowMs) >= LOAD_WINDOW_MS) this.#rows.splice(0, ROW_LENGTH);
    while (nowMs - (this.#sampled[0]?.atMs ?? nowMs) >= LOAD_WINDOW_MS) {
      this.#sampled.shift();
      this.#keyFacts = undefined;
    }
  }
}
