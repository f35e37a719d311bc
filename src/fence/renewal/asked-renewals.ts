/**
 * Renewals that the process asks for, on behalf of one range. Each is the session's next renewal,
 * sent early (law 8); what is the range's own is the answer. One that was under way at the asking
 * does not count: its lease is counted from before (law 10).
 */

import type { MonotonicMs } from "../../base/brands.ts";
import { Waker } from "../../client/wait.ts";
import type { GroupContext } from "../group/group-context.ts";
import type { SentRenewal } from "../leases/renewal.ts";

type Context = Pick<GroupContext, "clock" | "stopped" | "timers">;

interface Asked {
  readonly atMs: MonotonicMs;
  readonly waker: Waker;
  extended: ReadonlySet<string> | undefined;
}

export class AskedRenewals {
  readonly #with: Context;
  readonly #waiting = new Set<Asked>();

  constructor(context: Context) {
    this.#with = context;
  }

  /** The ids that the next renewal extends; undefined: none was answered in time. */
  async next(withinMs: number): Promise<ReadonlySet<string> | undefined> {
    const { clock, stopped, timers } = this.#with;
    const asked: Asked = { atMs: clock.nowMs(), waker: new Waker(), extended: undefined };
    this.#waiting.add(asked);
    await asked.waker.pause(timers, withinMs, stopped);
    this.#waiting.delete(asked);
    return asked.extended;
  }

  onRenewed({ firstSentMs, madeMs = firstSentMs }: SentRenewal, rangeIds: readonly string[]): void {
    if (this.#waiting.size === 0) return;
    const extended = new Set(rangeIds);
    for (const asked of this.#waiting) {
      if (asked.atMs > madeMs) continue;
      asked.extended = extended;
      asked.waker.wake();
    }
  }
}
