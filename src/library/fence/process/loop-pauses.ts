/**
 * How long the event loop of this thread stands still at times, measured by how late a timer of
 * Node's own comes.
 */

import { monitorEventLoopDelay } from "node:perf_hooks";

const RESOLUTION_MS = 10;

/**
 * Starts measuring event loop pauses. The returned function gives the longest pause since its last
 * call, in ms. Pass it as {@link SeatOptions.longestPauseMs}.
 */
export function watchLoopPauses(): () => number {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  return () => {
    const longestMs = delays.max / 1e6;
    delays.reset();
    return Math.max(0, longestMs - RESOLUTION_MS);
  };
}
