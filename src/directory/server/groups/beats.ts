/**
 * When watches are told that there is something new: at once, as long as that takes little time.
 * What comes while many are told waits for the next beat and goes in one frame, so that watches
 * have a bounded part of the thread that also keeps leases alive (law 22).
 */

import type { Revision } from "../../../common/base/brands.ts";
import { TokenBucket } from "../../../common/base/time/token-bucket.ts";
import type { Clock, Timers } from "../../replica/ports.ts";

/** Told in one turn of the event loop; the sockets are read between two turns. */
const TURN = 64;
/** After each beat, times as long as it took: watches have a quarter of the thread. */
const REST = 3;
/** Other work that came between must not count as theirs for long. */
const REST_MS_MAX = 100;
/**
 * A hand-over is a few changes in a row, and its range is closed until the last has been told. So
 * some short rests are skipped, which gives watches at most 4 % more of the thread.
 */
const SKIPS = { perSecond: 5, burst: 8 };
const SKIPPED_MS_MAX = 24;

export class Beats {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #listeners = new Set<() => void>();
  readonly #skips: TokenBucket;
  #isResting = false;
  #hasNews = false;
  #horizon: Revision | undefined;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
    this.#skips = new TokenBucket({ ...SKIPS, nowMs: clock.nowMs() });
  }

  /** The answer stops it. */
  listen(run: () => void): () => void {
    this.#listeners.add(run);
    return () => this.#listeners.delete(run);
  }

  tell(): void {
    if (this.#isResting) this.#hasNews = true;
    else if (this.#listeners.size > 0) this.#beat();
  }

  /**
   * The revision up to which watches should read now. All watches of one beat stop where the first
   * of them did, so they stay level and share their frames. It is below `newest` only while another
   * beat is certain to follow.
   */
  horizon(newest: Revision): Revision {
    if (this.#horizon === undefined || !this.#hasNews) this.#horizon = newest;
    return this.#horizon;
  }

  #beat(): void {
    this.#horizon = undefined;
    this.#isResting = true;
    // Telling one may end others.
    this.#tell(Array.from(this.#listeners), this.#clock.nowMs());
  }

  #tell(listeners: readonly (() => void)[], startMs: number): void {
    for (const run of listeners.slice(0, TURN)) run();
    // By then their frames are written.
    this.#timers.afterReading(() => {
      if (listeners.length > TURN) return this.#tell(listeners.slice(TURN), startMs);
      const restMs = Math.min(REST * (this.#clock.nowMs() - startMs), REST_MS_MAX);
      if (restMs < 1 || (restMs <= SKIPPED_MS_MAX && this.#skips.tryTake(this.#clock.nowMs())))
        this.#goOn();
      else this.#timers.after(restMs, () => this.#goOn());
    });
  }

  #goOn(): void {
    this.#isResting = false;
    if (!this.#hasNews) return;
    this.#hasNews = false;
    this.tell();
  }
}
