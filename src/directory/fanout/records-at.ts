/**
 * Ranges as they stood at an earlier revision: the present ones, with every later change undone.
 * Lists use it to give all pages of one answer at the revision of the first.
 */

import { assert, defined } from "../../common/base/assert.ts";
import { type Bytes, compareBytes } from "../../common/base/bytes.ts";
import type { Revision } from "../../common/base/brands.ts";
import { compareEndKeys, type Span, spansOverlap } from "../../common/base/span.ts";
import { candidates, matchesChange, type Watched } from "./filter.ts";
import type { EventHistory } from "./history.ts";

/** The present records of a keyspace, in key order. */
export interface PresentRecords<R> {
  /** From the range that holds `startKey` on. */
  from(startKey: Bytes): Iterable<R>;
}

export interface PastQuery {
  readonly keyspaceId: number;
  readonly span: Span;
  /** Not below the history's floor. */
  readonly revision: Revision;
}

/** Present records for which the later changes are undone at a time. A page reads a few windows. */
const WINDOW_RECORDS = 4_096;

/** Records that overlap the span, in key order, as of the revision. */
export function* recordsAt<R extends Watched>(
  present: PresentRecords<R>,
  history: EventHistory<R>,
  query: PastQuery,
  windowRecords: number = WINDOW_RECORDS,
): Generator<R> {
  const { span, revision } = query;
  assert(revision >= history.floor, "only kept revisions can be listed");
  // While little has changed, a short page must not pay for a whole window.
  const countMax = Math.min(windowRecords, 64 + history.looksAfter(revision));
  let startKey: Bytes | undefined = span.startKey;
  while (startKey !== undefined) {
    const records: R[] = [];
    let endKey = span.endKey;
    for (const record of present.from(startKey)) {
      if (compareEndKeys(record.startKey, span.endKey) >= 0) break;
      if (records.length === countMax) {
        endKey = record.startKey;
        break;
      }
      records.push(record);
    }
    const { touched, past } = undoLaterChanges(history, { ...query, span: { startKey, endKey } });
    const all = [...records.filter(({ rangeId }) => !touched.has(rangeId)), ...past];
    for (const record of all.toSorted((a, b) => compareBytes(a.startKey, b.startKey))) {
      // A range that was split since may reach over from the window before.
      const isNew = startKey === span.startKey || compareBytes(record.startKey, startKey) >= 0;
      if (isNew && spansOverlap(span, record)) yield record;
    }
    startKey = endKey === span.endKey ? undefined : endKey;
  }
}

/** What was changed in the span since, and how those records stood then. */
function undoLaterChanges<R extends Watched>(
  history: EventHistory<R>,
  { keyspaceId, span, revision }: PastQuery,
): { readonly touched: ReadonlySet<string>; readonly past: readonly R[] } {
  const filter = { keyspaceId, span, nodeId: undefined };
  const touched = new Set<string>();
  const past: R[] = [];
  for (const { events } of history.after(revision)) {
    for (const event of events) {
      for (const change of candidates(filter, event)) {
        if (!matchesChange(filter, change)) continue;
        const { before, after } = change;
        const { rangeId } = defined(before ?? after, "a change has a record");
        // Only the first change since tells how the record stood.
        if (touched.has(rangeId)) continue;
        touched.add(rangeId);
        if (before !== undefined && spansOverlap(span, before)) past.push(before);
      }
    }
  }
  return { touched, past };
}
