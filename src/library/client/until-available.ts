/**
 * Waiting for the cluster at start-up. In a container platform, a node may well start before the
 * servers do, or before the leases of its own previous container have ended.
 */

import { CoordinationError } from "./errors.ts";
import type { Timers } from "./ports.ts";
import { DELAYS, Retry } from "./retry.ts";

/** Six default deadlines are as long as a registration is given. */
const BUSY_TRIES_MAX = 6;
/** An attempt that fails sooner has met a server that is down, not one that is busy. */
const BUSY_MS = 1_000;
const PASSING: ReadonlySet<string> = new Set(["TRANSIENT", "UNCERTAIN", "OVERLOADED"]);

export interface WaitOptions {
  /**
   * Keeps trying while the cluster is unavailable, or while the node's id is about to become free.
   * Default: false.
   */
  readonly wait?: boolean | undefined;
  /** Called with the cause each time that `wait` tries again. */
  readonly onWait?: ((error: CoordinationError) => void) | undefined;
  /** Ends the wait, and the call then throws. */
  readonly signal?: AbortSignal | undefined;
}

/** With `wait`, repeats the attempt for as long as its error may pass without an operator. */
export async function untilAvailable<T>(
  attempt: () => Promise<T>,
  { onWait, signal, timers, wait }: WaitOptions & { readonly timers: Timers },
): Promise<T> {
  const retry = new Retry(DELAYS.startUp, { timers }, signal);
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const isOver = wait !== true || signal?.aborted === true;
      if (isOver || !(error instanceof CoordinationError) || !mayPass(error)) throw error;
      onWait?.(error);
      const statedMs = error.refusal.retryAfterMs || undefined;
      if (!(await retry.wait(statedMs, statedMs))) throw error;
    }
  }
}

/**
 * Repeats a read a few times if it has failed because the cluster or this process is busy. With
 * `wait` it is not repeated here, so that `onWait` hears of every failure.
 */
export async function despiteLoad<T>(
  read: () => Promise<T>,
  { signal, timers, wait }: WaitOptions & { readonly timers: Timers },
): Promise<T> {
  const retry = new Retry(DELAYS.startUp, { timers }, signal);
  for (let tries = 1; ; tries++) {
    try {
      return await read();
    } catch (error) {
      const isOver = wait === true || tries === BUSY_TRIES_MAX || signal?.aborted === true;
      if (isOver || !(error instanceof CoordinationError) || !isFromLoad(error)) throw error;
      const { retryAfterMs: statedMs = 0 } = error.refusal;
      await retry.wait(statedMs, statedMs);
    }
  }
}

export function isFromLoad({ attempts, reason }: CoordinationError): boolean {
  if (!PASSING.has(reason)) return false;
  // A pause of this process may have left time for one attempt only.
  if (attempts.length <= 1) return true;
  return attempts.some((one) => one.reason === "OVERLOADED" || one.elapsedMs >= BUSY_MS);
}

function mayPass({ reason, refusal }: CoordinationError): boolean {
  return PASSING.has(reason) || (reason === "NODE_ID_TAKEN" && refusal.retryAfterMs !== undefined);
}
