/**
 * The patience that crowded servers have asked for (decision 0092). Whatever adds a call or an
 * election because an answer is late waits at least this long. It is 0 while no server has asked.
 */

import { PATIENCE_MS_MAX } from "./limits.ts";

interface Clock {
  nowMs(): number;
}

/** Long enough to bridge the lulls of an overload, and the election after it. */
const MEMORY_MS = 30_000;

/** A lease up to this long needs all its time for a hedge or a redial. */
const SHORT_LEASE_MS = 4_000;

/** As much of the patience as a lease can spare. */
export function patienceWithin(leaseMs: number, patienceMs: number): number {
  return Math.max(0, Math.min(patienceMs, (leaseMs - SHORT_LEASE_MS) / 2));
}

export class AskedPatience {
  readonly #clock: Clock;
  #askedMs = 0;
  #untilMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get ms(): number {
    if (this.#askedMs > 0 && this.#clock.nowMs() >= this.#untilMs) this.#askedMs = 0;
    return this.#askedMs;
  }

  /** Calls may go to any server, so the most crowded one counts. */
  note(askedMs: number | undefined): void {
    const boundedMs = Math.min(askedMs ?? 0, PATIENCE_MS_MAX);
    if (boundedMs === 0 || boundedMs < this.ms) return;
    this.#askedMs = boundedMs;
    this.#untilMs = this.#clock.nowMs() + MEMORY_MS;
  }
}
