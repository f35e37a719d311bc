/**
 * What a seat's watch says about the wish of the shard's leader for a report (decision 0090). A
 * node may rest from its reports only while the watch keeps saying that there is no new one.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { WatchFrame } from "../../../common/wire/api.ts";
import type { Clock } from "../../client/ports.ts";

/** A quiet watch has a frame every 2 s. */
const HEARD_FOR_MS = 3_000;

export class Summons {
  /** Of the last summons. undefined: no server has said, perhaps because all are too old. */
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

  onFrame({ header, summonedRevision }: WatchFrame): void {
    if (summonedRevision === undefined) return;
    const nowMs = this.#clock.nowMs();
    const sinceMs = Math.min(nowMs, this.knownUntilMs);
    this.knownUntilMs = nowMs + HEARD_FOR_MS;
    if (summonedRevision === this.revision) return;
    [this.revision, this.term, this.sinceMs] = [summonedRevision, header.term, sinceMs];
    this.onChange();
  }
}
