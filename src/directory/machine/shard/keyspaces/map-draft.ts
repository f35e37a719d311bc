/**
 * A keyspace's map on its way. Its ranges are made row by row while they are staged, so that
 * switching a large map in costs little in one entry. No reader sees a draft.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, compareBytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { importedBytes } from "../../../../common/base/import-size.ts";
import { addRange, type RangesByNode } from "../ranges/by-node.ts";
import type { Assignment } from "../ranges/record-codec.ts";
import type { RangeList } from "../ranges/store/range-list.ts";
import type { RangeMap } from "../ranges/store/range-map.ts";
import { opened, Slot } from "../ranges/store/range-rows.ts";
import type { SplitId } from "../ranges/store/row-keys.ts";
import { FIRST_STATUS, StatusPool } from "../ranges/store/statuses.ts";
import type { RangeStatus } from "../types.ts";
import { ColumnReader, type RangeColumns } from "./range-columns.ts";

/** A range from startKey to the next row's; startKeys ascend over all parts, the first is empty. */
export interface ImportRow {
  readonly startKey: Bytes;
  readonly intendedNodeId: string | undefined;
}

export type DraftRow = ImportRow & Assignment;

const NOT_STAGED = "a staged row has nothing but its assignment";

export class MapDraft {
  readonly ranges: RangeMap;
  readonly intended: RangesByNode = new Map();
  /** As the limit of imports counts it. */
  bytes = 0;
  /** Not the shard's pool, because {@link finish} changes these statuses in place. */
  readonly #statuses = new StatusPool();
  #columns: ColumnReader | undefined;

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
  append(id: SplitId, row: DraftRow): boolean {
    const slot = this.ranges.push(id, row.startKey, this.#statusOf(row));
    if (slot !== undefined) this.#index(opened(slot).row);
    return slot !== undefined;
  }

  /** Adds a block of a snapshot. Returns what is wrong with it, if anything. */
  load(columns: RangeColumns): string | undefined {
    const { newHolders, orders } = columns;
    if (newHolders.length + orders.base + orders.planes.length > 0) return NOT_STAGED;
    this.#columns ??= new ColumnReader({
      ranges: this.ranges,
      pool: this.#statuses,
      holders: [undefined],
      // The pool has just given this status out, so it finds it again by the same values.
      judge: (status) => (this.#statusOf(status) === status ? undefined : NOT_STAGED),
      index: (row) => this.#index(row),
    });
    return this.#columns.load(columns);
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

  #statusOf(assignment: Assignment): RangeStatus {
    return this.#statuses.of(stagedStatus(assignment), FIRST_STATUS);
  }

  #index(row: number): undefined {
    const { rows } = this.ranges;
    const { intendedNodeId, intendedReplicas } = rows.status(row);
    if (intendedNodeId !== undefined) addRange(this.intended, intendedNodeId, new Slot(rows, row));
    this.bytes += importedBytes(EMPTY_BYTES, intendedReplicas) + rows.keys.keyLength(row);
  }
}

/** Of a row until its import is committed. */
export function stagedStatus({ intendedNodeId, intendedReplicas }: Assignment): RangeStatus {
  return { ...FIRST_STATUS, intendedNodeId, intendedReplicas };
}
