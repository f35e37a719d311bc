/**
 * Renewals that the process asks for, on behalf of one range. Each is the session's next renewal,
 * sent early (law 8); what is the range's own is the answer. One that was under way at the asking
 * does not count: its lease is counted from before (law 10).
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import { Waker } from "../../client/wait.ts";
import type { GroupContext } from "../group/group-context.ts";
import type { SentRenewal } from "../leases/lease-steps.ts";

type Context = Pick<GroupContext, "clock" | "stopped" | "timers">;

interface Asked {
  readonly atMs: MonotonicMs;
  readonly waker: Waker;
  readonly rangeId: string;
  isExtended?: boolean;
}

export class AskedRenewals {
  readonly #with: Context;
  readonly #waiting = new Set<Asked>();

  constructor(context: Context) {
    this.#with = context;
  }

  /** Whether the next renewal extends the range; undefined: none was answered in time. */
  async next(rangeId: string, withinMs: number): Promise<boolean | undefined> {
    const { clock, stopped, timers } = this.#with;
    const asked: Asked = { atMs: clock.nowMs(), waker: new Waker(), rangeId };
    this.#waiting.add(asked);
    await asked.waker.pause(timers, withinMs, stopped);
    this.#waiting.delete(asked);
    return asked.isExtended;
  }

  onRenewed(
    { firstSentMs, madeMs = firstSentMs }: SentRenewal,
    isExtended: (rangeId: string) => boolean,
  ): void {
    for (const asked of this.#waiting) {
      if (asked.atMs > madeMs) continue;
      asked.isExtended = isExtended(asked.rangeId);
      asked.waker.wake();
    }
  }
}
