/**
 * Keys as two small numbers each, to be searched without reading the keys. A *head* is the seven
 * bytes after what a block's keys have in common, and how many bytes there are, up to eight. Heads
 * are ordered as their keys; only between equal heads of longer keys must the keys decide.
 */

import type { Bytes } from "../../../base/bytes.ts";
import { type Block, floorRow, keyAt, rowCount } from "./block.ts";

const IS_LONGER = 8;

/** The first 28 bits; what a key lacks counts as zeros. */
export function headHigh(key: Bytes, from: number): number {
  return (threeBytes(key, from) << 4) | (byteAt(key, from + 3) >> 4);
}

/** The other 28 and the length, made to compare as a signed number. */
export function headLow(key: Bytes, from: number): number {
  const bits = (byteAt(key, from + 3) << 28) | (threeBytes(key, from + 4) << 4);
  return (bits | Math.min(key.length - from, IS_LONGER)) ^ (1 << 31);
}

/** Whether another key with this head may be above or below. */
export function isCutShort(low: number): boolean {
  return (low & IS_LONGER) !== 0;
}

export function commonLength(a: Bytes, b: Bytes): number {
  const end = Math.min(a.length, b.length);
  let length = 0;
  while (length < end && a[length] === b[length]) length++;
  return length;
}

/** A block's keys, searched by their heads. */
export class KeyTable {
  readonly block: Block;
  readonly #skipped: number;
  readonly #heads: Int32Array;

  /** So many bytes all keys have in common, but for the first, and all that are searched. */
  constructor(block: Block, skipped: number) {
    this.block = block;
    this.#skipped = skipped;
    this.#heads = new Int32Array(2 * rowCount(block));
    for (let row = 1; row < rowCount(block); row++) {
      const key = keyAt(block, row);
      this.#heads[2 * row] = headHigh(key, skipped);
      this.#heads[2 * row + 1] = headLow(key, skipped);
    }
  }

  /** The last row whose key is not above this one, or else the first. */
  floor(key: Bytes): number {
    const heads = this.#heads;
    const high = headHigh(key, this.#skipped);
    const low = headLow(key, this.#skipped);
    let row = 0;
    // By arithmetic: a branch here would be guessed wrong every other time.
    for (let count = heads.length >> 1; count > 1; count -= count >> 1) {
      const at = 2 * (row + (count >> 1));
      const borrow = +(low < (heads[at + 1] as number));
      row += (count >> 1) & ~((high - (heads[at] as number) - borrow) >> 31);
    }
    const isTie = heads[2 * row + 1] === low && heads[2 * row] === high && isCutShort(low);
    return isTie ? floorRow(this.block, key, row) : row;
  }
}

function threeBytes(key: Bytes, from: number): number {
  return (byteAt(key, from) << 16) | (byteAt(key, from + 1) << 8) | byteAt(key, from + 2);
}

function byteAt(key: Bytes, at: number): number {
  return at < key.length ? (key[at] as number) : 0;
}
