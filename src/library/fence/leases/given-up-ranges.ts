/**
 * Ranges that were given up here, and perhaps not yet at the directory: renewals except them until
 * the view shows that they are no longer ours.
 */

import type { Epoch, Revision } from "../../../common/base/brands.ts";
import { joinSpans, type Span, spanCovers, spansOverlap } from "../../../common/base/span.ts";
import type { Descriptor, KeyspaceSpan, RangeRecord } from "../../../common/wire/api.ts";
import { EndedEpochs } from "./ended-epochs.ts";
import { BULK_BYTES_MAX, EXCEPT_MAX } from "../../../common/wire/limits.ts";

/** Beside its keys, about. */
const SPAN_BYTES = 8;

interface GivenUp {
  readonly epoch: Epoch;
  readonly seenAt: number;
  readonly descriptor: Descriptor;
}

export class GivenUpRanges extends EndedEpochs<GivenUp> {
  add(record: RangeRecord): void {
    const { descriptor } = record;
    const { epoch, rangeId } = descriptor;
    this.note(rangeId, { epoch, seenAt: shownFrom(record), descriptor });
  }

  /** Notes and answers those that splits and merges have made of nothing but these ranges. */
  follow(records: readonly RangeRecord[]): readonly RangeRecord[] {
    const heirs = records.filter((record) => this.#isHeir(record));
    for (const heir of heirs) this.add(heir);
    return heirs;
  }

  #isHeir({ descriptor }: RangeRecord): boolean {
    const { descriptorRevision, epoch, keyspace, rangeId, span } = descriptor;
    const known = this.byRange.get(rangeId)?.descriptor.descriptorRevision ?? 0;
    if (descriptorRevision <= Math.max(known, epoch)) return false;
    const parts = [...this.byRange.values()]
      .map((record) => record.descriptor)
      .filter((part) => part.keyspace === keyspace && spansOverlap(part.span, span));
    return (
      parts.some((part) => part.epoch === epoch) &&
      joinSpans(parts.map((part) => part.span)).some((joined) => spanCovers(joined, span))
    );
  }

  within(keyspace: string, span: Span): readonly GivenUp[] {
    return [...this.byRange.values()].filter(
      ({ descriptor }) => descriptor.keyspace === keyspace && spansOverlap(descriptor.span, span),
    );
  }

  /** What renewals leave out: these, and some more. */
  exceptions(more: readonly RangeRecord[]): readonly KeyspaceSpan[] {
    return exceptionsFor([...this.byRange.values(), ...more]);
  }

  /** Whether a merge has added keys to it, so that the directory refuses what it is told of it. */
  hasGrown({ descriptor }: RangeRecord): boolean {
    const given = this.byRange.get(descriptor.rangeId)?.descriptor;
    const isOlder = given !== undefined && given.descriptorRevision < descriptor.descriptorRevision;
    return isOlder && !spanCovers(given.span, descriptor.span);
  }
}

/**
 * A view as of this revision, or a later one, shows the record or what has become of it. That can
 * be long after its grant: a renewal tells of a split before the watch does.
 */
export function shownFrom({ descriptor }: RangeRecord): Revision {
  return descriptor.descriptorRevision;
}

// What a renewal leaves out: ranges that were given up here, and perhaps not yet at the directory.
// The directory refuses a renewal that names more than it allows, and then nothing is extended at
// all. So neighbours are named as one span, and what still does not fit waits until the leases of
// the others have run out.

function exceptionsFor(
  givenUp: Iterable<Pick<RangeRecord, "descriptor">>,
): readonly KeyspaceSpan[] {
  const except: KeyspaceSpan[] = [];
  let bytes = 0;
  for (const { keyspace, span } of joined(givenUp)) {
    bytes += span.startKey.length + (span.endKey?.length ?? 0) + SPAN_BYTES;
    if (except.length === EXCEPT_MAX || bytes > BULK_BYTES_MAX) break;
    except.push({ keyspace, span });
  }
  return except;
}

function joined(ranges: Iterable<Pick<RangeRecord, "descriptor">>): readonly KeyspaceSpan[] {
  const byKeyspace = new Map<string, Span[]>();
  for (const { descriptor } of ranges) {
    const { keyspace, span } = descriptor;
    const spans = byKeyspace.get(keyspace);
    if (spans === undefined) byKeyspace.set(keyspace, [span]);
    else spans.push(span);
  }
  return [...byKeyspace].flatMap(([keyspace, spans]) =>
    joinSpans(spans).map((span) => ({ keyspace, span })),
  );
}
