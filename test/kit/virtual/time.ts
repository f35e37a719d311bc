/** Waiting in virtual time, and for the test's own signals. */

import type { Timers } from "../../../src/directory/replica/ports.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

export const FINISH_WITHIN_MS = 120_000;

/** Resolves when the time has passed. Somebody else moves the clock. */
export function pass(timers: Pick<Timers, "after">, ms: number): Promise<void> {
  return new Promise((resolve) => void timers.after(ms, resolve));
}

/** Moves the clock to the event that ends the work, and no further. */
export function finish<T>(clock: VirtualClock, work: Promise<T>): Promise<T> {
  return clock.run(() => work, FINISH_WITHIN_MS);
}

export function hasSettled(work: Promise<unknown>): () => boolean {
  let isOver = false;
  const end = (): void => void (isOver = true);
  work.then(end, end);
  return () => isOver;
}

/** Keeps the clock moving, for code that knows nothing of it, until the result is called. */
export function keepRunning(clock: VirtualClock, stepMs: number): () => Promise<void> {
  let isRunning = true;
  const running = (async () => {
    while (isRunning) await clock.advance(stepMs);
  })();
  return () => {
    isRunning = false;
    return running;
  };
}

/** Resolves when all promises have settled as far as they can without time or input. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

/** A promise that the test resolves. */
export function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}
