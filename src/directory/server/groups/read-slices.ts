/**
 * Reads are answered on the thread that also keeps leases alive, and thousands of them may become
 * answerable at one moment: all that waited for one confirmation of the leader. So each turn of the
 * event loop answers a slice of them; the sockets are read after each, and what came in meanwhile
 * goes first: renewals, and what servers tell each other.
 */

import type { Timers } from "../../replica/ports.ts";

/**
 * A look-up costs 1: some tens of microseconds with all that belongs to it. A slice is about as
 * long as one of applying (replica/apply/apply-slices.ts), and holds as many look-ups as a busy
 * client has under way.
 */
export const SLICE_COST = 256;
/** What lists and batches cost by record. */
const RECORDS_PER_COST = 10;

/** Of an answer with so many records. */
export function costOfRecords(count: number): number {
  return 1 + Math.ceil(count / RECORDS_PER_COST);
}

interface Waiting {
  readonly cost: number;
  readonly go: () => void;
}

export class ReadSlices {
  /** Of all reads since the start. */
  totalCost = 0;
  readonly #timers: Pick<Timers, "afterReading">;
  readonly #waiting: Waiting[] = [];
  #spent = 0;
  #isPlanned = false;

  constructor(timers: Pick<Timers, "afterReading">) {
    this.#timers = timers;
  }

  /**
   * undefined: there is room in this turn, go on. Otherwise it resolves in a later one, and what
   * was looked at before may have changed. What costs more than a slice has a turn for itself.
   */
  turn(cost: number): Promise<void> | undefined {
    this.totalCost += cost;
    this.#plan();
    if (this.#waiting.length > 0 || this.#spent >= SLICE_COST) {
      return new Promise((go) => {
        this.#waiting.push({ cost, go });
      });
    }
    this.#spent += cost;
    return undefined;
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#timers.afterReading(() => {
      this.#isPlanned = false;
      this.#spent = 0;
      this.#serve();
    });
  }

  #serve(): void {
    while (this.#spent < SLICE_COST) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      this.#spent += next.cost;
      next.go();
    }
    if (this.#spent > 0) this.#plan();
  }
}
