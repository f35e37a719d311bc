/**
 * What was admitted under one hold and has not ended yet: a hand-over waits for it (law 12). Of a
 * hold and not of a range: after a lapse a new count begins.
 */
export class HoldWork {
  /** Requests admitted since the last load report. */
  unreported = 0;
  /** Under holds that a split or a merge has made this one from. */
  readonly #earlier: readonly HoldWork[];
  #count = 0;
  #whenIdle: Set<() => void> | undefined;

  constructor(earlier?: readonly HoldWork[]) {
    this.#earlier = earlier ? [...new Set(earlier.flatMap((work) => work.#open()))] : NONE;
  }

  get count(): number {
    return this.#earlier.reduce((sum, work) => sum + work.#count, this.#count);
  }

  /** One request more, to be ended once. */
  begin(): this {
    this.#count++;
    return this;
  }

  end(): void {
    this.#count--;
    const runs = this.#whenIdle;
    if (this.#count > 0 || runs === undefined) return;
    this.#whenIdle = undefined;
    for (const run of runs) run();
  }

  /**
   * Calls back once, when nothing is under way any more, each function once; also when that is so
   * of one hold that this one was made from.
   */
  whenIdle(run: () => void): void {
    const open = this.#open();
    if (open.length === 0) run();
    for (const work of open) {
      work.#whenIdle ??= new Set();
      work.#whenIdle.add(run);
    }
  }

  #open(): readonly HoldWork[] {
    return [this, ...this.#earlier].filter((work) => work.#count > 0);
  }
}

const NONE: readonly HoldWork[] = [];
