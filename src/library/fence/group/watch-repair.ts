/**
 * Restarts a watch that does not come to show what a renewal has told of, or needs. The silence
 * that ends a stream is longer than most leases, so ranges granted meanwhile would lapse. The next
 * server may be as silent, or slow: each gets twice the time of the one before, up to a limit.
 * A watch that is delivering a large change is left alone, because a restart would begin it anew.
 * While renewals are late too, the watch is probably only slow, and gets more time (law 51).
 */

import { afterListening } from "../../client/calls/own-time.ts";
import type { RenewAnswer, WatchFrame } from "../../../common/wire/api.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { GroupContext } from "./group-context.ts";

/**
 * How long a watch may lag behind a renewal's answer; a healthy one takes some ms. With the third
 * of a lease between renewals it leaves time to take over what was granted before that lapses.
 */
const WATCH_LAG_MS_MAX = 1_000;
const WATCH_LAG_OF_LEASE = 1 / 4;
/** For a server to send the first part of a snapshot. */
const WATCH_REFRESH_MS_MAX = 2_000;
/** A frame with this many ranges shows that the watch is working through a large change. */
const BUSY_RANGES = 100;

export class WatchRepair {
  readonly #with: GroupContext;
  readonly #keeper: LeaseKeeper;
  #cancel: (() => void) | undefined;
  /** The view must come to show this. */
  #wanted = 0;
  #busyAtMs = -Infinity;
  /** The last frame announced a long pause, so only renewals can show that the watch is stuck. */
  #isSparse = false;

  constructor(context: GroupContext, keeper: LeaseKeeper) {
    this.#with = context;
    this.#keeper = keeper;
  }

  /** Restarts the watch unless the view reaches this revision soon. */
  expect(revision: number): void {
    this.#wanted = Math.max(this.#wanted, revision);
    if (this.#cancel !== undefined || (this.#keeper.asOf ?? 0) >= this.#wanted) return;
    this.#arm(Math.min(WATCH_LAG_MS_MAX, this.#shortestLeaseMs() * WATCH_LAG_OF_LEASE));
  }

  /** A watch with ordinary progress may skip an Accept for 2 s, and must not be blamed for that. */
  onRenewed({ changedRevision, changes }: RenewAnswer): void {
    const told = changes.at(-1)?.revision;
    if (told !== undefined) this.expect(told);
    if (this.#isSparse && changedRevision !== undefined) this.expect(changedRevision);
  }

  /** Restarts the watch now, unless it is busy. */
  restart(): void {
    const isBusy = this.#with.clock.nowMs() - this.#busyAtMs < WATCH_REFRESH_MS_MAX;
    if (!isBusy && !this.#keeper.isReading) this.#with.restartWatch();
  }

  /** A frame, or a part of one, has arrived or been read. */
  onFrame(frame: WatchFrame): void {
    this.#isSparse = frame.nextFrameMs !== undefined;
    if (rangeCount(frame) >= BUSY_RANGES) this.#busyAtMs = this.#with.clock.nowMs();
    if ((this.#keeper.asOf ?? 0) >= this.#wanted) this.stop();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #arm(withinMs: number, waitedMs = 0): void {
    const { lateness, stopped } = this.#with;
    this.#cancel = afterListening(this.#with, withinMs, () => {
      if (stopped.aborted) return;
      const leftMs = lateness.isLate ? lateness.shareMs - waitedMs - withinMs : 0;
      if (leftMs > 0) return this.#arm(Math.min(leftMs, WATCH_LAG_MS_MAX), waitedMs + withinMs);
      this.restart();
      this.#arm(Math.min(2 * (waitedMs + withinMs), lateness.shareMs));
    });
  }

  #shortestLeaseMs(): number {
    return Math.min(...[...this.#keeper.durations.values()].map(({ durationMs }) => durationMs));
  }
}

function rangeCount(frame: WatchFrame): number {
  if (frame.kind === "progress") return 0;
  if (frame.kind === "snapshot") return frame.ranges.length;
  return frame.revisions.reduce((sum, { changes }) => sum + changes.length, 0);
}
