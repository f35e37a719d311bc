/**
 * What a seat gives up at its own wish: nothing more is admitted to it already, what was admitted
 * may end, and then the directory is told.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { Waker } from "../../client/wait.ts";
import type { DrainLeft, GroupSeat, KnownRange } from "./group-seat.ts";

/** How often somebody who drains is told how much is left. */
const PROGRESS_MS = 500;

/** Of one group. */
export interface GivenUp {
  readonly group: GroupSeat;
  readonly ranges: readonly KnownRange[];
}

/** Until all that was admitted is finished, or the time for it is up. */
export async function untilDrained(
  given: readonly GivenUp[],
  world: {
    readonly clock: Clock;
    readonly timers: Timers;
    readonly drainMs: number;
    readonly ended: AbortSignal;
  },
  onProgress: (left: DrainLeft) => void,
): Promise<void> {
  const { clock, drainMs, ended, timers } = world;
  const endMs = clock.nowMs() + drainMs;
  const waker = new Waker();
  const onIdle = (): void => waker.wake();
  for (;;) {
    const lefts = given.map(({ group, ranges }) => group.leftOf(ranges, onIdle));
    const requests = lefts.reduce((sum, left) => sum + left.requests, 0);
    const leaseMs = Math.max(...lefts.map((left) => left.remainingMs));
    const remainingMs = Math.max(0, Math.min(leaseMs, endMs - clock.nowMs()));
    onProgress({ requests, remainingMs });
    if (remainingMs === 0 || ended.aborted) return;
    await waker.pause(timers, Math.min(remainingMs, PROGRESS_MS), ended);
  }
}

/** Who closes the seat stops it when this returns: every group is told before one's refusal is. */
export async function tellAll(given: readonly GivenUp[]): Promise<void> {
  const told = await Promise.allSettled(given.map(({ group, ranges }) => group.giveUp(ranges)));
  for (const one of told) if (one.status === "rejected") throw one.reason;
}
