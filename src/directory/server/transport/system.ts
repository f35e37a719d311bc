/**
 * The real clock and timers of a process. Everything below server/ gets them as ports.
 * Nothing here reads the wall clock.
 */

import { performance } from "node:perf_hooks";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import { startTimer } from "../../../common/base/time/long-timer.ts";
import type { Clock, Timers } from "../../replica/ports.ts";

/** CLOCK_MONOTONIC, from the start of the process. Stops while the machine is suspended. */
export const systemClock: Clock = {
  nowMs: () => performance.now() as MonotonicMs,
};

const RESOLVED = Promise.resolve();

export const systemTimers: Timers = {
  after: startTimer,
  // What lay in the sockets when the loop came back is read in the poll phase between the two.
  afterReading: (run) => {
    setImmediate(() => setImmediate(run));
  },
  soon: (run) => {
    // queueMicrotask would make an AsyncResource for each call.
    void RESOLVED.then(run);
  },
};

/** Whether `work` was done in time, on the real clock; a failure of it passes through. */
export async function within(timeoutMs: number, work: Promise<void>): Promise<boolean> {
  let cancel: (() => void) | undefined;
  const timedOut = new Promise<false>((resolve) => {
    cancel = startTimer(timeoutMs, () => resolve(false));
  });
  try {
    return await Promise.race([work.then(() => true), timedOut]);
  } finally {
    cancel?.();
  }
}
