/**
 * Limits how many attempts begin in one turn of the event loop. A process that started thousands at
 * once would read no answer until all were sent. By then their timeouts would have passed, and it
 * would repeat them all, for ever, at a node that had answered each in time.
 */

import type { Timers } from "../ports.ts";

/** Sending this many takes a few tens of milliseconds. */
export const ATTEMPTS_PER_TURN = 128;

export class TurnQuota {
  readonly #timers: Timers;
  readonly #waiting: (() => void)[] = [];
  #used = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Undefined: the attempt may begin now. Otherwise it waits, behind those that came before. */
  take(): Promise<void> | undefined {
    if (this.#used === ATTEMPTS_PER_TURN) {
      return new Promise((resolve) => void this.#waiting.push(resolve));
    }
    if (this.#used++ === 0) this.#timers.afterReading(() => this.#nextTurn());
    return undefined;
  }

  #nextTurn(): void {
    const next = this.#waiting.splice(0, ATTEMPTS_PER_TURN);
    this.#used = next.length;
    if (next.length > 0) this.#timers.afterReading(() => this.#nextTurn());
    for (const begin of next) begin();
  }
}
