/**
 * Tells when this server has many clients and little time (decision 0092). A client that waits for
 * an answer adds calls: hedges, probes and retries. A thousand such clients would keep a server
 * overloaded long after the cause has gone, so its answers ask them for patience.
 */

import { PATIENCE_MS_MAX } from "../../../../common/wire/limits.ts";

/** One added call from each client in this time is at most 333 a second in all. */
const PATIENCE_MS_PER_CONNECTION = 3;
/** Clients wait this long by themselves. */
const PATIENCE_MS_MIN = 500;
/** Above this share of the time, the main thread has no room for twice the calls. */
const BUSY_SHARE = 0.5;
/** The share is taken over at least this time, so that one long turn does not count. */
const WINDOW_MS = 1_000;

/** How long the event loop has worked and waited so far. Waiting for a core counts as work. */
export interface LoopTimes {
  readonly active: number;
  readonly idle: number;
}

/** Whether so many connections can make a server ask for patience. */
export function mayCrowd(connectionCount: number): boolean {
  return PATIENCE_MS_PER_CONNECTION * connectionCount > PATIENCE_MS_MIN;
}

export class Crowding {
  /** For the header of each answer. undefined: clients need no more patience than usual. */
  patienceMs: number | undefined;
  #since: LoopTimes;
  #isBusy = false;

  constructor(now: LoopTimes) {
    this.#since = now;
  }

  review(connectionCount: number, now: LoopTimes): void {
    const [activeMs, idleMs] = [now.active - this.#since.active, now.idle - this.#since.idle];
    if (activeMs + idleMs >= WINDOW_MS) {
      this.#isBusy = activeMs > BUSY_SHARE * (activeMs + idleMs);
      this.#since = now;
    }
    const wantedMs = Math.min(PATIENCE_MS_MAX, PATIENCE_MS_PER_CONNECTION * connectionCount);
    this.patienceMs = this.#isBusy && mayCrowd(connectionCount) ? wantedMs : undefined;
  }
}
