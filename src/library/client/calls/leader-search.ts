/**
 * Moves a load balancer's connection away from a server that is cut off from its peers (law 43).
 * Such a server still answers, so its connection is never silent, and a balancer reroutes only new
 * connections. The client may have no other way to the cluster.
 *
 * If the server knows no leader some time after a failed call, a spare connection is dialled. It
 * takes over only if it leads to a server that knows more leaders.
 */

import type { ServerChannel } from "../channel.ts";
import type { Clock, Timers } from "../ports.ts";
import { limited, sleep } from "../wait.ts";

/** An election is over by then. The wait doubles while no server knows a leader. */
const WAIT_MS_MIN = 500;
const WAIT_MS_MAX = 8_000;
/** A balancer may give the spare the same server again, until its health check fails. */
const QUICK_TRIES = 6;
/** From this try on, the wait is at its maximum. */
const SLOW_TRIES = QUICK_TRIES + Math.log2(WAIT_MS_MAX / WAIT_MS_MIN);
/** After so long without a failed call, the next one belongs to another outage. */
const FORGET_MS = 15_000;
const STATUS_MS = 2_000;

export interface LeaderSearchOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly current: () => ServerChannel;
  readonly dial: () => ServerChannel;
  readonly replace: (spare: ServerChannel) => void;
  /** A renewal is waiting there. It is not repeated, so it causes no further search. */
  readonly isRenewing?: () => boolean;
}

export class LeaderSearch {
  readonly #with: LeaderSearchOptions;
  readonly #closed = new AbortController();
  #isRunning = false;
  #missCount = 0;
  #endedAtMs = -Infinity;

  constructor(options: LeaderSearchOptions) {
    this.#with = options;
  }

  /** After an answer that is only late, a search begins only if there has been none for a while. */
  begin(after?: "late"): void {
    const { clock } = this.#with;
    const isTooSoon = after === "late" && clock.nowMs() - this.#endedAtMs < WAIT_MS_MAX;
    if (this.#isRunning || isTooSoon) return;
    this.#isRunning = true;
    if (clock.nowMs() - this.#endedAtMs > FORGET_MS) this.#missCount = 0;
    // A user's own channel may throw, which its calls report.
    const compared = this.#compare().catch(() => false);
    void compared.then((isSettled) => {
      this.#missCount = isSettled ? 0 : this.#missCount + 1;
      this.#endedAtMs = clock.nowMs();
      this.#isRunning = false;
      const isWanted = !isSettled && !this.#closed.signal.aborted && this.#with.isRenewing?.();
      if (isWanted === true) this.begin();
    });
  }

  close(): void {
    this.#closed.abort();
  }

  /** False: the connection may still lead to a server without a leader. */
  async #compare(): Promise<boolean> {
    const { current, dial, replace, timers } = this.#with;
    const waitMs = WAIT_MS_MIN * 2 ** Math.max(0, this.#missCount - QUICK_TRIES);
    await sleep(timers, Math.min(waitMs, WAIT_MS_MAX), this.#closed.signal);
    const channel = current();
    const missing = await this.#missingLeaders(channel);
    // A server that is too slow for the status must not be asked again and again.
    if (missing === undefined) this.#missCount = Math.max(this.#missCount, SLOW_TRIES);
    if (missing === undefined || missing === 0) return missing === 0;
    const spare = dial();
    const missingThere = await this.#missingLeaders(spare).catch(() => undefined);
    const isBetter = (missingThere ?? Infinity) < missing;
    if (isBetter && channel === current()) replace(spare);
    else spare.close();
    return isBetter;
  }

  /** How many of its groups the server knows no leader of. Undefined: no answer, or closed. */
  async #missingLeaders({ services }: ServerChannel): Promise<number | undefined> {
    const { signal } = this.#closed;
    if (signal.aborted) return undefined;
    const asked = services.cluster.getStatus({}, { timeoutMs: STATUS_MS, signal });
    const ended = await limited(asked, this.#with.timers, STATUS_MS, signal);
    if (this.#closed.signal.aborted || ended.kind !== "answered") return undefined;
    if (!ended.value.ok) return undefined;
    const { abstention, groups } = ended.value.value;
    if (abstention !== undefined) return Infinity;
    return groups.filter(({ leaderServerId }) => leaderServerId === undefined).length;
  }
}
