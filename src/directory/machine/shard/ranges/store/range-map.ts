/**
 * A keyspace's whole map, and the index that finds the ranges of all published maps by their ids.
 *
 * The ranges that one entry makes have ids with one prefix and ordinals from 0. So the index needs
 * an entry for each prefix and its rows by ordinal, and publishing an import does not walk its
 * rows.
 */

import { defined } from "../../../../../common/base/assert.ts";
import { type Bytes, bytesEqual } from "../../../../../common/base/bytes.ts";
import {
  compareEndKeys,
  isValidSpan,
  type Span,
  spanContains,
  spanCovers,
  WHOLE_SPAN,
} from "../../../../../common/base/span.ts";
import type { RangeSlot, RangeStatus } from "../../types.ts";
import { opened, type RangeBlock, RangeCaches, RangeRows, Slot } from "./range-rows.ts";
import { RangeSet } from "./range-set.ts";
import { splitId, type SplitId } from "./row-keys.ts";
import { NO_ROW } from "./range-list.ts";
import { FIRST_STATUS } from "./statuses.ts";

/** The ranges of one map whose ids have one prefix. */
interface Run {
  readonly map: RangeRows;
  readonly rowByOrdinal: OrdinalRows;
  count: number;
  /** The run of another published map with the same prefix. */
  next: Run | undefined;
}

/** A map is compacted when it has so many more retired rows than ranges. */
const RETIRED_SLACK = 16;

export class RangeMap extends RangeSet {
  readonly runs: Map<string, Run> = new Map();
  /** What the ranges tile. It is less than the whole keyspace after a shard split. */
  span: Span = WHOLE_SPAN;

  get lastId(): SplitId | undefined {
    const row = this.lastRow;
    return row === undefined ? undefined : this.rows.keys.splitId(row);
  }

  /** undefined: the key is in another shard. */
  containing(key: Bytes): RangeSlot | undefined {
    return spanContains(this.span, key) ? this.floorValue(key) : undefined;
  }

  /** Whether a range that starts here may be appended: keys ascend from the span's start. */
  isNextKey(key: Bytes): boolean {
    const last = this.lastRow;
    if (last === undefined) return bytesEqual(key, this.span.startKey);
    return this.rows.keys.compare(last, key) < 0 && compareEndKeys(key, this.span.endKey) < 0;
  }

  /** Adds a last range to a map that is not published yet. undefined: its id is taken. */
  push(id: SplitId, startKey: Bytes, status: RangeStatus, order = 0): RangeSlot | undefined {
    if (this.runs.get(id.prefix)?.rowByOrdinal.get(id.ordinal) !== undefined) return undefined;
    const [last, row] = [this.lastRow, this.rows.add(id, startKey, status, order)];
    if (last !== undefined) this.rows.ends[last] = row;
    this.append(row);
    this.#enter(id, row);
    return new Slot(this.rows, row);
  }

  /**
   * The same for a block of ranges. Returns the first of their rows. undefined: an id is taken, and
   * the map is of no more use.
   */
  pushBlock(block: RangeBlock): number | undefined {
    const [last, first] = [this.lastRow, this.rows.addBlock(block)];
    if (last !== undefined) this.rows.ends[last] = first;
    let row = first;
    for (const { prefix, ordinal: from, count } of block.keys.ids) {
      const run = this.#runOf(prefix);
      for (let ordinal = from; ordinal < from + count; ordinal++, row++) {
        if (run.rowByOrdinal.get(ordinal) !== undefined) return undefined;
        run.rowByOrdinal.set(ordinal, row);
        this.append(row);
      }
      run.count += count;
    }
    return first;
  }

  /** Ends the range at the key. The new range after it has the same status and lease. */
  split(index: RangeIndex, left: RangeSlot, key: Bytes, id: SplitId): RangeSlot {
    const { rows, row } = opened(left);
    const right = new Slot(rows, rows.add(id, key, left.status, left.detachedOrder));
    rows.ends[right.row] = rows.ends[row] as number;
    rows.ends[row] = right.row;
    this.add(right);
    const run = this.#enter(id, right.row);
    if (run.count === 1) index.link(id.prefix, run);
    index.size++;
    return right;
  }

  /** Gives the right range's keys to the left one. No other set may have the right one any more. */
  merge(index: RangeIndex, left: RangeSlot, right: RangeSlot): void {
    const { rows, row } = opened(right);
    this.delete(right);
    rows.ends[opened(left).row] = rows.ends[row] as number;
    this.#compactIfSparse(this.#retire(row, index));
  }

  /** Removes the ranges from a boundary on. No other set may have them any more. */
  truncate(index: RangeIndex, key: Bytes): void {
    let retiredCount = 0;
    const removed = this.toRows({ startKey: key, endKey: undefined });
    this.deleteFrom(key);
    for (const row of removed) retiredCount = this.#retire(row, index);
    this.span = { startKey: this.span.startKey, endKey: key };
    this.rows.ends[defined(this.lastRow, "a range is left")] = NO_ROW;
    this.closeSpan();
    this.#compactIfSparse(retiredCount);
  }

  /**
   * Puts a range into a map that is not published yet, in place of those that start within it, and
   * widens the map's span to cover it. False: it lies apart from the others, or its id is taken.
   */
  overwrite(id: SplitId, range: Span, status: RangeStatus, order: number): boolean {
    const { rows, span } = this;
    const { startKey, endKey } = range;
    if (this.size === 0 || compareEndKeys(span.endKey, startKey) === 0) {
      this.span = { startKey: this.size === 0 ? startKey : span.startKey, endKey };
      return isValidSpan(range) && this.push(id, startKey, status, order) !== undefined;
    }
    const floor = spanCovers(span, range) ? this.floorValue(startKey) : undefined;
    if (floor === undefined) return false;
    let { row } = opened(floor);
    const known = this.runs.get(id.prefix)?.rowByOrdinal.get(id.ordinal);
    const isSameStart = rows.keys.compare(row, startKey) === 0;
    if (known !== undefined && (known !== row || !isSameStart)) return false;
    let next = rows.ends[row] as number;
    if (known === undefined) {
      // A merge and a split at the same key leave a range with the same start and another id.
      if (isSameStart) this.#remove(row);
      const before = this.floorValue(startKey);
      row = rows.add(id, startKey, status, order);
      if (before !== undefined) rows.ends[opened(before).row] = row;
      this.add(new Slot(rows, row));
      this.#enter(id, row);
    }
    while (next !== NO_ROW && (endKey === undefined || rows.keys.compare(next, endKey) < 0)) {
      this.#remove(next);
      next = rows.ends[next] as number;
    }
    rows.ends[row] = next;
    rows.statuses[row] = status;
    rows.orders[row] = order;
    return true;
  }

  /** Ends the last range where the span ends. That key gets a row which is in no set. */
  closeSpan(): void {
    const { lastRow, rows } = this;
    const { endKey } = this.span;
    if (lastRow === undefined || endKey === undefined || rows.ends[lastRow] !== NO_ROW) return;
    const end = rows.add({ prefix: "", ordinal: 0 }, endKey, FIRST_STATUS, 0);
    rows.ends[lastRow] = end;
  }

  #remove(row: number): void {
    this.delete(new Slot(this.rows, row));
    this.#retire(row, undefined);
  }

  /** Returns how many rows wait for a compaction. `index` is given if the map is published. */
  #retire(row: number, index: RangeIndex | undefined): number {
    const { prefix, ordinal } = this.rows.keys.splitId(row);
    const run = defined(this.runs.get(prefix), "a range is found by its id");
    run.rowByOrdinal.set(ordinal, undefined);
    if (--run.count === 0) {
      this.runs.delete(prefix);
      index?.unlink(prefix, run);
    }
    if (index !== undefined) index.size--;
    return this.rows.retire(row);
  }

  #compactIfSparse(retiredCount: number): void {
    if (retiredCount > this.size + RETIRED_SLACK) this.rows.compact(this.toRows());
  }

  #enter({ prefix, ordinal }: SplitId, row: number): Run {
    const run = this.#runOf(prefix);
    run.rowByOrdinal.set(ordinal, row);
    run.count++;
    return run;
  }

  #runOf(prefix: string): Run {
    let run = this.runs.get(prefix);
    if (run === undefined) {
      run = { map: this.rows, rowByOrdinal: new OrdinalRows(), count: 0, next: undefined };
      this.runs.set(prefix, run);
    }
    return run;
  }
}

export class RangeIndex {
  readonly caches: RangeCaches = new RangeCaches();
  /** The number of ranges. Only this module changes it. */
  size = 0;
  readonly #runs = new Map<string, Run>();

  newMap(keyspaceId: number): RangeMap {
    return new RangeMap(new RangeRows(keyspaceId, this.caches));
  }

  get(rangeId: string): RangeSlot | undefined {
    const id = splitId(rangeId);
    if (id === undefined) return undefined;
    for (let run = this.#runs.get(id.prefix); run !== undefined; run = run.next) {
      const row = run.rowByOrdinal.get(id.ordinal);
      if (row !== undefined) return new Slot(run.map, row);
    }
    return undefined;
  }

  has(rangeId: string): boolean {
    return this.get(rangeId) !== undefined;
  }

  /** Whether a range of the map has the id of a published one. */
  collides(map: RangeMap): boolean {
    for (const [prefix, { rowByOrdinal }] of map.runs) {
      if (!this.#runs.has(prefix)) continue;
      for (const [ordinal] of rowByOrdinal.entries()) if (this.has(prefix + ordinal)) return true;
    }
    return false;
  }

  publish(map: RangeMap): void {
    for (const [prefix, run] of map.runs) this.link(prefix, run);
    this.size += map.size;
  }

  withdraw(map: RangeMap): void {
    for (const [prefix, run] of map.runs) this.unlink(prefix, run);
    this.size -= map.size;
  }

  link(prefix: string, run: Run): void {
    run.next = this.#runs.get(prefix);
    this.#runs.set(prefix, run);
  }

  unlink(prefix: string, run: Run): void {
    let other = this.#runs.get(prefix);
    this.#runs.delete(prefix);
    while (other !== undefined) {
      const { next } = other;
      if (other !== run) this.link(prefix, other);
      other = next;
    }
  }

  /** For tests and checkers: the order differs between a replayed and a restored shard. */
  *values(): Generator<RangeSlot> {
    for (const first of this.#runs.values()) {
      for (let run: Run | undefined = first; run !== undefined; run = run.next) {
        for (const [, row] of run.rowByOrdinal.entries()) yield new Slot(run.map, row);
      }
    }
  }

  *[Symbol.iterator](): Generator<[string, RangeSlot]> {
    for (const slot of this.values()) yield [slot.record.rangeId, slot];
  }
}

// The rows of the ranges whose ids have one prefix, by ordinal. An import, like a snapshot of it,
// gives consecutive ordinals consecutive rows, which two numbers describe. An array is made only
// when that stops being true.

export class OrdinalRows {
  #firstRow = 0;
  #length = 0;
  #rows: (number | undefined)[] | undefined;

  get(ordinal: number): number | undefined {
    if (this.#rows !== undefined) return this.#rows[ordinal];
    return ordinal < this.#length ? this.#firstRow + ordinal : undefined;
  }

  /** undefined: no range has this ordinal any more. */
  set(ordinal: number, row: number | undefined): void {
    if (this.#length === 0) this.#firstRow = row ?? 0;
    const isNext = ordinal === this.#length && row === this.#firstRow + ordinal;
    if (isNext && this.#rows === undefined) this.#length++;
    else (this.#rows ??= this.#toArray())[ordinal] = row;
  }

  *entries(): Generator<readonly [ordinal: string, row: number]> {
    for (const [ordinal, row] of Object.entries(this.#rows ?? this.#toArray())) {
      if (row !== undefined) yield [ordinal, row];
    }
  }

  #toArray(): (number | undefined)[] {
    return Array.from({ length: this.#length }, (_, ordinal) => this.#firstRow + ordinal);
  }
}
