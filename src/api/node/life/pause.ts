/**
 * Brings a range to a moment without running requests, and keeps it there. New operations are
 * turned away meanwhile, and their clients repeat them.
 *
 * An optional pause must not harm anybody (law 40). It turns operations away only while the running
 * ones look as if they will end soon. Otherwise it keeps the range open, and waits for a gap.
 */

import type { Clock, Timers } from "../../../client/ports.ts";
import { Waker } from "../../../client/wait.ts";
import type { HeldRange } from "./held-range.ts";

/** A request of which nothing is known is expected to end within this time. */
const QUICK_MS = 250;
const LOOK_MS = 50;
/** A frozen service never answers, so its proxied requests get only this much of the drain time. */
const SICK_MS = 2_000;

export interface PauseParts {
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long requests get to finish. */
  readonly drainMs: number;
}

export class Pause {
  untilMs: number;
  isOptional = true;
  readonly #parts: PauseParts;
  readonly #ranges: readonly HeldRange[];
  readonly #waker = new Waker();
  #isOn = false;

  constructor(parts: PauseParts, ranges: readonly HeldRange[]) {
    this.#parts = parts;
    this.#ranges = ranges;
    this.untilMs = parts.clock.nowMs() + parts.drainMs;
  }

  /** Turns operations away from now on, and gives the running ones their full time. */
  insist(): void {
    if (!this.isOptional) return;
    this.isOptional = false;
    this.untilMs = this.#parts.clock.nowMs() + this.#parts.drainMs;
    this.#set(true);
  }

  extend(atLeastMs: number): void {
    this.untilMs = Math.max(this.untilMs, this.#parts.clock.nowMs() + atLeastMs);
  }

  /** Whether all requests have ended in time. Call `lift` afterwards in either case. */
  async untilIdle(signal: AbortSignal): Promise<boolean> {
    const { clock, timers } = this.#parts;
    const lists = this.#ranges.map(({ requests }) => requests);
    const wake = (): void => {
      // A caller's next request may be admitted before this loop runs again.
      if (isIdle()) this.#set(true);
      this.#waker.wake();
    };
    const isIdle = (): boolean => lists.every((list) => list.isIdle);
    for (const { onIdle } of lists) onIdle.add(wake);
    for (;;) {
      const restMs = this.untilMs - clock.nowMs();
      this.#set(!this.isOptional || this.#ranges.every((range) => this.#endsSoon(range)));
      if (isIdle() || restMs <= 0 || signal.aborted) break;
      const mustLook = this.isOptional || lists.some(({ hasStreams }) => hasStreams);
      await this.#waker.pause(timers, mustLook ? Math.min(LOOK_MS, restMs) : restMs, signal);
      if (this.isOptional || this.#parts.drainMs - restMs < SICK_MS) continue;
      for (const range of this.#ranges) if (range.sickness !== undefined) range.requests.cutStreams();
    }
    for (const { onIdle } of lists) onIdle.delete(wake);
    return isIdle();
  }

  lift(): void {
    this.#set(false);
  }

  #endsSoon({ requests }: HeldRange): boolean {
    const { clock, drainMs } = this.#parts;
    const nowMs = clock.nowMs();
    const longestMs = requests.longestMs(nowMs);
    return requests.oldestMs(nowMs) < QUICK_MS + (longestMs < drainMs ? 1.5 * longestMs : 0);
  }

  #set(isOn: boolean): void {
    if (isOn === this.#isOn) return;
    this.#isOn = isOn;
    for (const range of this.#ranges) range.pauseCount += isOn ? 1 : -1;
  }
}
