/**
 * A keyspace's map on its way. Its ranges are made row by row while they are staged, so that
 * switching a large map in costs little in one entry. No reader sees a draft.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
import { importedBytes } from "../../../../common/base/import-size.ts";
import { addRange, type RangesByNode } from "../ranges/by-node.ts";
import type { Assignment } from "../ranges/record-codec.ts";
import type { RangeList } from "../ranges/store/range-list.ts";
import type { RangeMap } from "../ranges/store/range-map.ts";
import type { SplitId } from "../ranges/store/row-keys.ts";
import { FIRST_STATUS, StatusPool } from "../ranges/store/statuses.ts";

/** A range from startKey to the next row's; startKeys ascend over all parts, the first is empty. */
export interface ImportRow {
  readonly startKey: Bytes;
  readonly intendedNodeId: string | undefined;
}

export type DraftRow = ImportRow & Assignment;

export class MapDraft {
  readonly ranges: RangeMap;
  readonly intended: RangesByNode = new Map();
  /** As the limit of imports counts it. */
  bytes = 0;
  /** Not the shard's pool, because {@link finish} changes these statuses in place. */
  readonly #statuses = new StatusPool();

  constructor(ranges: RangeMap) {
    this.ranges = ranges;
  }

  get rowCount(): number {
    return this.ranges.size;
  }

  /** Position of the first row that does not come after the one before it. */
  firstDisordered(rows: readonly ImportRow[]): number | undefined {
    const at = rows.findIndex(({ startKey }, position) => {
      const last = rows[position - 1]?.startKey;
      return last === undefined
        ? !this.ranges.isNextKey(startKey)
        : compareBytes(last, startKey) >= 0;
    });
    return at < 0 ? undefined : at;
  }

  /** Adds rows that are in order. Their ids are made of the revision of this entry. */
  add(group: GroupId, revision: Revision, rows: readonly DraftRow[]): void {
    const prefix = `${group}.${revision}.`;
    for (const [ordinal, row] of rows.entries()) this.append({ prefix, ordinal }, row);
  }

  /** Returns false if the id is taken. */
  append(id: SplitId, { startKey, intendedNodeId, intendedReplicas }: DraftRow): boolean {
    const status = this.#statuses.of(
      { ...FIRST_STATUS, intendedNodeId, intendedReplicas },
      FIRST_STATUS,
    );
    const slot = this.ranges.push(id, startKey, status);
    if (slot === undefined) return false;
    if (intendedNodeId !== undefined) addRange(this.intended, intendedNodeId, slot);
    this.bytes += importedBytes(startKey, intendedReplicas);
    return true;
  }

  /**
   * Gives the ranges their first descriptor revision. With replicas on many nodes nearly every
   * range has its own status, and copying a million would stall the entry. Only a snapshot in
   * progress can share them, and it does not store this field of a staged row.
   */
  finish(revision: Revision): RangeList {
    const list = this.ranges.freeze();
    const statuses: readonly { descriptorRevision: Revision }[] = list.statuses;
    for (const status of statuses) status.descriptorRevision = revision;
    this.ranges.rows.caches.forgetRecords();
    return list;
  }
}
