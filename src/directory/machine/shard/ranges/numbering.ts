/**
 * Partition numbers. The ranges that one entry makes have ids with one prefix and ordinals from 0
 * in key order, so a keyspace has its first boundaries while it consists of one whole run of ids.
 * A split adds a second prefix. A merge can shorten the run without a gap, so it is recorded.
 */

import { uint } from "../../../../common/base/codec.ts";
import { numberMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { Keyspace, ShardState } from "../state.ts";
import type { RangeRecord } from "../types.ts";
import { splitId, type SplitId } from "./store/row-keys.ts";
import { hadNoMergeMarks } from "../../past/rules.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

/** The ids of the keyspaces in which a merge has removed one of the first boundaries. */
const mergedOf = perState(() => numberMap<number, number>());

export const MERGED_TABLE: Table<ShardState> = mapTable({
  tag: 170,
  version: COPIES_VERSION,
  map: (state: ShardState) => mergedOf(state),
  key: (keyspaceId: number) => keyspaceId,
  value: uint,
});

/** The id of the keyspace's last range in this shard, unless ranges here were split or merged. */
export function lastPartition(state: ShardState, { ranges, terms }: Keyspace): SplitId | undefined {
  const isIntact = ranges.runs.size === 1 && !mergedOf(state).has(terms.keyspaceId);
  return isIntact ? ranges.lastId : undefined;
}

/** A right side with ordinal 0 came from a split, so its merge removes no first boundary. */
export function noteMerge(state: ShardState, { keyspaceId, rangeId }: RangeRecord): void {
  if (!hadNoMergeMarks(state) && splitId(rangeId)?.ordinal !== 0)
    mergedOf(state).set(keyspaceId, keyspaceId);
}

/** Called when the keyspace's whole map is replaced or dropped. */
export function forgetMerges(state: ShardState, keyspaceId: number): void {
  mergedOf(state).delete(keyspaceId);
}
