/**
 * Property 28: who leads and gets nothing on its disk gives up its office within a bound, counted
 * in its own ticks. (Whose loop stands still has none: convergence.ts sees that nobody follows it.)
 */

import type { LogIndex, ServerId } from "../../../src/common/base/brands.ts";
import type { Step } from "../properties/group-history.ts";
import { must } from "../properties/must.ts";

interface Waiting {
  readonly persistedIndex: LogIndex;
  ticks: number;
}

export class StalledLeadersChecker {
  readonly #ticksMax: number;
  /** Leaders with entries on the way to the disk, and since when none of them has got there. */
  readonly #waiting = new Map<ServerId, Waiting>();

  constructor(ticksMax: number) {
    this.#ticksMax = ticksMax;
  }

  onStep({ server, input, after }: Step): void {
    const { lastIndex, persistedIndex, role, term } = after;
    if (role !== "leader" || persistedIndex === lastIndex) {
      this.#waiting.delete(server);
      return;
    }
    const known = this.#waiting.get(server);
    if (known?.persistedIndex !== persistedIndex) {
      this.#waiting.set(server, { persistedIndex, ticks: 0 });
    } else if (input.kind === "tick") {
      const ticks = ++known.ticks;
      const isInTime = ticks <= this.#ticksMax;
      must(isInTime, 28, `server ${server} leads term ${term}, its disk stands for ${ticks} ticks`);
    }
  }
}
