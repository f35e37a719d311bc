/**
 * The last request of the shard's leader for a report (decision 0090). The watch brings it at once,
 * and the answer to each renewal repeats it in case the watch is stuck (decision 0090). A node's
 * rest from its reports is short unless its watch sends progress as often as it has announced.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { RenewAnswer, WatchFrame } from "../../../common/wire/api.ts";
import type { Clock } from "../../client/ports.ts";

/** The interval of progress frames that announce no other. */
const PROGRESS_MS = 2_000;
const LATE_FRAME_MS = 1_000;

export class Summons {
  /** Of the last summons. undefined: no server has said. */
  revision: Revision | undefined;
  /** Of the server that has told of it. */
  term = 0;
  /** When it was told, or before that, when the watch fell silent. */
  sinceMs: number = -Infinity;
  /** After this time a summons may have been missed. */
  knownUntilMs: number = -Infinity;
  onChange: () => void = () => {};
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  onFrame(frame: WatchFrame): void {
    if (frame.summonedRevision === undefined) return;
    this.#note(frame);
    this.knownUntilMs = this.#clock.nowMs() + (frame.nextFrameMs ?? PROGRESS_MS) + LATE_FRAME_MS;
  }

  onRenewed(answer: RenewAnswer): void {
    this.#note(answer);
  }

  /** A replica that has restarted states a later summons than the others, so the highest counts. */
  #note({ header, summonedRevision }: RenewAnswer | WatchFrame): void {
    if (summonedRevision === undefined || summonedRevision <= (this.revision ?? -1)) return;
    this.sinceMs = Math.min(this.#clock.nowMs(), this.knownUntilMs);
    [this.revision, this.term] = [summonedRevision, header.term];
    this.onChange();
  }
}
