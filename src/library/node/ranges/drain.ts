/**
 * Brings ranges to a moment without running requests, and keeps them there. New operations are
 * turned away meanwhile, and their clients repeat them. Hand-overs, splits and merges all use it.
 *
 * An optional drain must not harm anybody (law 40). It turns operations away only while the running
 * ones look as if they will end soon. Otherwise it waits for a gap.
 *
 * Long polls leave no gap, so the proxy repeats them at the next owner (decision 0085). An optional
 * drain does that only from the node's second attempt on, because one slow read proves nothing.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { Waker } from "../../client/wait.ts";
import { POLL_MS, type RunningRequest, type RunningRequests } from "../life/running-requests.ts";

/** A request of which nothing is known is expected to end within this time. */
const QUICK_MS = 250;
/** Balancing can be put off at no cost, so it turns operations away for no longer than this. */
const STALL_MS = 3_000;
const LOOK_MS = 50;
/** A frozen service never answers, so its proxied requests get only this much of the drain time. */
const SICK_MS = 2_000;
/** Twice the longest time after which the planner asks again. */
const NEXT_ATTEMPT_MS = 60_000;

/**
 * When long polls last held up an optional drain. A node has one, because the planner's next
 * attempt is for another range, and it tries them one at a time until the first has moved.
 */
export interface PollMemory {
  heldUpAtMs: number;
}

export interface DrainParts {
  readonly polls: PollMemory;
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
  /** When the drain began to wait, or stopped being optional. */
  #sinceMs = 0;
  #stalledMs = 0;
  /** The time that was added for pauses of this process. */
  #excusedMs = 0;
  #isSecondAttempt = false;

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
    this.#sinceMs = this.#parts.clock.nowMs();
    this.extend(this.#parts.drainMs);
    this.#close(true);
  }

  extend(atLeastMs: number): void {
    this.untilMs = Math.max(this.untilMs, this.#parts.clock.nowMs() + atLeastMs);
  }

  /** Whether all requests have ended in time. Call `end` afterwards in either case. */
  async untilIdle(signal: AbortSignal): Promise<boolean> {
    const { clock, polls, timers } = this.#parts;
    const lists = this.#entries.map(({ requests }) => requests);
    const isIdle = (): boolean => lists.every((list) => list.isIdle);
    const wake = (): void => {
      // A caller's next request may be admitted before this loop runs again.
      if (isIdle()) this.#close(true);
      this.#waker.wake();
    };
    this.#sinceMs = clock.nowMs();
    this.#isSecondAttempt = this.#sinceMs - polls.heldUpAtMs < NEXT_ATTEMPT_MS;
    for (const { onIdle } of lists) onIdle.add(wake);
    while (!signal.aborted) {
      const nowMs = clock.nowMs();
      const mayGoOn = this.#look(nowMs);
      const restMs = this.untilMs - nowMs;
      if (isIdle() || !mayGoOn || restMs <= 0) break;
      const isStalling = this.#isClosed;
      const isProxying = lists.some(({ hasStreams }) => hasStreams);
      const mustLook = this.#isOptional || isProxying;
      await this.#waker.pause(timers, mustLook ? Math.min(LOOK_MS, restMs) : restMs, signal);
      if (isStalling) this.#stalledMs += clock.nowMs() - nowMs;
      if (isProxying && !this.#isOptional) this.#excuse(clock.nowMs() - nowMs - LOOK_MS);
    }
    for (const { onIdle } of lists) onIdle.delete(wake);
    return isIdle();
  }

  /** Opens the ranges again, for good. */
  end(): void {
    this.#close(false);
    this.#hasEnded = true;
  }

  /**
   * A proxied request makes no progress while this process is paused, and a write that is cut fails
   * for good. So it gets that time back (law 43), up to one more drain time.
   */
  #excuse(lateMs: number): void {
    if (lateMs < LOOK_MS) return;
    const addedMs = Math.min(lateMs, this.#parts.drainMs - this.#excusedMs);
    this.#excusedMs += addedMs;
    this.untilMs += addedMs;
  }

  /** Opens or closes the ranges, and moves their long polls. False: the drain gives up early. */
  #look(nowMs: number): boolean {
    const [{ drainMs, polls }, entries] = [this.#parts, this.#entries];
    const pollMs = Math.min(POLL_MS, drainMs);
    const isDue = nowMs - this.#sinceMs >= pollMs;
    const movesPolls = isDue && (this.#isSecondAttempt || !this.#isOptional);
    const awaited = entries.flatMap(({ requests }) => requests.awaited());
    const hasLongPoll = awaited.some((one) => isUnansweredFor(one, nowMs, pollMs));
    if (this.#isOptional) {
      if (isDue && hasLongPoll) {
        polls.heldUpAtMs = nowMs;
        if (!movesPolls && this.stallMs < Infinity) return false;
      }
      this.#close(entries.every(({ requests }) => this.#endsSoon(requests, nowMs, movesPolls)));
    } else {
      // The range cannot leave before the poll does, so closing it now would only stall the others.
      const staysOpen = hasLongPoll && !isDue;
      if (staysOpen) this.extend(drainMs);
      this.#close(!staysOpen);
      for (const { requests, status } of entries) {
        if (status.sickness !== undefined && nowMs - this.#sinceMs >= SICK_MS)
          requests.cutStreams(true);
      }
    }
    // Polls go last, so that they are not disturbed for a hand-over that is then put off.
    if (movesPolls && awaited.every((one) => isUnansweredFor(one, nowMs, QUICK_MS))) {
      for (const { requests, status } of entries) {
        for (const poll of requests.awaited()) {
          poll.cutStream(status.sickness !== undefined);
          poll.yieldToHandOver();
        }
      }
    }
    return true;
  }

  #endsSoon(list: RunningRequests, nowMs: number, movesPolls: boolean): boolean {
    const longestMs = list.longestMs(nowMs);
    const mayStall = longestMs < this.#parts.drainMs && this.#stalledMs < this.stallMs;
    const usualMs = QUICK_MS + (mayStall ? 1.5 * longestMs : 0);
    return list
      .awaited()
      .every(({ isMovable, startMs }) => nowMs - startMs < usualMs || (isMovable && movesPolls));
  }

  #close(isClosed: boolean): void {
    if (isClosed === this.#isClosed || this.#hasEnded) return;
    this.#isClosed = isClosed;
    for (const entry of this.#entries) {
      entry.update({ closedCount: entry.status.closedCount + (isClosed ? 1 : -1) });
    }
  }
}

function isUnansweredFor(request: RunningRequest, nowMs: number, ms: number): boolean {
  return request.isMovable && nowMs - request.startMs >= ms;
}
