/**
 * How long the ranges of a stopping node may wait for their next owners (decision 0117). They wait
 * for turns to restart, and for slow successors to load earlier ranges. The node serves them
 * meanwhile, and tells the planner in its readiness reports when they can wait no longer.
 */

import type { ReportReadinessRequest } from "../../../common/wire/api.ts";
import type { Clock } from "../../client/ports.ts";
import type { Participants } from "../ranges/participants.ts";
import type { RangeTable } from "../ranges/range-table.ts";

/** A stop keeps so much of its time for the hand-overs that have been waiting. */
const LAST_HAND_OVERS_MS = 2_000;
/** Docker kills a process this long after SIGTERM, unless it is told otherwise. */
const ASSUMED_STOP_MS = 10_000;

type StopReport = Pick<ReportReadinessRequest, "canPaceStop" | "isOutOfTime">;

export class StopTime {
  readonly #clock: Clock;
  readonly #ranges: RangeTable;
  readonly #participants: Participants;
  #outOfTimeAtMs = Infinity;
  /** Pacing must not delay the last flush beyond this time. */
  #flushedByMs = Infinity;

  constructor(clock: Clock, ranges: RangeTable, participants: Participants) {
    this.#clock = clock;
    this.#ranges = ranges;
    this.#participants = participants;
  }

  get hasBegun(): boolean {
    return this.#outOfTimeAtMs < Infinity;
  }

  /**
   * `isStated`: the application has chosen `timeoutMs`, so its supervisor is known to allow that.
   * A further call can only shorten the stop.
   */
  begin(timeoutMs: number, isStated: boolean): void {
    const nowMs = this.#clock.nowMs();
    const allowedMs = isStated ? timeoutMs : Math.min(timeoutMs, ASSUMED_STOP_MS);
    this.#outOfTimeAtMs = Math.min(this.#outOfTimeAtMs, nowMs + timeoutMs - LAST_HAND_OVERS_MS);
    // The second half is kept for requests and flushes that are slower than those so far.
    this.#flushedByMs = Math.min(this.#flushedByMs, nowMs + allowedMs / 2);
  }

  /** The fields of the next readiness report. */
  report(): StopReport {
    const isOutOfTime = this.#clock.nowMs() >= this.#outOfTimeAtMs;
    return {
      isOutOfTime: isOutOfTime || undefined,
      canPaceStop: (!isOutOfTime && this.#canWait()) || undefined,
    };
  }

  #canWait(): boolean {
    const { isClosing, pace, shards } = this.#ranges;
    // The node has stopped serving its ranges, as a worker does at the start of its stop.
    if (isClosing) return false;
    if (!this.hasBegun || !this.#participants.canFlush) return true;
    const leases = shards.flatMap(({ keeper }) => [...keeper.leases]);
    const rangeCount = leases.reduce((sum, { rangeIds }) => sum + rangeIds.size, 0);
    return (
      rangeCount === 0 || this.#clock.nowMs() + pace.expectedMs(rangeCount) < this.#flushedByMs
    );
  }
}
