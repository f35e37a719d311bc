/**
 * What a seat's watch says about the wish of the shard's leader for a report (decision 0090). A
 * node may rest from its reports only while the watch keeps saying that there is no new one.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { WatchFrame } from "../../../common/wire/api.ts";
import type { GroupContext } from "./group-context.ts";

/** A quiet watch has a frame every 2 s. */
const HEARD_FOR_MS = 3_000;

export class Summons {
  /** Of the last summons. undefined: no server has said, perhaps because all are too old. */
  revision: Revision | undefined;
  /** Of the server that has told of it. */
  term = 0;
  /** After this time a summons may have been missed. */
  knownUntilMs: number = -Infinity;
  onChange: () => void = () => {};
  readonly #with: Pick<GroupContext, "client" | "clock">;

  constructor(context: Pick<GroupContext, "client" | "clock">) {
    this.#with = context;
  }

  onFrame({ header, summonedRevision }: WatchFrame): void {
    if (summonedRevision === undefined) return;
    const { client, clock } = this.#with;
    this.knownUntilMs = clock.nowMs() + HEARD_FOR_MS + client.patienceMs;
    if (summonedRevision === this.revision) return;
    [this.revision, this.term] = [summonedRevision, header.term];
    this.onChange();
  }
}
