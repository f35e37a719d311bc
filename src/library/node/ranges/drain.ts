/**
 * Brings ranges to a moment without running requests, and keeps them there. New operations are
 * turned away meanwhile, and their clients repeat them. Hand-overs, splits and merges all use it.
 *
 * An optional drain must not harm anybody (law 40). It turns operations away only while the running
 * ones look as if they will end soon. Otherwise it waits for a gap.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { Waker } from "../../client/wait.ts";
import type { RunningRequests } from "../life/running-requests.ts";

/** A request of which nothing is known is expected to end within this time. */
const QUICK_MS = 250;
/** Balancing can be put off at no cost, so it turns operations away for no longer than this. */
const STALL_MS = 3_000;
const LOOK_MS = 50;
/** A frozen service never answers, so its proxied requests get only this much of the drain time. */
const SICK_MS = 2_000;

export interface DrainParts {
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long requests get to finish. */
  readonly drainMs: number;
}

/** What a drain uses of a `RangeEntry`. */
export interface DrainedEntry {
  readonly requests: RunningRequests;
  readonly status: { readonly closedCount: number; readonly sickness: string | undefined };
  update(change: { readonly closedCount: number }): void;
}

export class Drain {
  untilMs: number;
  /** For so long an optional drain may turn operations away while it waits for slower ones. */
  stallMs: number = STALL_MS;
  readonly #parts: DrainParts;
  readonly #entries: readonly DrainedEntry[];
  readonly #waker = new Waker();
  #isOptional = true;
  #isClosed = false;
  #hasEnded = false;

  /** The drain is optional until `insist` is called. */
  constructor(parts: DrainParts, entries: readonly DrainedEntry[]) {
    this.#parts = parts;
    this.#entries = entries;
    this.untilMs = parts.clock.nowMs() + parts.drainMs;
  }

  /** Turns operations away from now on, and gives the running ones their full time. */
  insist(): void {
    if (!this.#isOptional) return;
    this.#isOptional = false;
    this.extend(this.#parts.drainMs);
    this.#close(true);
  }

  extend(atLeastMs: number): void {
    this.untilMs = Math.max(this.untilMs, this.#parts.clock.nowMs() + atLeastMs);
  }

  /** Whether all requests have ended in time. Call `end` afterwards in either case. */
  async untilIdle(signal: AbortSignal): Promise<boolean> {
    const { clock, drainMs, timers } = this.#parts;
    const lists = this.#entries.map(({ requests }) => requests);
    const isIdle = (): boolean => lists.every((list) => list.isIdle);
    const wake = (): void => {
      // A caller's next request may be admitted before this loop runs again.
      if (isIdle()) this.#close(true);
      this.#waker.wake();
    };
    for (const { onIdle } of lists) onIdle.add(wake);
    for (let stalledMs = 0; !signal.aborted;) {
      const nowMs = clock.nowMs();
      const restMs = this.untilMs - nowMs;
      const endsSoon = lists.every((list) => {
        const longestMs = list.longestMs(nowMs);
        const mayStall = longestMs < drainMs && stalledMs < this.stallMs;
        return list.oldestMs(nowMs) < QUICK_MS + (mayStall ? 1.5 * longestMs : 0);
      });
      this.#close(!this.#isOptional || endsSoon);
      if (isIdle() || restMs <= 0) break;
      const mustLook = this.#isOptional || lists.some(({ hasStreams }) => hasStreams);
      await this.#waker.pause(timers, mustLook ? Math.min(LOOK_MS, restMs) : restMs, signal);
      if (endsSoon) stalledMs += clock.nowMs() - nowMs;
      if (this.#isOptional || drainMs - restMs < SICK_MS) continue;
      for (const entry of this.#entries)
        if (entry.status.sickness !== undefined) entry.requests.cutStreams();
    }
    for (const { onIdle } of lists) onIdle.delete(wake);
    return isIdle();
  }

  /** Opens the ranges again, for good. */
  end(): void {
    this.#close(false);
    this.#hasEnded = true;
  }

  #close(isClosed: boolean): void {
    if (isClosed === this.#isClosed || this.#hasEnded) return;
    this.#isClosed = isClosed;
    for (const entry of this.#entries) {
      entry.update({ closedCount: entry.status.closedCount + (isClosed ? 1 : -1) });
    }
  }
}
