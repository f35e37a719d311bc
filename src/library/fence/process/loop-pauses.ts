/**
 * How long the event loop of this thread stands still at times, measured by how late a timer
 * comes.
 */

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
  let tickAtMs = performance.now();
  let longestMs = 0;
  const tick = (): void => {
    const nowMs = performance.now();
    longestMs = Math.max(longestMs, nowMs - tickAtMs - resolutionMs);
    tickAtMs = nowMs;
  };
  // Node's own histogram of delays misses a pause that follows its reset.
  const timer = setInterval(tick, resolutionMs).unref();
  stopped?.addEventListener("abort", () => clearInterval(timer), { once: true });
  return () => {
    const readMs = Math.round(longestMs);
    longestMs = 0;
    return readMs;
  };
}
