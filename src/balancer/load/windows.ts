/**
 * The load windows of one shard leader in one term. They are kept by range id, so a range's load
 * follows it to its next owner. A split or merge restarts the window, because what was measured
 * under other bounds says little about the range.
 */

import type { Bytes } from "../../base/bytes.ts";
import { type Span, spanContains, spansEqual } from "../../base/span.ts";
import { FLOWS, LEVELS, NO_USAGE, REPORT_EVERY_MS, type Usage } from "../../base/usage.ts";
import { analyzeKeys, type KeySample } from "./key-samples.ts";
import { LOAD_WINDOW_MS, type Loads, type NodeLoad, type RangeLoad } from "./loads.ts";

/** Further ranges are not tracked until others have been idle for a window. */
const TRACKED_RANGES_MAX = 50_000;

export interface WindowWorld {
  nowMs(): number;
  rangeOf(
    rangeId: string,
  ): { readonly span: Span; readonly ownerId?: string | undefined } | undefined;
}

export interface Report {
  readonly elapsedMs: number;
  readonly nodeRequests: number;
  readonly maxRequestsPerSecond: number;
  readonly ranges: readonly {
    readonly rangeId: string;
    readonly usage: Usage;
    readonly keys: readonly Bytes[];
  }[];
}

interface Slice {
  readonly atMs: number;
  readonly usage: Usage;
  readonly keys: readonly Bytes[];
}

interface Window {
  readonly sinceMs: number;
  slices: Slice[];
}

export class LoadWindows implements Loads {
  readonly #world: WindowWorld;
  readonly #ranges = new Map<string, Window & { readonly span: Span }>();
  readonly #nodes = new Map<string, Window & { readonly maxRequestsPerSecond: number }>();
  #firstReportMs = Infinity;
  #sweptMs = -Infinity;

  constructor(world: WindowWorld) {
    this.#world = world;
  }

  /** Ignores ranges that the node does not own: it may have lost them since it counted. */
  add(nodeId: string, report: Report): void {
    const atMs = this.#world.nowMs();
    this.#firstReportMs = Math.min(this.#firstReportMs, atMs);
    this.#sweep(atMs);
    const fresh = (): Window => ({ sinceMs: atMs - report.elapsedMs, slices: [] });
    const { maxRequestsPerSecond, nodeRequests: requests } = report;
    const node = { ...(this.#nodes.get(nodeId) ?? fresh()), maxRequestsPerSecond };
    node.slices.push({ atMs, usage: { ...NO_USAGE, requests }, keys: [] });
    this.#nodes.set(nodeId, node);
    for (const { keys, rangeId, usage } of report.ranges) {
      const range = this.#world.rangeOf(rangeId);
      if (range?.ownerId !== nodeId) continue;
      const { span } = range;
      let window = this.#ranges.get(rangeId);
      if (window === undefined && this.#ranges.size >= TRACKED_RANGES_MAX) continue;
      if (window === undefined || !spansEqual(window.span, span)) window = { ...fresh(), span };
      window.slices.push({ atMs, usage, keys: keys.filter((key) => spanContains(span, key)) });
      this.#ranges.set(rangeId, window);
    }
  }

  isWarm(): boolean {
    return this.#world.nowMs() - this.#firstReportMs >= LOAD_WINDOW_MS;
  }

  rangeIds(): Iterable<string> {
    return this.#ranges.keys();
  }

  /** The `rates` of {@link ofRange}, without the cost of analyzing keys. */
  ratesOf(rangeId: string): Usage | undefined {
    const window = this.#ranges.get(rangeId);
    const span = this.#world.rangeOf(rangeId)?.span;
    if (window === undefined || span === undefined) return undefined;
    return spansEqual(window.span, span) ? average(window, this.#world.nowMs()) : undefined;
  }

  ofRange(rangeId: string): RangeLoad | undefined {
    const [window, rates] = [this.#ranges.get(rangeId), this.ratesOf(rangeId)];
    if (window === undefined || rates === undefined) return undefined;
    const samples = this.samplesOf(rangeId);
    const isFull = this.#world.nowMs() - window.sinceMs >= LOAD_WINDOW_MS;
    const floor = floorOf(window, rates, this.#world.nowMs());
    return { rates, floor, isFull, ...analyzeKeys(samples) };
  }

  /** In the order of their requests. */
  samplesOf(rangeId: string): KeySample[] {
    return (this.#ranges.get(rangeId)?.slices ?? []).flatMap(({ keys, usage }): KeySample[] =>
      usage.requests > 0 ? keys.map((key) => ({ key, weight: usage.requests / keys.length })) : [],
    );
  }

  ofNode(nodeId: string): NodeLoad | undefined {
    const window = this.#nodes.get(nodeId);
    const rates = window && average(window, this.#world.nowMs());
    if (window === undefined || rates === undefined) return undefined;
    return { requestsPerSecond: rates.requests, maxRequestsPerSecond: window.maxRequestsPerSecond };
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptMs < REPORT_EVERY_MS) return;
    this.#sweptMs = nowMs;
    for (const windows of [this.#ranges, this.#nodes]) {
      for (const [id, window] of windows) {
        dropOldSlices(window, nowMs);
        if (window.slices.length === 0) windows.delete(id);
      }
    }
  }
}

function dropOldSlices(window: Window, nowMs: number): void {
  window.slices = window.slices.filter(({ atMs }) => nowMs - atMs < LOAD_WINDOW_MS);
}

/** Each part spans two reports, so that one late report does not leave it empty. */
function floorOf({ slices }: Window, rates: Usage, nowMs: number): Usage {
  const partMs = 2 * REPORT_EVERY_MS;
  const untilMs = Math.max(slices.at(-1)?.atMs ?? 0, nowMs - REPORT_EVERY_MS);
  // Reports arrive near multiples of their interval, so the parts are cut between those.
  const partOf = ({ atMs }: Slice): number =>
    Math.floor((untilMs - atMs + REPORT_EVERY_MS / 2) / partMs);
  const parts = Array.from({ length: LOAD_WINDOW_MS / partMs }, (_, at) =>
    slices.filter((slice) => partOf(slice) === at),
  );
  const floor = { ...rates };
  for (const flow of FLOWS) {
    const sums = parts.map((part) => part.reduce((sum, { usage }) => sum + usage[flow], 0));
    floor[flow] = (1_000 * Math.min(...sums)) / partMs;
  }
  return floor;
}

function average(window: Window, nowMs: number): Usage | undefined {
  dropOldSlices(window, nowMs);
  const newest = window.slices.at(-1);
  if (newest === undefined) return undefined;
  // The time since the last report counts as idle only once the next report is overdue.
  const untilMs = Math.max(newest.atMs, nowMs - REPORT_EVERY_MS);
  const seconds = Math.min(LOAD_WINDOW_MS, untilMs - window.sinceMs) / 1_000;
  const rates = { ...NO_USAGE };
  for (const flow of FLOWS) {
    rates[flow] = window.slices.reduce((sum, { usage }) => sum + usage[flow], 0) / seconds;
  }
  for (const level of LEVELS) {
    rates[level] = window.slices.findLast(({ usage }) => usage[level] > 0)?.usage[level] ?? 0;
  }
  return rates;
}
