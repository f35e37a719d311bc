/**
 * The groups of a server apply on one thread. While one has more than fits in a turn of the event
 * loop, all wait in a line, and each turn serves those in front for one slice of time: however many
 * groups replay long logs after a restart, the sockets are read after each slice.
 */

import type { Clock, Timers } from "../ports.ts";

/** Applying in one turn: short beside a tick, long beside the way through the loop. */
export const APPLY_SLICE_MS = 10;

export interface ApplySlicesOptions {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "afterReading">;
}

export class ApplySlices {
  readonly #options: ApplySlicesOptions;
  #waiting: (() => void)[] = [];
  #isPlanned = false;

  constructor(options: ApplySlicesOptions) {
    this.#options = options;
  }

  /** Whoever has something to apply joins the line, too. */
  get hasLine(): boolean {
    return this.#waiting.length > 0;
  }

  /** Runs after the sockets were read, when all that joined before have had their slice. */
  join(run: () => void): void {
    this.#waiting.push(run);
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#options.timers.afterReading(() => {
      this.#isPlanned = false;
      this.#serve();
    });
  }

  /** Who joins again meanwhile has its next slice in a later turn. */
  #serve(): void {
    const { clock } = this.#options;
    const endMs = clock.nowMs() + APPLY_SLICE_MS;
    let count = this.#waiting.length;
    do this.#waiting.shift()?.();
    while (--count > 0 && clock.nowMs() < endMs);
    if (this.hasLine) this.#plan();
  }
}
