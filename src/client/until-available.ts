/**
 * Waiting for the cluster at start-up. In a container platform, a node may well start before the
 * servers do, or before the leases of its own previous container have ended.
 */

import { CoordinationError } from "./errors.ts";
import type { Timers } from "./ports.ts";
import { sleep } from "./wait.ts";

const RETRY_MS = 500;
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
  const isOver = (): boolean => wait !== true || signal?.aborted === true;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (isOver() || !(error instanceof CoordinationError) || !mayPass(error)) throw error;
      onWait?.(error);
      await sleep(timers, error.refusal.retryAfterMs || RETRY_MS, signal);
      if (isOver()) throw error;
    }
  }
}

function mayPass({ reason, refusal }: CoordinationError): boolean {
  return PASSING.has(reason) || (reason === "NODE_ID_TAKEN" && refusal.retryAfterMs !== undefined);
}
