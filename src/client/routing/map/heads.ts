/**
 * Keys as two small numbers each, to be searched without reading the keys. A *head* is the seven
 * bytes after what a block's keys have in common, and how many bytes there are, up to eight. Heads
 * are ordered as their keys; only between equal heads of longer keys must the keys decide.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Block, floorRow, rowsToBlock } from "./block.ts";

const IS_LONGER = 8;
const SIGN = 1 << 31;

/** The first four bytes, made to compare as a signed number; what a key lacks counts as zeros. */
export function headHigh(key: Bytes, from: number): number {
  return wordAt(key, from) ^ SIGN;
}

/** The other three, and the length. */
export function headLow(key: Bytes, from: number): number {
  return ((wordAt(key, from + 4) >>> 8) << 4) | Math.min(key.length - from, IS_LONGER);
}

/** 1 if the head at that place is above this one, else 0: a branch would be guessed wrong. */
export function above(words: Int32Array, at: number, high: number, low: number): number {
  const other = words[at] as number;
  return +(other > high) | (+(other === high) & +((words[at + 1] as number) > low));
}

/** Whether the two heads leave the order of their keys open. */
export function isTie(words: Int32Array, at: number, high: number, low: number): boolean {
  return words[at + 1] === low && words[at] === high && (low & IS_LONGER) !== 0;
}

export function commonLength(a: Bytes, b: Bytes): number {
  const end = Math.min(a.length, b.length);
  let length = 0;
  while (length < end && a[length] === b[length]) length++;
  return length;
}

/** Of each entry of a table: its head, high and low, and two words for whoever has made it. */
const ENTRY_WORDS = 4;

/** A block's keys, searched by their heads. */
export class KeyTable {
  static readonly ENTRY_WORDS: number = ENTRY_WORDS;
  readonly block: Block;
  /** An entry for each key, and then the spare words. */
  readonly words: Int32Array;
  readonly #count: number;
  readonly #skipped: number;

  /** `skipped` bytes are common to all keys but the first, and to all that are searched. */
  constructor(keys: readonly Bytes[], skipped: number, spareWords = 0) {
    this.block = rowsToBlock(keys.map((key) => ({ key, value: EMPTY_BYTES })));
    this.words = new Int32Array(ENTRY_WORDS * keys.length + spareWords);
    this.#count = keys.length;
    this.#skipped = skipped;
    keys.forEach((key, row) => {
      this.words[ENTRY_WORDS * row] = headHigh(key, skipped);
      this.words[ENTRY_WORDS * row + 1] = headLow(key, skipped);
    });
  }

  /** The last row whose key is not above this one, or else the first. */
  floor(key: Bytes): number {
    const { words } = this;
    const high = headHigh(key, this.#skipped);
    const low = headLow(key, this.#skipped);
    let row = 0;
    for (let count = this.#count; count > 1; count -= count >> 1) {
      const half = count >> 1;
      row = (row + (half & (above(words, (ENTRY_WORDS * (row + half)) | 0, high, low) - 1))) | 0;
    }
    return isTie(words, ENTRY_WORDS * row, high, low) ? floorRow(this.block, key, row) : row;
  }
}

function wordAt(key: Bytes, from: number): number {
  if (from + 4 > key.length) return lastWordAt(key, from);
  const upper = ((key[from] as number) << 24) | ((key[from + 1] as number) << 16);
  return upper | ((key[from + 2] as number) << 8) | (key[from + 3] as number);
}

function lastWordAt(key: Bytes, from: number): number {
  let word = 0;
  for (let at = from; at < key.length; at++) word |= (key[at] as number) << (24 - 8 * (at - from));
  return word;
}
