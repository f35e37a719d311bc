/**
 * A timer for delays of any length. `setTimeout` fires at once when its delay exceeds 2^31 - 1 ms
 * (24.8 days) or is Infinity. Only adapters may use this; other code is given a Timers port.
 */

/** The longest delay that `setTimeout` and `AbortSignal.timeout` honour. */
export const TIMER_MS_MAX: number = 2 ** 31 - 1;

/** Runs once after the delay, or never for Infinity. The returned function cancels it. */
export function startTimer(delayMs: number, run: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>;
  const arm = (leftMs: number): void => {
    timer =
      leftMs > TIMER_MS_MAX
        ? setTimeout(arm, TIMER_MS_MAX, leftMs - TIMER_MS_MAX)
        : setTimeout(run, leftMs);
  };
  arm(delayMs);
  return () => clearTimeout(timer);
}
