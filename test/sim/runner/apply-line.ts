/**
 * The line in which the groups of a simulated server wait to apply. Applying takes no virtual time,
 * so nobody would ever wait there; held up, as by other groups with long logs, a replica goes on
 * hearing, committing and fetching snapshots while its machine falls behind.
 */

import { ApplySlices } from "../../../src/directory/replica/apply/apply-slices.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";

export class ApplyLine {
  readonly slices: ApplySlices;
  readonly #clock: ProcessClock;
  #isHeld = false;
  #nextTurn: (() => void) | undefined;

  constructor(clock: ProcessClock) {
    this.#clock = clock;
    const afterReading = (run: () => void): void => {
      if (this.#isHeld) this.#nextTurn = run;
      else clock.afterReading(run);
    };
    this.slices = new ApplySlices({ clock, timers: { afterReading } });
  }

  /** Nothing is applied until the next release, which comes after so long at the latest. */
  holdUp(ms: number): void {
    this.#isHeld = true;
    this.slices.join(() => {});
    this.#clock.after(ms, () => this.release());
  }

  release(): void {
    if (this.#nextTurn !== undefined) this.#clock.afterReading(this.#nextTurn);
    this.#nextTurn = undefined;
    this.#isHeld = false;
  }
}
