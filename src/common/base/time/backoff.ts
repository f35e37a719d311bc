/**
 * Exponential backoff: the delay between attempts doubles up to a limit. Jitter keeps many clients
 * that failed together from coming back together.
 */

import type { Prng } from "../prng.ts";

export interface BackoffOptions {
  readonly firstMs?: number;
  readonly maxMs?: number;
  /** The source of jitter. Without it, the delays are exact. */
  readonly prng?: Prng;
}

export class Backoff {
  readonly #firstMs: number;
  readonly #maxMs: number;
  readonly #prng: Prng | undefined;
  #stepMs: number;

  constructor({ firstMs = 50, maxMs = 1_000, prng }: BackoffOptions) {
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#prng = prng;
    this.#stepMs = firstMs;
  }

  /** Whether the last attempt succeeded, or there was none. */
  get isFresh(): boolean {
    return this.#stepMs === this.#firstMs;
  }

  /** Returns the delay after one more failure. Jitter takes off up to half, and adds to a floor. */
  nextMs(atLeastMs = 0): number {
    const stepMs = Math.min(this.#maxMs, this.#stepMs);
    this.#stepMs = 2 * stepMs;
    if (this.#prng === undefined) return Math.max(stepMs, atLeastMs);
    return Math.max(
      stepMs * (0.5 + this.#prng.nextFraction() / 2),
      atLeastMs + this.#prng.nextFraction() * Math.min(this.#firstMs, atLeastMs),
    );
  }

  /** Starts again from the first step, after a success. */
  reset(): void {
    this.#stepMs = this.#firstMs;
  }
}
