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
  return measurePauses(RESOLUTION_MS);
}

/** The event loop wakes once in each `resolutionMs`, and a pause may seem shorter by that much. */
export function measurePauses(resolutionMs: number, stopped?: AbortSignal): () => number {
  const delays = monitorEventLoopDelay({ resolution: resolutionMs });
  delays.enable();
  stopped?.addEventListener("abort", () => void delays.disable(), { once: true });
  return () => {
    const longestMs = delays.max / 1e6;
    delays.reset();
    return Math.max(0, Math.round(longestMs - resolutionMs));
  };
}
