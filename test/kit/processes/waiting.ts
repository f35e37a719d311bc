/** Waiting in real time, for tests whose subject runs in other processes. */

/** Far more than anything takes on a busy machine. */
export const WAIT_MS = 60_000;
const UNTIL_MS = 20_000;
const POLL_MS = 20;

type Condition = () => Promise<boolean> | boolean;

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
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

/** How long something took, beside its result. */
export async function timed<T>(work: Promise<T>): Promise<{ value: T; ms: number }> {
  const startedAtMs = performance.now();
  const value = await work;
  return { value, ms: performance.now() - startedAtMs };
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedAtMs = performance.now();
  await work();
  return (performance.now() - startedAtMs) / 1_000;
}
