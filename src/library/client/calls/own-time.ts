/**
 * The time for which this process was able to listen. A blocked event loop or a throttled CPU
 * delays the sending and the reading, and says nothing about the server (law 43).
 */

import type { Clock, Timers } from "../ports.ts";

/** Whoever measures looks at the clock this often. A pause counts as little more than one look. */
export const LOOK_MS = 200;
/** A timer that is later than this has been held up by a pause. */
export const LATE_MS = 50;

/** A stopwatch that leaves out pauses. It must be read at least every {@link LOOK_MS}. */
export class OwnTime {
  readonly #clock: Clock;
  #readAtMs: number;
  #ownMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#readAtMs = clock.nowMs();
  }

  read(): number {
    const nowMs = this.#clock.nowMs();
    this.#ownMs += Math.min(nowMs - this.#readAtMs, LOOK_MS + LATE_MS);
    this.#readAtMs = nowMs;
    return this.#ownMs;
  }
}

/**
 * A timer for giving up on an answer. After a pause, timers run before sockets are read, so one
 * that is late lets the answers in first. Returns a function that cancels it.
 */
export function afterListening(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  delayMs: number,
  run: () => void,
): () => void {
  const dueMs = clock.nowMs() + delayMs;
  let isCancelled = false;
  const runUnlessCancelled = (): void => {
    if (!isCancelled) run();
  };
  let cancel = timers.after(delayMs, () => {
    if (clock.nowMs() - dueMs <= LATE_MS) return run();
    cancel = timers.after(0, () => timers.afterReading(runUnlessCancelled));
  });
  return () => {
    isCancelled = true;
    cancel();
  };
}
