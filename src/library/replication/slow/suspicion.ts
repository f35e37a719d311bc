/**
 * Whether a node or a link counts as slow. That takes a while to begin, and ends after a time
 * without bad measurements, which doubles with each relapse (law 43).
 */

const NOTICE_MS = 10_000;
const PROBATION_MS = 30_000;
const PROBATION_MS_MAX = 480_000;
/** A relapse after so long starts with the shortest probation again. */
const MEMORY_MS = 1_800_000;

export class Suspicion {
  /** With the measurements from when it began. undefined: it does not count as slow. */
  why: string | undefined;
  /** The time with bad measurements, less the time with good ones. */
  #badMs = 0;
  #goodMs = Infinity;
  #probationMs = 0;

  /** Takes the finding of the last `forMs`, and returns whether `why` has changed. */
  note(finding: string | undefined, forMs: number): boolean {
    if (this.why !== undefined) {
      this.#goodMs = finding === undefined ? this.#goodMs + forMs : 0;
      return this.#goodMs >= this.#probationMs && this.lift();
    }
    this.#goodMs += forMs;
    this.#badMs = Math.max(0, this.#badMs + (finding === undefined ? -forMs : forMs));
    if (this.#badMs < NOTICE_MS) return false;
    const isRelapse = this.#goodMs < MEMORY_MS;
    this.#probationMs = isRelapse
      ? Math.min(2 * this.#probationMs, PROBATION_MS_MAX)
      : PROBATION_MS;
    [this.why, this.#badMs, this.#goodMs] = [finding, 0, 0];
    return true;
  }

  /** Returns whether `why` has changed. */
  lift(): boolean {
    const wasSlow = this.why !== undefined;
    this.why = undefined;
    return wasSlow;
  }
}
