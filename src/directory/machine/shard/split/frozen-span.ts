/**
 * Copying a span while it changes: freeze it, send what differs from the last frozen copy, and
 * repeat. The receiver puts each range over whatever it has for those keys.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { RangeIndex, RangeMap } from "../ranges/store/range-map.ts";
import { splitId } from "../ranges/store/row-keys.ts";
import type { CarriedRange, FrozenSpan } from "./records.ts";

export function freezeSpan(ranges: RangeMap, span?: Span): FrozenSpan {
  const list = ranges.freeze(span);
  const { rows } = list.listed;
  const orders = new Float64Array(rows.length);
  for (let at = 0; at < rows.length; at++)
    orders[at] = ranges.rows.orders[rows[at] as number] as number;
  return { list, orders };
}

/** The ranges of `now` that `sent` does not have in the same form, in key order. */
export function* changedRanges(now: FrozenSpan, sent?: FrozenSpan): Generator<CarriedRange> {
  const isSent = sent === undefined ? () => false : sameIn(now, sent);
  for (let at = 0; at < now.list.length; at++) {
    if (isSent(at)) continue;
    const record = defined(now.list.at(at), "the position is in the list");
    const { ownDeadlineMs, ownCapMs, holder } = defined(now.list.statuses[at], "and has a status");
    yield { record, ownDeadlineMs, ownCapMs, holder, detachedOrder: now.orders[at] as number };
  }
}

/**
 * Statuses are immutable, and a change of bounds gives a range a new one. So a row with the very
 * same status is the same range, also if rows were reused or the state was reloaded in between.
 */
function sameIn(now: FrozenSpan, sent: FrozenSpan): (at: number) => boolean {
  const { rows } = sent.list.listed;
  const positions = new Int32Array(rows.reduce((a, b) => Math.max(a, b), 0) + 1).fill(-1);
  for (let at = 0; at < rows.length; at++) positions[rows[at] as number] = at;
  return (at) => {
    const was = positions[now.list.listed.rows[at] as number] ?? -1;
    return (
      was >= 0 &&
      sent.list.statuses[was] === now.list.statuses[at] &&
      sent.orders[was] === now.orders[at]
    );
  };
}

/** Adds a range to an unpublished map, or begins one. undefined: the range does not fit. */
export function putRange(
  index: RangeIndex,
  into: RangeMap | undefined,
  range: CarriedRange,
): RangeMap | undefined {
  const { record, detachedOrder } = range;
  const map = into ?? index.newMap(record.keyspaceId);
  const id = splitId(record.rangeId);
  const status = index.caches.statuses.of(record, range);
  return id !== undefined && map.overwrite(id, record, status, detachedOrder) ? map : undefined;
}
