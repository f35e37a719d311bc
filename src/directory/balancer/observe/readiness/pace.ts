/**
 * Slow start for the hand-overs to one node in one keyspace. The window is how many ranges may be
 * on their way to the node or preparing there. It grows while ranges become ready about as fast as
 * a single one does, and shrinks when they queue.
 */

import { TUNING } from "../../tuning.ts";

/** A preparation that ends within this time is never taken for queueing. */
const QUICK_MS = 1_000;
const QUEUEING_FACTOR = 1.5;
/** The most that one ready range adds to the window. */
const GROWTH_MAX = 7;
/** A range that is never reported as ready must not block a drain for good. */
const WAIT_MS_MAX = 120_000;

export class Pace {
  /** Ranges that have been granted, and not yet reported as ready or unready. */
  backlog = 0;
  /** Oldest first. Reports have only counts, so ranges are taken to become ready in order. */
  readonly #arrivals: { count: number; readonly atMs: number }[] = [];
  #window = 1;
  /** How long a range takes that waits for no other. */
  #aloneMs = Infinity;

  /** A node that was quick once may have been emptied since, so it earns its window again. */
  window(readyCount: number): number {
    return Math.min(Math.floor(this.#window), 1 + GROWTH_MAX * readyCount);
  }

  restart(): void {
    this.#window = 1;
    this.#aloneMs = Infinity;
  }

  noteArrivals(count: number, atMs: number): void {
    if (count <= 0) return;
    this.#arrivals.push({ count, atMs });
    this.backlog += count;
  }

  noteBacklog(backlog: number, nowMs: number): void {
    const before = this.backlog;
    if (backlog >= before) {
      const [first] = this.#arrivals;
      if (first && nowMs - first.atMs > WAIT_MS_MAX) this.#shrinkTo(before - first.count);
      return;
    }
    const tookMs = nowMs - this.#shrinkTo(backlog);
    this.#aloneMs = before === 1 && this.#window < 2 ? tookMs : Math.min(this.#aloneMs, tookMs);
    const limitMs = Math.max(QUICK_MS, QUEUEING_FACTOR * this.#aloneMs);
    const growth = Math.max(1, Math.min(GROWTH_MAX, QUICK_MS / tookMs));
    this.#window =
      tookMs <= limitMs
        ? Math.min(TUNING.drainMovesMax, this.#window + (before - backlog) * growth)
        : Math.max(1, (Math.min(this.#window, before) * limitMs) / tookMs);
  }

  /** Returns when the last of the removed ranges arrived. */
  #shrinkTo(backlog: number): number {
    let atMs = 0;
    for (
      let first = this.#arrivals[0];
      first && this.backlog > backlog;
      first = this.#arrivals[0]
    ) {
      const count = Math.min(first.count, this.backlog - backlog);
      first.count -= count;
      this.backlog -= count;
      atMs = first.atMs;
      if (first.count === 0) this.#arrivals.shift();
    }
    return atMs;
  }
}
