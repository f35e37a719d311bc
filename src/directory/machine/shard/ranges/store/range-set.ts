/**
 * Some ranges of one map in key order, as chunks of row numbers: all of them, those that a session
 * holds, or those that name a node. A set must not be changed while it is iterated.
 *
 * Chunks are never empty. Look-ups are O(log n); adding and removing also shift one chunk.
 */

import { assert } from "../../../../../common/base/assert.ts";
import { type Bytes, EMPTY_BYTES } from "../../../../../common/base/bytes.ts";
import type { Span } from "../../../../../common/base/span.ts";
import type { RangeSlot } from "../../types.ts";
import { NO_ROW, type RangeList } from "./range-list.ts";
import type { RangeRows } from "./range-rows.ts";
import { LookedUpSlot, opened, Slot } from "./range-rows.ts";

const CHUNK_ROWS_MAX = 512;

/** A chunk, and a position in it. */
type Place = readonly [chunk: number, at: number];

export class RangeSet {
  readonly rows: RangeRows;
  #chunks: number[][] = [];
  #size = 0;

  constructor(rows: RangeRows) {
    this.rows = rows;
  }

  get size(): number {
    return this.#size;
  }

  /** The range with the largest start key <= the given one. */
  floorValue(key: Bytes): RangeSlot | undefined {
    return this.valueAt(this.floorPlace(key));
  }

  /** Where `floorValue` is, or -1. Places rise with the keys, and hold until the set changes. */
  floorPlace(key: Bytes): number {
    const place = this.#floor(key);
    return place[0] * CHUNK_ROWS_MAX + place[1];
  }

  valueAt(place: number): RangeSlot | undefined {
    if (place < 0) return undefined;
    const row = this.#chunks[Math.floor(place / CHUNK_ROWS_MAX)]?.[place % CHUNK_ROWS_MAX];
    return row === undefined ? undefined : new LookedUpSlot(this.rows, row);
  }

  floor(key: Bytes): readonly [Bytes, RangeSlot] | undefined {
    const slot = this.floorValue(key);
    return slot && [slot.record.startKey, slot];
  }

  /** The range that starts at the key. */
  get(key: Bytes): RangeSlot | undefined {
    const slot = this.floorValue(key);
    return slot && this.rows.keys.compare(opened(slot).row, key) === 0 ? slot : undefined;
  }

  has(slot: RangeSlot): boolean {
    const { row, rows } = opened(slot);
    if (rows !== this.rows) return false;
    const [chunk, at] = this.#floor(row);
    return this.#chunks[chunk]?.[at] === row;
  }

  values(): Generator<RangeSlot, undefined> {
    return this.#slotsFrom([0, 0]);
  }

  /** From the first range whose start key is >= the given one. */
  valuesFrom(key: Bytes): Generator<RangeSlot, undefined> {
    return this.#slotsFrom(this.#ceiling(key));
  }

  *entriesFrom(key: Bytes): Generator<[Bytes, RangeSlot]> {
    for (const slot of this.valuesFrom(key)) yield [slot.record.startKey, slot];
  }

  entries(): Generator<[Bytes, RangeSlot]> {
    return this.entriesFrom(EMPTY_BYTES);
  }

  /** The rows of the ranges that overlap the span. */
  toRows(span?: Span): Int32Array {
    const all = new Int32Array(this.#size);
    let count = 0;
    const [first, firstAt] = span === undefined ? [0, 0] : this.#firstOverlapping(span.startKey);
    const [last, endAt] =
      span?.endKey === undefined ? [this.#chunks.length, 0] : this.#ceiling(span.endKey);
    for (let chunk = first; chunk <= last && chunk < this.#chunks.length; chunk++) {
      const rows = this.#chunks[chunk] as number[];
      const end = chunk === last ? endAt : rows.length;
      for (let at = chunk === first ? firstAt : 0; at < end; at++)
        all[count++] = rows[at] as number;
    }
    return count === all.length ? all : all.slice(0, count);
  }

  /**
   * Access by position to the ranges that overlap the span, valid until the set changes. It reads
   * the length of each chunk and no row.
   */
  indexed(span: Span): { readonly count: number; readonly at: (index: number) => RangeSlot } {
    const starts = [0];
    for (const rows of this.#chunks) starts.push((starts.at(-1) as number) + rows.length);
    const rankOf = ([chunk, at]: Place): number => (starts[chunk] as number) + at;
    const first = rankOf(this.#firstOverlapping(span.startKey));
    const end = span.endKey === undefined ? this.#size : rankOf(this.#ceiling(span.endKey));
    let chunk = 0;
    const at = (index: number): RangeSlot => {
      const rank = first + index;
      assert(index >= 0 && rank < end, "the index is within the span");
      while ((starts[chunk] as number) > rank) chunk--;
      while ((starts[chunk + 1] as number) <= rank) chunk++;
      const rows = this.#chunks[chunk] as number[];
      return new Slot(this.rows, rows[rank - (starts[chunk] as number)] as number);
    };
    return { count: Math.max(0, end - first), at };
  }

  freeze(span?: Span): RangeList {
    return this.rows.freeze(this.toRows(span));
  }

  /** The ranges that pass a test, as a new set. */
  filter(isKept: (slot: RangeSlot) => boolean): RangeSet {
    const kept = new RangeSet(this.rows);
    for (const rows of this.#chunks) {
      for (const row of rows) if (isKept(new Slot(this.rows, row))) kept.append(row);
    }
    return kept;
  }

  /** Both sets, which have no range in common, as one. It may be one of the two. */
  union(other: RangeSet): RangeSet {
    if (this.size === 0 || other.size === 0) return this.size === 0 ? other : this;
    const all = new RangeSet(this.rows);
    const others = other.toRows();
    let at = 0;
    for (const row of this.toRows()) {
      while (at < others.length && this.rows.keys.compareRows(others[at] as number, row) < 0) {
        all.append(others[at++] as number);
      }
      all.append(row);
    }
    for (const row of others.subarray(at)) all.append(row);
    return all;
  }

  /** The range must not be in the set yet. */
  add(slot: RangeSlot): void {
    const { row } = opened(slot);
    const last = this.lastRow;
    // Whole maps are loaded in order, which takes one comparison for each range instead of twenty.
    if (last === undefined || this.rows.keys.compareRows(last, row) < 0) return this.append(row);
    const [chunk, at] = this.#floor(row);
    const rows = this.#chunks[chunk] as number[];
    assert(rows[at] !== row, "a range is in a set once");
    rows.splice(at + 1, 0, row);
    this.#size++;
    if (rows.length > CHUNK_ROWS_MAX)
      this.#chunks.splice(chunk + 1, 0, rows.splice(rows.length >> 1));
  }

  /** Returns whether the range was in the set. */
  delete(slot: RangeSlot): boolean {
    const { row } = opened(slot);
    const [chunk, at] = this.#chunks[0]?.[0] === row ? [0, 0] : this.#floor(row);
    const rows = this.#chunks[chunk];
    if (rows?.[at] !== row) return false;
    if (rows.length === 1) this.#chunks.splice(chunk, 1);
    else if (at === 0) rows.shift();
    else rows.splice(at, 1);
    this.#size--;
    return true;
  }

  /** Removes the ranges that start at or above the key. */
  deleteFrom(key: Bytes): void {
    const [chunk, at] = this.#ceiling(key);
    const removed = this.#chunks.splice(at === 0 ? chunk : chunk + 1);
    if (at > 0) removed.push((this.#chunks[chunk] as number[]).splice(at));
    for (const { length } of removed) this.#size -= length;
  }

  protected get lastRow(): number | undefined {
    const rows = this.#chunks[this.#chunks.length - 1];
    return rows?.[rows.length - 1];
  }

  /** The row's key must be above all others. */
  append(row: number): void {
    const last = this.#chunks.length - 1;
    const rows = this.#chunks[last];
    if (rows === undefined || rows.length >= CHUNK_ROWS_MAX) this.#chunks.push([row]);
    // The copy has no spare room, which an array that was filled one by one has.
    else if (rows.push(row) === CHUNK_ROWS_MAX) this.#chunks[last] = rows.slice();
    this.#size++;
  }

  *#slotsFrom([first, firstAt]: Place): Generator<RangeSlot, undefined> {
    for (let chunk = first, at = firstAt; chunk < this.#chunks.length; chunk++, at = 0) {
      const rows = this.#chunks[chunk] as number[];
      for (; at < rows.length; at++) yield new Slot(this.rows, rows[at] as number);
    }
  }

  #firstOverlapping(key: Bytes): Place {
    const [chunk, at] = this.#floor(key);
    const row = this.#chunks[chunk]?.[at];
    const end = row === undefined ? undefined : this.rows.ends[row];
    const reaches = end !== undefined && (end === NO_ROW || this.rows.keys.compare(end, key) > 0);
    return [chunk, reaches ? at : at + 1];
  }

  #ceiling(key: Bytes): Place {
    const [chunk, at] = this.#floor(key);
    const row = this.#chunks[chunk]?.[at];
    return [chunk, row !== undefined && this.rows.keys.compare(row, key) === 0 ? at : at + 1];
  }

  /** Of the last row whose key is <= a key, or <= a row's key. [0, -1] if there is none. */
  #floor(key: Bytes | number): Place {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#isAtMost((chunks[middle] as number[])[0] as number, key)) low = middle;
      else high = middle - 1;
    }
    const rows = chunks[low] ?? [];
    if (typeof key !== "number") return [low, this.rows.keys.floorIn(rows, key)];
    let at = -1;
    high = rows.length - 1;
    while (at < high) {
      const middle = (at + high + 1) >> 1;
      if (this.#isAtMost(rows[middle] as number, key)) at = middle;
      else high = middle - 1;
    }
    return [low, at];
  }

  #isAtMost(row: number, key: Bytes | number): boolean {
    const { keys } = this.rows;
    return (typeof key === "number" ? keys.compareRows(row, key) : keys.compare(row, key)) <= 0;
  }
}
