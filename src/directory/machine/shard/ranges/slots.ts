/**
 * Changing and ordering single ranges. Everybody else sees slots read-only; bounds change through
 * the keyspace's map.
 */

import type { ShardState } from "../state.ts";
import type { RangeSlot, RangeStatus } from "../types.ts";
import { ListChanges } from "./store/range-list.ts";
import { opened } from "./store/range-rows.ts";
import type { RangeSet } from "./store/range-set.ts";
import type { RecordFields, SlotFields } from "./store/statuses.ts";

export interface SlotChange extends Partial<SlotFields> {
  /** Its id and its bounds are ignored. */
  readonly record?: RecordFields;
  readonly detachedOrder?: number;
}

/** Changes the given fields of a slot, and only those. */
export function changeSlot(state: ShardState, slot: RangeSlot, change: SlotChange): void {
  const { row, rows, status } = opened(slot);
  rows.statuses[row] = state.rangesById.caches.statuses.of(change.record ?? status, {
    ownDeadlineMs: change.ownDeadlineMs ?? status.ownDeadlineMs,
    ownCapMs: change.ownCapMs ?? status.ownCapMs,
    holder: "holder" in change ? change.holder : status.holder,
  });
  if (change.detachedOrder !== undefined) rows.orders[row] = change.detachedOrder;
}

/** Changes all ranges of a set, and returns the changes without making a record. */
export function changeAll(
  ranges: RangeSet,
  change: (status: RangeStatus) => Partial<RangeStatus>,
  nodeIds?: ReadonlySet<string>,
): ListChanges {
  const { listed, statuses: before } = ranges.freeze();
  const after = ranges.rows.rewrite(listed.rows, change);
  return new ListChanges(listed, { before, after }, nodeIds);
}

/** By keyspace and key: the order in which several ranges change by one entry. */
export function compareSlots(a: RangeSlot, b: RangeSlot): number {
  const { row, rows } = opened(a);
  return a.keyspaceId - b.keyspaceId || rows.keys.compareRows(row, opened(b).row);
}
