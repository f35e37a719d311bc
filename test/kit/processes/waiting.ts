/** Waiting in real time, for tests whose subject runs in other processes. */

/** Far more than anything takes on a busy machine. */
export const WAIT_MS = 60_000;
export const UNTIL_MS = 20_000;
const POLL_MS = 20;

type Condition = () => Promise<boolean> | boolean;

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

// A test sleeps only for one of these three reasons. None gives the subject time to get something
// done, because a busy machine would need more.

/** The duration is itself the stimulus, such as the length of a fault or of a slow handler. */
export const holdFor: typeof delay = delay;
/** Spaces the rounds of a load, of repeated faults, or of a poll. */
export const pace: typeof delay = delay;
/** A time in which something must not happen. A slow machine can hide a bug, but not fake one. */
export const quietWindow: typeof delay = delay;

/** Blocks this process, as a busy machine does, without using the processor. */
export function stallFor(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Waits for a condition that may well not come true. */
export async function comesTrue(condition: Condition, timeoutMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) return false;
    await delay(POLL_MS);
  }
  return true;
}

/** Waits for a condition that must come true. Without a description, the error quotes its code. */
export async function until(
  condition: Condition,
  whatOrTimeoutMs?: string | number,
  timeoutMs: number = UNTIL_MS,
): Promise<void> {
  if (typeof whatOrTimeoutMs === "number") return until(condition, undefined, whatOrTimeoutMs);
  if (await comesTrue(condition, timeoutMs)) return;
  throw new Error(`${whatOrTimeoutMs ?? String(condition)}: not within ${timeoutMs} ms`);
}

/** Waits for an answer that is not undefined. */
export async function eventually<T>(
  what: string,
  timeoutMs: number,
  look: () => Promise<T | undefined> | T | undefined,
): Promise<T> {
  let found: T | undefined;
  await until(async () => (found = await look()) !== undefined, what, timeoutMs);
  return found as T;
}

/** Waits until a count, such as that of acknowledged writes, has grown by `more`. */
export function untilMore(more: number, what: string, count: () => number): Promise<void> {
  const goal = count() + more;
  return until(() => count() >= goal, `${more} more ${what}`, WAIT_MS);
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedAtMs = performance.now();
  await work();
  return (performance.now() - startedAtMs) / 1_000;
}
