/**
 * What never changes about the ranges of one map, by row number: start keys, packed into blocks of
 * bytes, and range ids. A row is written once, so frozen lists can go on reading it.
 */

import { type Bytes, copyOfBytes } from "../../../../../common/base/bytes.ts";
import type { ByteWriter } from "../../../../../common/base/codec.ts";

/** Blocks double up to this size, so that a small map stays small. */
const BLOCK_BYTES_MAX: number = 1024 * 1024;

/** The cells of one row. */
const [BLOCK, START, END, PREFIX, ORDINAL, CELLS] = [0, 1, 2, 3, 4, 5];

/** A range id, split after its last dot. The ranges that one entry makes share the prefix. */
export interface SplitId {
  readonly prefix: string;
  readonly ordinal: number;
}

/** Ids with one prefix and consecutive ordinals, from `ordinal` on. */
export interface IdRun extends SplitId {
  readonly count: number;
}

/** The start keys and the ids of consecutive rows. */
export interface KeyBlock {
  /** The keys, one after the other. */
  readonly bytes: Bytes;
  /** Where each key ends. */
  readonly ends: Int32Array;
  readonly ids: readonly IdRun[];
}

export class RowKeys {
  #cells: Int32Array = new Int32Array(CELLS);
  readonly #blocks: Bytes[] = [new Uint8Array(64)];
  /** Of the last block. */
  #usedBytes = 0;
  readonly #prefixes: string[] = [];

  put(row: number, key: Bytes, { prefix, ordinal }: SplitId): void {
    let block = this.#blocks[this.#blocks.length - 1] as Bytes;
    if (this.#usedBytes + key.length > block.length) {
      block = new Uint8Array(Math.max(key.length, Math.min(2 * block.length, BLOCK_BYTES_MAX)));
      this.#blocks.push(block);
      this.#usedBytes = 0;
    }
    block.set(key, this.#usedBytes);
    if (this.#prefixes[this.#prefixes.length - 1] !== prefix) this.#prefixes.push(prefix);
    const at = row * CELLS;
    const cells = (this.#cells = withRoom(this.#cells, at + CELLS, Int32Array));
    cells[at + BLOCK] = this.#blocks.length - 1;
    cells[at + START] = this.#usedBytes;
    cells[at + END] = this.#usedBytes += key.length;
    cells[at + PREFIX] = this.#prefixes.length - 1;
    cells[at + ORDINAL] = ordinal;
  }

  /** Takes the bytes over. */
  putBlock(firstRow: number, { bytes, ends, ids }: KeyBlock): void {
    const block = this.#blocks.push(bytes) - 1;
    this.#usedBytes = bytes.length;
    const cellCount = (firstRow + ends.length) * CELLS;
    const cells = (this.#cells = withRoom(this.#cells, cellCount, Int32Array));
    let [position, start] = [0, 0];
    for (const { prefix, ordinal, count } of ids) {
      if (this.#prefixes[this.#prefixes.length - 1] !== prefix) this.#prefixes.push(prefix);
      for (let step = 0; step < count; step++, position++) {
        const at = (firstRow + position) * CELLS;
        cells[at + BLOCK] = block;
        cells[at + START] = start;
        cells[at + END] = start = ends[position] as number;
        cells[at + PREFIX] = this.#prefixes.length - 1;
        cells[at + ORDINAL] = ordinal + step;
      }
    }
  }

  /** How many bytes the keys of two rows have in common at their start. */
  sharedLength(a: number, b: number): number {
    const blockA = this.#block(a);
    const blockB = this.#block(b);
    const startA = this.#cell(a, START);
    const startB = this.#cell(b, START);
    const length = Math.min(this.keyLength(a), this.keyLength(b));
    let at = 0;
    while (at < length && blockA[startA + at] === blockB[startB + at]) at++;
    return at;
  }

  /** Writes the row's key from a position on, without a length. */
  writeSuffix(row: number, from: number, writer: ByteWriter): void {
    const block = this.#block(row);
    const end = this.#cell(row, END);
    for (let at = this.#cell(row, START) + from; at < end; at++) writer.byte(block[at] as number);
  }

  /** A copy. */
  key(row: number): Bytes {
    return copyOfBytes(this.#block(row), this.#cell(row, START), this.#cell(row, END));
  }

  keyLength(row: number): number {
    return this.#cell(row, END) - this.#cell(row, START);
  }

  splitId(row: number): SplitId {
    const prefix = this.#prefixes[this.#cell(row, PREFIX)] as string;
    return { prefix, ordinal: this.#cell(row, ORDINAL) };
  }

  id(row: number): string {
    const { prefix, ordinal } = this.splitId(row);
    return prefix + ordinal;
  }

  /** Compares the row's key with a key, or with a part of a block. */
  compare(row: number, key: Bytes, from = 0, to: number = key.length): number {
    const block = this.#block(row);
    const start = this.#cell(row, START);
    const ownLength = this.#cell(row, END) - start;
    const length = Math.min(ownLength, to - from);
    for (let at = 0; at < length; at++) {
      const difference = (block[start + at] as number) - (key[from + at] as number);
      if (difference !== 0) return difference;
    }
    return ownLength - (to - from);
  }

  /**
   * The last position whose key is <= the given one, in rows with ascending keys; -1: none. As in
   * `floorOfBytes`, the prefix that the key shares with both bounds is not compared again.
   */
  floorIn(rows: readonly number[], key: Bytes): number {
    let low = 0;
    let high = rows.length;
    let commonBelow = 0;
    let commonAbove = 0;
    while (low < high) {
      const middle = (low + high) >> 1;
      const row = rows[middle] as number;
      const block = this.#block(row);
      const start = this.#cell(row, START);
      const ownLength = this.#cell(row, END) - start;
      const length = Math.min(ownLength, key.length);
      let at = Math.min(commonBelow, commonAbove);
      while (at < length && block[start + at] === key[at]) at++;
      const isAbove =
        at < length ? (block[start + at] as number) > (key[at] as number) : ownLength > key.length;
      if (isAbove) {
        high = middle;
        commonAbove = at;
      } else {
        low = middle + 1;
        commonBelow = at;
      }
    }
    return low - 1;
  }

  compareRows(a: number, b: number): number {
    return a === b ? 0 : this.compare(a, this.#block(b), this.#cell(b, START), this.#cell(b, END));
  }

  #block(row: number): Bytes {
    return this.#blocks[this.#cell(row, BLOCK)] as Bytes;
  }

  #cell(row: number, cell: number): number {
    return this.#cells[row * CELLS + cell] as number;
  }
}

/** Ids tend to come in runs, and the same string object need not be hashed again. */
let lastPrefix = "";

/** undefined: no range has such an id. */
export function splitId(rangeId: string): SplitId | undefined {
  const start = rangeId.lastIndexOf(".") + 1;
  const digitCount = rangeId.length - start;
  if (digitCount < 1 || digitCount > 9 || (digitCount > 1 && rangeId[start] === "0"))
    return undefined;
  let ordinal = 0;
  for (let at = start; at < rangeId.length; at++) {
    const digit = rangeId.charCodeAt(at) - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    ordinal = ordinal * 10 + digit;
  }
  if (start !== lastPrefix.length || !rangeId.startsWith(lastPrefix))
    lastPrefix = rangeId.slice(0, start);
  return { prefix: lastPrefix, ordinal };
}

/** The column itself, or a longer copy. Pages that were never written take no memory. */
export function withRoom<Column extends Int32Array | Float64Array>(
  column: Column,
  length: number,
  Type: new (length: number) => Column,
): Column {
  if (length <= column.length) return column;
  const longer = new Type(Math.max(length, 2 * column.length));
  longer.set(column);
  return longer;
}
