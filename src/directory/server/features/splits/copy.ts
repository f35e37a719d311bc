/**
 * One attempt to copy a span into a new group's log, in parts that are small enough for an entry.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { encode } from "../../../../common/base/codec.ts";
import type { StageSpan } from "../../../machine/shard/split/child.ts";
import { changedRanges } from "../../../machine/shard/split/frozen-span.ts";
import {
  type CarriedItem,
  carriedItemCodec,
  type CarriedRange,
  type FrozenSpan,
} from "../../../machine/shard/split/records.ts";
import { recordBytes } from "../../../machine/shard/types.ts";

/** About a thousand ranges, which take a few milliseconds to apply. */
const PART_BYTES: number = 128 * 1024;

export class SpanCopy {
  readonly #attempt: Revision;
  readonly #stage: (command: StageSpan) => Promise<unknown>;
  #sent: FrozenSpan | undefined;
  #parts = 0;

  /** `stage` resolves when the part is applied. If it rejects, the attempt is over. */
  constructor(attempt: Revision, stage: (command: StageSpan) => Promise<unknown>) {
    this.#attempt = attempt;
    this.#stage = stage;
  }

  /** Sends the ranges that have changed since the last call, then the items. Returns the parts. */
  async send(span: FrozenSpan, allItems: readonly CarriedItem[] = []): Promise<number> {
    const first = this.#parts;
    const ranges: CarriedRange[] = [];
    const items: CarriedItem[] = [];
    let bytes = 0;
    const flush = (): Promise<unknown> => {
      bytes = 0;
      const part = { attempt: this.#attempt, part: this.#parts++ };
      return this.#stage({
        kind: "stageSpan",
        ...part,
        ranges: ranges.splice(0),
        items: items.splice(0),
      });
    };
    for (const range of changedRanges(span, this.#sent)) {
      ranges.push(range);
      bytes += recordBytes(range.record);
      if (bytes >= PART_BYTES) await flush();
    }
    for (const item of allItems) {
      items.push(item);
      bytes += encode(carriedItemCodec, item).length;
      if (bytes >= PART_BYTES) await flush();
    }
    if (bytes > 0) await flush();
    this.#sent = span;
    return this.#parts - first;
  }
}
