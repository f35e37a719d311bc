/**
 * The ranges of one map in columns. A range is a row number for its whole life. Slots and records
 * are made when they are read, so two readings of one range need not be the same object.
 */

import { assert } from "../../../../../common/base/assert.ts";
import type { Bytes } from "../../../../../common/base/bytes.ts";
import type { Holder, RangeRecord, RangeSlot, RangeStatus } from "../../types.ts";
import { identityOf, type ListedRows, NO_ROW, RangeList } from "./range-list.ts";
import { type KeyBlock, RowKeys, type SplitId, withRoom } from "./row-keys.ts";
import { arrayOf, FIRST_STATUS, recordOf, StatusPool } from "./statuses.ts";

interface KeptRecord {
  readonly mapNumber: number;
  readonly row: number;
  readonly end: number;
  status: RangeStatus;
  record: RangeRecord;
}

/** Recently read records, each at a place that follows from its row. Its size is a power of two. */
type RecordCache = (KeptRecord | undefined)[];

/** What the maps of one shard share. None of it is replicated state. */
export class RangeCaches {
  readonly statuses: StatusPool = new StatusPool();
  /** For reading one range several times. Small, so that a scan's records still die young. */
  readonly recent: RecordCache = arrayOf<undefined>(64);
  mapCount = 0;
  #hot: RecordCache | undefined;

  /** For lookups: a hot range keeps one record, so that its route is encoded once. */
  get hot(): RecordCache {
    return (this.#hot ??= arrayOf<undefined>(16_384));
  }

  forgetRecords(): void {
    this.recent.fill(undefined);
    this.#hot = undefined;
  }
}

/** At least one range, in key order. All columns have the same length. */
export interface RangeBlock {
  readonly keys: KeyBlock;
  readonly statuses: readonly RangeStatus[];
  readonly orders: Float64Array;
}

/** Statuses that a bulk change remembers, before it starts afresh. */
const DERIVED_MAX = 8_192;

export class RangeRows {
  readonly keyspaceId: number;
  readonly caches: RangeCaches;
  /** Replaced by {@link compact}. Frozen lists keep the one that they were made with. */
  keys: RowKeys = new RowKeys();
  readonly statuses: RangeStatus[] = [];
  /** See {@link RangeSlot.detachedOrder}. Each grant has its own, so it is not in the status. */
  orders: Float64Array = new Float64Array(1);
  /** The row of the next range. */
  ends: Int32Array = new Int32Array(1);
  readonly #mapNumber: number;
  /** Rows of merged ranges. Lists may still read their keys, so they wait for a compaction. */
  #retired: number[] = [];
  #free: number[] = [];

  constructor(keyspaceId: number, caches: RangeCaches) {
    this.keyspaceId = keyspaceId;
    this.caches = caches;
    this.#mapNumber = caches.mapCount++;
  }

  add(id: SplitId, startKey: Bytes, status: RangeStatus, order: number): number {
    const row = this.#free.pop() ?? this.statuses.length;
    this.keys.put(row, startKey, id);
    this.statuses[row] = status;
    this.orders = withRoom(this.orders, row + 1, Float64Array);
    this.orders[row] = order;
    this.ends = withRoom(this.ends, row + 1, Int32Array);
    this.ends[row] = NO_ROW;
    return row;
  }

  /** Adds neighbouring ranges in consecutive rows, and returns the first of those. */
  addBlock({ keys, statuses, orders }: RangeBlock): number {
    const first = this.statuses.length;
    const end = first + statuses.length;
    this.keys.putBlock(first, keys);
    for (const status of statuses) this.statuses.push(status);
    this.orders = withRoom(this.orders, end, Float64Array);
    this.orders.set(orders, first);
    const ends = (this.ends = withRoom(this.ends, end, Int32Array));
    for (let row = first; row < end; row++) ends[row] = row + 1;
    ends[end - 1] = NO_ROW;
    return first;
  }

  /** Returns how many rows wait for a compaction. */
  retire(row: number): number {
    this.statuses[row] = FIRST_STATUS;
    return this.#retired.push(row);
  }

  /** Drops the keys of retired rows, and frees those rows for new ranges. */
  compact(liveRows: Int32Array): void {
    const keys = new RowKeys();
    for (const row of liveRows) keys.put(row, this.keys.key(row), this.keys.splitId(row));
    const end = this.ends[liveRows.at(-1) ?? 0] as number;
    if (end !== NO_ROW) keys.put(end, this.keys.key(end), this.keys.splitId(end));
    this.keys = keys;
    this.#free = this.#free.concat(this.#retired);
    this.#retired = [];
    this.caches.forgetRecords();
  }

  status(row: number): RangeStatus {
    return this.statuses[row] as RangeStatus;
  }

  record(row: number, records: RecordCache = this.caches.recent): RangeRecord {
    const mapNumber = this.#mapNumber;
    const end = this.ends[row] as number;
    const status = this.status(row);
    const at = (row + Math.imul(mapNumber, 0x9e3779b1)) & (records.length - 1);
    const kept = records[at];
    if (kept?.row !== row || kept.mapNumber !== mapNumber || kept.end !== end) {
      const record = recordOf(identityOf(this.keys, this.keyspaceId, row, end), status);
      records[at] = { mapNumber, row, end, status, record };
      return record;
    }
    if (kept.status !== status) {
      kept.status = status;
      kept.record = recordOf(kept.record, status);
    }
    return kept.record;
  }

  listed(rows: Int32Array): ListedRows {
    const ends = new Int32Array(rows.length);
    for (let at = 0; at < rows.length; at++) ends[at] = this.ends[rows[at] as number] as number;
    return { keyspaceId: this.keyspaceId, keys: this.keys, rows, ends };
  }

  freeze(rows: Int32Array): RangeList {
    const statuses = arrayOf<RangeStatus>(rows.length);
    for (let at = 0; at < rows.length; at++) statuses[at] = this.status(rows[at] as number);
    return new RangeList(this.listed(rows), statuses);
  }

  /** Changes many ranges. `change` is called about once for each distinct status. */
  rewrite(rows: Int32Array, change: (status: RangeStatus) => Partial<RangeStatus>): RangeStatus[] {
    const written = arrayOf<RangeStatus>(rows.length);
    const derived = new Map<RangeStatus, RangeStatus>();
    let before: RangeStatus | undefined;
    let after: RangeStatus | undefined;
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at] as number;
      if (this.statuses[row] !== before) after = derived.get((before = this.status(row)));
      if (after === undefined) {
        const status = this.status(row);
        const changed = { ...status, ...change(status) };
        after = this.caches.statuses.of(changed, changed);
        if (derived.size === DERIVED_MAX) derived.clear();
        derived.set(status, after);
      }
      written[at] = this.statuses[row] = after;
    }
    return written;
  }
}

export class Slot implements RangeSlot {
  readonly rows: RangeRows;
  readonly row: number;

  constructor(rows: RangeRows, row: number) {
    this.rows = rows;
    this.row = row;
  }

  get keyspaceId(): number {
    return this.rows.keyspaceId;
  }

  get status(): RangeStatus {
    return this.rows.status(this.row);
  }

  get record(): RangeRecord {
    return this.rows.record(this.row);
  }

  get detachedOrder(): number {
    return this.rows.orders[this.row] as number;
  }

  get holder(): Holder | undefined {
    return this.status.holder;
  }
}

/** A range that was found by a key. */
export class LookedUpSlot extends Slot {
  override get record(): RangeRecord {
    return this.rows.record(this.row, this.rows.caches.hot);
  }
}

export function opened(slot: RangeSlot): Slot {
  assert(slot instanceof Slot, "slots come from a map");
  return slot;
}
