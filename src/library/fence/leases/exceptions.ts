/**
 * What a renewal leaves out: ranges that were given up here, and perhaps not yet at the directory.
 * The directory refuses a renewal that names more than it allows, and then nothing is extended at
 * all. So neighbours are named as one span, and what still does not fit waits until the leases of
 * the others have run out.
 */

import { joinSpans, type Span } from "../../../common/base/span.ts";
import type { KeyspaceSpan, RangeRecord } from "../../../common/wire/api.ts";
import { BULK_BYTES_MAX, EXCEPT_MAX } from "../../../common/wire/limits.ts";

/** Beside its keys, about. */
const SPAN_BYTES = 8;

export function exceptionsFor(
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
