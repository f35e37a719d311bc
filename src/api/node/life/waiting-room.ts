/**
 * The requests that wait at a node while their range changes hands. A caller hears of a grant when
 * the new owner does, so its request arrives before the take-over has ended. A rejection would cost
 * it a backoff that is far longer than the rest of the take-over (decision 0065).
 *
 * A waiting request has not been admitted. It passes every check anew when its range is ready.
 */

import type { Result } from "../../../base/result.ts";
import type { Clock, Timers } from "../../../client/ports.ts";
import { limited } from "../../../client/wait.ts";
import { IN_FLIGHT_MAX, type Patience } from "../../../fence/guard/request-queue.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { JoinOptions } from "../join-options.ts";
import type { RangeTable } from "../ranges/range-table.ts";

/** Half of the time after which a client takes a node for silent. */
const WAIT_MS_MAX = 500;
/** Nothing announces the end of some rare waits, such as that for a hand-over that is put off. */
const LOOK_MS = 25;
/** Waiting requests count as in flight, and must leave room for the ranges that are ready. */
const IN_FLIGHT_SHARE = 1 / 4;

export interface WaitingRoomParts extends Pick<JoinOptions, "maxInFlight" | "mover"> {
  readonly clock: Clock;
  readonly timers: Timers;
}

export class WaitingRoom {
  readonly #parts: WaitingRoomParts;
  readonly #ranges: RangeTable;
  #count = 0;
  #change: { readonly happened: Promise<void>; readonly signal: () => void } | undefined;

  constructor(parts: WaitingRoomParts, ranges: RangeTable) {
    this.#parts = parts;
    this.#ranges = ranges;
  }

  /** Something has happened that requests may have been waiting for. */
  wake(): void {
    const change = this.#change;
    this.#change = undefined;
    // A microtask would overtake the listeners that make a range ready.
    if (change !== undefined) this.#parts.timers.afterReading(change.signal);
  }

  /** Repeats an admission that has just failed, for a short while and as long as there is hope. */
  async retry<T>(
    failure: Result<T, Refusal>,
    admit: () => Result<T, Refusal>,
    { isAbandoned, timeoutMs = Infinity }: Patience,
  ): Promise<Result<T, Refusal>> {
    const { clock, timers } = this.#parts;
    const endMs = clock.nowMs() + Math.min(WAIT_MS_MAX, timeoutMs / 2);
    let admitted = failure;
    while (!admitted.ok && clock.nowMs() < endMs && this.#mayWait(admitted.error)) {
      let signal = (): void => {};
      this.#change ??= { happened: new Promise((resolve) => (signal = resolve)), signal };
      this.#count++;
      await limited(this.#change.happened, timers, Math.min(LOOK_MS, endMs - clock.nowMs()));
      this.#count--;
      if (isAbandoned?.() === true) break;
      admitted = admit();
    }
    return admitted;
  }

  #mayWait({ metadata: { cause, rangeId = "" }, reason }: Refusal): boolean {
    const { clock, maxInFlight = IN_FLIGHT_MAX, mover } = this.#parts;
    // A fault may last, and its requests would take the slots of healthy ranges.
    if (reason !== "TRANSIENT" || cause === "copies" || cause === "unready") return false;
    // A node with a mover also keeps the requests for a range that leaves, and forwards them.
    if (mover !== undefined) return true;
    if (this.#count + 1 > maxInFlight * IN_FLIGHT_SHARE) return false;
    // The request has overtaken this node's watch, or else its epoch is made up.
    if (rangeId === "") return true;
    const sinceMs = this.#ranges.unsettled.get(rangeId) ?? -Infinity;
    return clock.nowMs() - sinceMs < WAIT_MS_MAX;
  }
}
