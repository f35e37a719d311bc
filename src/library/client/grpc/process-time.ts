/**
 * The clock and the timers of an ordinary process.
 */

import { performance } from "node:perf_hooks";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import { startTimer, TIMER_MS_MAX } from "../../../common/base/time/long-timer.ts";
import type { Clock, Timers } from "../ports.ts";
import { defer, realImmediate } from "./event-loop.ts";

/** The process's monotonic clock. It stops during a suspend, so a seat needs an `OwnerClock`. */
export const processClock: Clock = { nowMs: () => performance.now() as MonotonicMs };

/** The process's timers, for clients and seats. */
export const processTimers: Timers = {
  after: startTimer,
  inBackground: (delayMs, run) => {
    const timer = setTimeout(run, Math.min(delayMs, TIMER_MS_MAX)).unref();
    return () => clearTimeout(timer);
  },
  afterReading: (run) => {
    realImmediate(() => realImmediate(run));
  },
  soon: defer,
};

export const PROCESS_TIME: { readonly clock: Clock; readonly timers: Timers } = {
  clock: processClock,
  timers: processTimers,
};
