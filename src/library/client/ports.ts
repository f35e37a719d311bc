/**
 * What the client library needs from the world beside channels: a clock and timers. The shapes are
 * those of replica/ports, so that one adapter, and one virtual clock, serves both.
 */

import type { MonotonicMs } from "../../common/base/brands.ts";

/** A reading of a monotonic clock, in ms (fractions allowed); meaningless in other processes. */
export interface Clock {
  nowMs(): MonotonicMs;
}

/** Timers of the host. Callbacks never run inside the call that set them. */
export interface Timers {
  /** Runs once after about delayMs, possibly much later. Returns a function that cancels it. */
  after(delayMs: number, run: () => void): () => void;
  /**
   * As `after`, but the timer keeps no process alive. Without it, a client learns of changed
   * servers only through its calls.
   */
  inBackground?(delayMs: number, run: () => void): () => void;
  /** Runs after all data that is already readable from sockets has been read. */
  afterReading(run: () => void): void;
  /** Runs after the current callback, before any timer. */
  soon(run: () => void): void;
}
