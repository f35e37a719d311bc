/**
 * Ranges that were given up here, and perhaps not yet at the directory: renewals except them until
 * the view shows that they are no longer ours.
 */

import type { Revision } from "../../base/brands.ts";
import { joinSpans, spanCovers, spansOverlap } from "../../base/span.ts";
import type { KeyspaceSpan, RangeRecord } from "../../wire/api.ts";
import { exceptionsFor } from "./exceptions.ts";
import type { WatchView } from "./watch-view.ts";

export class GivenUpRanges {
  readonly #byRange = new Map<string, RangeRecord>();

  note(record: RangeRecord): void {
    this.#byRange.set(record.descriptor.rangeId, record);
  }

  delete(rangeId: string): void {
    this.#byRange.delete(rangeId);
  }

  /** Notes and answers those that splits and merges have made of nothing but these ranges. */
  follow(records: readonly RangeRecord[]): readonly RangeRecord[] {
    const heirs = records.filter((record) => this.#isHeir(record));
    for (const heir of heirs) this.note(heir);
    return heirs;
  }

  #isHeir({ descriptor }: RangeRecord): boolean {
    const { descriptorRevision, epoch, keyspace, rangeId, span } = descriptor;
    const known = this.#byRange.get(rangeId)?.descriptor.descriptorRevision ?? 0;
    if (descriptorRevision <= Math.max(known, epoch)) return false;
    const parts = [...this.#byRange.values()]
      .map((record) => record.descriptor)
      .filter((part) => part.keyspace === keyspace && spansOverlap(part.span, span));
    return (
      parts.some((part) => part.epoch === epoch) &&
      joinSpans(parts.map((part) => part.span)).some((joined) => spanCovers(joined, span))
    );
  }

  /** What renewals leave out: these, and some more. */
  exceptions(more: readonly RangeRecord[]): readonly KeyspaceSpan[] {
    return exceptionsFor([...this.#byRange.values(), ...more]);
  }

  /** Whether a merge has added keys to it, so that the directory refuses what it is told of it. */
  hasGrown({ descriptor }: RangeRecord): boolean {
    const given = this.#byRange.get(descriptor.rangeId)?.descriptor;
    const isOlder = given !== undefined && given.descriptorRevision < descriptor.descriptorRevision;
    return isOlder && !spanCovers(given.span, descriptor.span);
  }

  /** What the view no longer shows, and never will again, needs no exception. */
  forget(view: WatchView, asOf: Revision): void {
    for (const [rangeId, record] of this.#byRange) {
      const shown = view.get(rangeId)?.descriptor.epoch;
      const isOver = asOf >= shownFrom(record) && shown !== record.descriptor.epoch;
      if (isOver) this.#byRange.delete(rangeId);
    }
  }
}

/**
 * A view as of this revision, or a later one, shows the record or what has become of it. That can
 * be long after its grant: a renewal tells of a split before the watch does.
 */
export function shownFrom({ descriptor }: RangeRecord): Revision {
  return descriptor.descriptorRevision;
}
