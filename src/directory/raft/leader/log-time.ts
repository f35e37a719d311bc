/**
 * Log time: the leader's clock for the entries it appends (law 7).
 *
 * On winning, the base is the time of the log's last entry and the stopwatch starts. Within one
 * tick it advances by at most two tick intervals, so a jump or a freeze of the host's clock can
 * only slow log time down; a reading that goes back advances it by nothing. While the host of an
 * idle group sleeps through ticks, it advances by less than the guard time from one to the next.
 */

import { assert } from "../../../common/base/assert.ts";
import type { LogTimeMs, MonotonicMs } from "../../../common/base/brands.ts";
import { GUARD_MS } from "../../../common/base/time/lease-timing.ts";

/** Most tick intervals that one tick may add. Two: a late tick is made good, a stall is not. */
export const TICK_ADVANCE_MAX = 2;

/** The most that it gains in one sleep. */
const SLEEP_ADVANCE_MS_MAX = GUARD_MS - 1;

export class LogTimeClock {
  readonly #advanceMaxMs: number;
  /** Time of the last entry plus what the stopwatch has counted; fractions are kept here only. */
  #timeMs: number;
  #readAtMs: MonotonicMs;
  /** What is left of this tick's allowance. */
  #leftMs: number;

  constructor(start: { lastTimeMs: LogTimeMs; nowMs: MonotonicMs; tickMs: number }) {
    this.#timeMs = start.lastTimeMs;
    this.#readAtMs = start.nowMs;
    this.#leftMs = this.#advanceMaxMs = TICK_ADVANCE_MAX * start.tickMs;
  }

  /** Counts the time since the last reading. */
  read(nowMs: MonotonicMs): void {
    const elapsedMs = Math.max(0, nowMs - this.#readAtMs);
    const allowedMs = Math.min(elapsedMs, this.#leftMs);
    assert(allowedMs >= 0, "log time never goes back (R3)");
    this.#readAtMs = nowMs;
    this.#timeMs += allowedMs;
    this.#leftMs -= allowedMs;
  }

  /** A tick has ended: the next one has its own allowance. */
  startTick(maySleep = false): void {
    this.#leftMs = maySleep ? SLEEP_ADVANCE_MS_MAX : this.#advanceMaxMs;
  }

  /** The time until the next tick does not count. */
  hold(): void {
    this.#leftMs = 0;
  }

  /** What an entry that is appended now carries. */
  get timeMs(): LogTimeMs {
    return Math.floor(this.#timeMs) as LogTimeMs;
  }

  /** The state as numbers, for the canonical form. */
  get parts(): readonly number[] {
    return [this.#timeMs, this.#readAtMs, this.#leftMs];
  }

  clone(): LogTimeClock {
    const copy = new LogTimeClock({
      lastTimeMs: 0 as LogTimeMs,
      nowMs: this.#readAtMs,
      tickMs: this.#advanceMaxMs / TICK_ADVANCE_MAX,
    });
    copy.#timeMs = this.#timeMs;
    copy.#leftMs = this.#leftMs;
    return copy;
  }
}
