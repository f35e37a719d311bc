/**
 * Waiting for the event loop in a test that fakes the timers. Such a test expects delays to stand
 * still, but a request that only yields to other work must go on. The fakes can come and go at any
 * time, also before this module is loaded.
 */

type SetImmediate = (run: () => void) => unknown;

let lastReal: SetImmediate = globalThis.setImmediate;
let checked: SetImmediate | undefined;
let isReal = false;

/** Whether the global `setImmediate` runs its callbacks by itself. */
export function isImmediateReal(): boolean {
  if (checked === globalThis.setImmediate) return isReal;
  checked = globalThis.setImmediate;
  isReal = reachesEventLoop();
  if (isReal) lastReal = checked;
  return isReal;
}

/** As `setImmediate`. While that is faked, it calls the last real one that we have seen. */
export function realImmediate(run: () => void): void {
  if (isImmediateReal()) setImmediate(run);
  else lastReal(run);
}

/** As `queueMicrotask`. Jest fakes that and `process.nextTick`, but no tool fakes promises. */
export function defer(run: () => void): void {
  void Promise.resolve().then(run);
}

/** A tracing agent may have wrapped the real function, so only a call can tell it from a fake. */
function reachesEventLoop(): boolean {
  // Jest, Vitest and Sinon mark their fakes, and would count our call as a pending timer.
  if (typeof setImmediate !== "function" || "clock" in setImmediate) return false;
  const before = process.getActiveResourcesInfo().length;
  setImmediate(() => {});
  return process.getActiveResourcesInfo().length > before;
}
