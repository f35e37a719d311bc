/**
 * The retries of the client and the storage node, and the delays between them.
 *
 *   const retry = new Retry(DELAYS.directory, { timers, prng }, stopped, waker);
 *   const answer = await retry.until(() => ask().catch(() => undefined));
 *   await retry.whenWoken(async () => {
 *     if (queue.length === 0) return "idle";
 *     return (await send(queue)) ? "done" : "failed";
 *   });
 *
 * A loop of another shape calls `wait` after a failure, and `reset` after a success.
 */

import { Backoff } from "../../common/base/time/backoff.ts";
import type { Prng } from "../../common/base/prng.ts";
import type { Timers } from "./ports.ts";
import { sleep, type Waker } from "./wait.ts";

/** The delay starts at `firstMs`, and doubles after each failure up to `maxMs`. */
export interface Delays {
  readonly firstMs: number;
  readonly maxMs: number;
  /** Whether the delays are spread by the `prng` of the loop, if it has one. */
  readonly hasJitter?: boolean;
}

type Policy =
  | "directory"
  | "reread"
  | "startUp"
  | "copy"
  | "store"
  | "brief"
  | "urgent"
  | "patient"
  | "lasting";

export const DELAYS: Readonly<Record<Policy, Delays>> = {
  /** A call to the directory. Jitter keeps nodes that failed together from returning together. */
  directory: { firstMs: 50, maxMs: 1_000, hasJitter: true },
  /** A read of the directory that the client has already repeated until its deadline. */
  reread: { firstMs: 250, maxMs: 250 },
  /** A cluster that is not available yet when the process starts. */
  startUp: { firstMs: 500, maxMs: 500 },
  /** A session with another node's copy of a range. Writes may be waiting for it. */
  copy: { firstMs: 10, maxMs: 1_000 },
  /** A write to the node's own store that each of many ranges has to make. */
  store: { firstMs: 500, maxMs: 500 },
  /** A state that normally passes within a few round trips. */
  brief: { firstMs: 50, maxMs: 50 },
  /** Something that a request, a hand-over or a stop is waiting for. */
  urgent: { firstMs: 100, maxMs: 100 },
  /** A listener or hook that has failed, or background work that nothing is waiting for. */
  patient: { firstMs: 1_000, maxMs: 1_000 },
  /** Something that may keep failing for a long time, such as a worker. */
  lasting: { firstMs: 250, maxMs: 4_000 },
};

export interface RetryContext {
  readonly timers: Timers;
  readonly prng?: Prng | undefined;
}

/** What one round of a background loop came to. `idle`: there was nothing to do. */
export type Round = "idle" | "done" | "failed";

/** The state of one retry loop. The signal ends the loop, and the waker cuts a delay short. */
export class Retry {
  readonly #delays: Delays;
  readonly #with: RetryContext;
  readonly #signal: AbortSignal | undefined;
  readonly #waker: Waker | undefined;
  /** Made at the first failure, because most requests have none. */
  #backoff: Backoff | undefined;
  #failures = 0;

  constructor(delays: Delays, context: RetryContext, signal?: AbortSignal, waker?: Waker) {
    this.#delays = delays;
    this.#with = context;
    this.#signal = signal;
    this.#waker = waker;
  }

  /** How many attempts have failed since the last success. */
  get failures(): number {
    return this.#failures;
  }

  /** Starts again from the first delay, after a success. */
  reset(): void {
    this.#failures = 0;
    this.#backoff = undefined;
  }

  /** Counts a failure and returns its delay, for a loop that schedules the next attempt itself. */
  nextMs(atLeastMs?: number): number {
    const prng = this.#delays.hasJitter === true ? this.#with.prng : undefined;
    this.#backoff ??= new Backoff({ ...this.#delays, ...(prng && { prng }) });
    this.#failures++;
    return this.#backoff.nextMs(atLeastMs);
  }

  /**
   * Counts a failure and waits for the next attempt. Returns false if the signal ended the loop.
   * `atLeastMs` is a delay that the other side has asked for. `atMostMs` caps the delay, so a
   * caller that passes the same value twice waits for exactly that time.
   */
  async wait(atLeastMs?: number, atMostMs: number = Infinity): Promise<boolean> {
    const delayMs = Math.min(this.nextMs(atLeastMs), atMostMs);
    if (this.#waker === undefined) await sleep(this.#with.timers, delayMs, this.#signal);
    else await this.#waker.pause(this.#with.timers, delayMs, this.#signal);
    return !this.#isOver();
  }

  /**
   * Repeats the attempt while it returns undefined. An error that it throws is passed on. Returns
   * undefined if the signal ends the loop, and starts no attempt after that.
   */
  async until<T>(attempt: () => Promise<T | undefined> | T | undefined): Promise<T | undefined> {
    while (!this.#isOver()) {
      const result = await attempt();
      if (result !== undefined) return result;
      await this.wait();
    }
    return undefined;
  }

  /** Runs rounds until the signal ends the loop. After an idle round it waits for the waker. */
  async whenWoken(round: () => Promise<Round> | Round): Promise<void> {
    const waker = this.#waker;
    if (waker === undefined) throw new TypeError("a loop that waits to be woken needs a waker");
    while (!this.#isOver()) {
      const outcome = await round();
      if (outcome === "idle") await waker.pause(this.#with.timers, undefined, this.#signal);
      else if (outcome === "done") this.reset();
      else await this.wait();
    }
  }

  #isOver(): boolean {
    return this.#signal?.aborted === true;
  }
}
