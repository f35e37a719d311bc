/**
 * Overload protection for a storage node (law 36). Every request passes through `run`, which:
 *
 *   - starts handlers in time slices, so that a burst cannot hold the event loop and cost a lease;
 *   - drops a waiting request whose caller has given up, or soon will;
 *   - refuses new requests beyond a limit that shrinks when answers come too late to be of use;
 *   - spreads the retries of those that it refuses, because refusing takes processor time too.
 */

import { failed, type Result } from "../../base/result.ts";
import { TurnClock } from "../../base/turn-clock.ts";
import { localRefusal } from "../../client/errors.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import type { Refusal } from "../../wire/api.ts";

const IN_FLIGHT_MAX = 1_024;
/** With so few requests in flight, a late answer shows a slow handler and not a queue. */
const IN_FLIGHT_MIN = 16;
/** The limit grows by a quarter while one round of requests is answered in time. */
const GROWTH_PER_ANSWER = 0.25;
/** Gentle, so that one slow handler or one impatient caller does not throttle the others. */
const KEPT_PER_LATE_ANSWER = 0.98;
const SLICE_MS = 50;
const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 5_000;
/** Refused callers come back at 2,000 a second, a small part of what a process can refuse. */
const RETRY_SPACING_MS = 0.5;

export interface RequestQueueOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Requests that wait or run. Default: 1,024. */
  readonly maxInFlight?: number | undefined;
}

/** What is known about how long the caller of a request waits. */
export interface Patience {
  /** From now, in ms. Without it, the request is never too late. */
  readonly timeoutMs?: number | undefined;
  /** Whether the caller has cancelled or disconnected. */
  readonly isAbandoned?: (() => boolean) | undefined;
}

/** One for each process that serves requests. The wrappers of `cadastre.join` have their own. */
export class RequestQueue {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #turn: TurnClock;
  readonly #maxInFlight: number;
  #limit: number;
  #inFlight = 0;
  #waiting = 0;
  /** When the caller that was refused last will come back, less the shortest delay. */
  #lastRetryAtMs = -Infinity;

  constructor(options: RequestQueueOptions) {
    this.#clock = options.clock;
    this.#timers = options.timers;
    this.#turn = new TurnClock(options);
    this.#maxInFlight = options.maxInFlight ?? IN_FLIGHT_MAX;
    this.#limit = this.#maxInFlight;
  }

  /** Answers what `request` does, or OVERLOADED without having started it. */
  async run<Value>(
    request: () => Promise<Result<Value, Refusal>>,
    patience: Patience = {},
  ): Promise<Result<Value, Refusal>> {
    if (this.#inFlight >= this.#limit) {
      return this.#refuse(`this node has ${this.#inFlight} requests in flight; back off`);
    }
    const { timeoutMs = Infinity, isAbandoned } = patience;
    const arrivedMs = this.#clock.nowMs();
    const ahead = this.#inFlight++;
    const waitedMs = (): number => this.#clock.nowMs() - arrivedMs;
    const isWanted = (): boolean => waitedMs() < timeoutMs / 2 && isAbandoned?.() !== true;
    try {
      const mustWait = this.#turn.elapsedMs() > SLICE_MS || this.#waiting > 0;
      if (mustWait) await this.#nextSlice(isWanted);
      if (!isWanted()) return this.#refuse("the request has waited too long here; back off");
      return await request();
    } finally {
      this.#inFlight--;
      this.#adapt(ahead, waitedMs() / timeoutMs);
    }
  }

  /** Callbacks run in the order in which they were set, so the oldest request starts first. */
  async #nextSlice(isWanted: () => boolean): Promise<void> {
    this.#waiting++;
    do await new Promise<void>((resolve) => this.#timers.afterReading(resolve));
    while (isWanted() && this.#turn.elapsedMs() > SLICE_MS);
    this.#waiting--;
  }

  /** A request that had `ahead` others before it has taken this `share` of its timeout. */
  #adapt(ahead: number, share: number): void {
    if (share < 0.5) {
      this.#limit = Math.min(this.#maxInFlight, this.#limit + GROWTH_PER_ANSWER);
    } else if (share >= 1 && ahead >= IN_FLIGHT_MIN) {
      this.#limit = Math.max(IN_FLIGHT_MIN, this.#limit * KEPT_PER_LATE_ANSWER);
    }
  }

  #refuse(message: string): Result<never, Refusal> {
    const nowMs = this.#clock.nowMs();
    const atMs = Math.max(nowMs, this.#lastRetryAtMs + RETRY_SPACING_MS);
    this.#lastRetryAtMs = Math.min(atMs, nowMs + RETRY_MS_MAX - RETRY_MS_MIN);
    const retryAfterMs = RETRY_MS_MIN + Math.floor(this.#lastRetryAtMs - nowMs);
    return failed(localRefusal("OVERLOADED", message, { retryAfterMs }));
  }
}
