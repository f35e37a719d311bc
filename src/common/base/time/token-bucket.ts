/**
 * A rate of bytes or calls: a level that fills with time up to the burst, and what is taken beyond
 * it is waited for. Whoever takes more than there is goes into debt, so the long-run rate holds
 * whatever sizes are taken.
 */

import { assert } from "../assert.ts";
import type { MonotonicMs } from "../brands.ts";

export class TokenBucket {
  readonly #perMs: number;
  readonly #burst: number;
  #level: number;
  #filledAtMs: MonotonicMs;

  constructor(options: {
    readonly perSecond: number;
    readonly burst: number;
    readonly nowMs: MonotonicMs;
  }) {
    assert(options.perSecond > 0, "a bucket fills");
    this.#perMs = options.perSecond / 1_000;
    this.#burst = options.burst;
    this.#level = options.burst;
    this.#filledAtMs = options.nowMs;
  }

  /** Takes so many now; how long to wait until they may be used, in ms. */
  take(count: number, nowMs: MonotonicMs): number {
    const filled = (nowMs - this.#filledAtMs) * this.#perMs;
    this.#level = Math.min(this.#burst, this.#level + filled) - count;
    this.#filledAtMs = nowMs;
    return Math.max(0, -this.#level / this.#perMs);
  }

  /** Takes one if it may be used at once. */
  tryTake(nowMs: MonotonicMs): boolean {
    this.take(0, nowMs);
    return this.#level >= 1 && this.take(1, nowMs) === 0;
  }
}
