/**
 * A fixed-window rate limit for log lines and spans. A node can gain or lose 100,000 ranges in one
 * step, which must not crowd everything else out of the application's log or span exporter.
 */

import type { Clock } from "../client/ports.ts";

export const QUOTA_PERIOD_MS = 10_000;

export class Quota {
  readonly #clock: Clock;
  readonly #perPeriod: number;
  readonly #used = new Map<string, number>();
  #endMs = -Infinity;

  constructor(clock: Clock, perPeriod: number) {
    this.#clock = clock;
    this.#perPeriod = perPeriod;
  }

  /** Returns false if this kind has used up its allowance for the present period. */
  take(kind: string): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#endMs) {
      this.#used.clear();
      this.#endMs = nowMs + QUOTA_PERIOD_MS;
    }
    const used = (this.#used.get(kind) ?? 0) + 1;
    this.#used.set(kind, used);
    return used <= this.#perPeriod;
  }
}
