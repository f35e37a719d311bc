/**
 * Overlaps: an immediate grant leaves the old lease running, so that for a while two owners may
 * each be sure of the range, and only their epochs tell them apart (law 12). The shard keeps until
 * when, whatever becomes of the range meanwhile; then the record is dropped, as what is due is.
 *
 * It belongs to the keys: who makes ranges of others hands it on to each (MS25).
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { struct, text, uint } from "../../../../common/base/codec.ts";
import { mapTable, type Table } from "../../common/snapshot/table.ts";
import type { Overlap, ShardState } from "../state.ts";
import { epochCodec, type RangeRecord } from "../types.ts";

export const OVERLAPS_TABLE: Table<ShardState> = mapTable({
  position: 8,
  tag: 17,
  map: (state: ShardState) => state.overlaps,
  key: text,
  value: struct<Overlap>({ epoch: epochCodec, untilMs: uint }),
  loaded(state, rangeId, { epoch, untilMs }) {
    const record = state.rangesById.get(rangeId)?.record;
    if (record === undefined || epoch === 0 || epoch > record.epoch) return "MS25: of no grant";
    addOverlap(state, rangeId, { epoch, untilMs });
    return untilMs > state.timeMs ? undefined : "MS5: no overlap is overdue";
  },
});

/** Records that an old lease may run until a log time, beside what is recorded of the range. */
export function addOverlap(state: ShardState, rangeId: string, added: Overlap): void {
  if (added.untilMs <= state.timeMs) return;
  const known = state.overlaps.get(rangeId) ?? added;
  const untilMs = Math.max(known.untilMs, added.untilMs);
  const epoch = Math.min(known.epoch, added.epoch) as Epoch;
  state.overlaps.set(rangeId, { epoch, untilMs });
  state.due.add({ kind: "overlap", deadlineMs: untilMs, rangeId }, untilMs);
}

/** How long an owner before this one may still serve, in ms of log time; 0: none does. */
export function overlapMs(
  { overlaps, timeMs }: ShardState,
  { rangeId, epoch }: Pick<RangeRecord, "rangeId" | "epoch">,
): number {
  const overlap = overlaps.size === 0 ? undefined : overlaps.get(rangeId);
  return overlap === undefined || epoch < overlap.epoch ? 0 : overlap.untilMs - timeMs;
}
