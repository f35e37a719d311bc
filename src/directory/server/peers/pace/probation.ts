/**
 * The growing delay after which a server that failed as a leader is given groups again (law 43).
 */

/** The delay after the first failure. Each further one doubles it, up to 16 minutes. */
export const PROBATION_MS = 30_000;
const DOUBLINGS_MAX = 5;
/** So long without a failure, and the earlier ones are forgotten. */
export const FORGIVEN_MS = 1_800_000;

export class Probation {
  readonly #free: number;
  #failures = 0;
  #lastMs = -Infinity;

  /** The first `free` failures cost nothing. */
  constructor(free: number) {
    this.#free = free;
  }

  /** When a failure was last seen. */
  get lastMs(): number {
    return this.#lastMs;
  }

  begin(nowMs: number): void {
    this.#failures = nowMs - this.#lastMs > FORGIVEN_MS ? 1 : this.#failures + 1;
    this.#lastMs = nowMs;
  }

  /** The failure goes on, and the delay counts from its end. */
  extend(nowMs: number): void {
    this.#lastMs = nowMs;
  }

  isRunning(nowMs: number): boolean {
    const doublings = Math.min(this.#failures - this.#free - 1, DOUBLINGS_MAX);
    return doublings >= 0 && nowMs - this.#lastMs < PROBATION_MS * 2 ** doublings;
  }
}
