/**
 * Neighbouring leaves, and beside them all that a search needs of their rows in one array: the head
 * of the key, the epoch and the node. A million ranges fit no cache of the processor, and each trip
 * to memory costs as much as the rest of a search; this way there is one, and no leaf is read.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { ByteReader } from "../../../base/codec.ts";
import { type Block, blockToRows, floorRow, keyAt, rowCount } from "./block.ts";
import { above, commonLength, headHigh, headLow, isTie, KeyTable } from "./heads.ts";

/** In place of a node's number. */
export const GAP = -1;

const { ENTRY_WORDS } = KeyTable;
/** In a leaf's entry. */
const START = 2;
const SKIPPED = 3;
/** Head high and low, epoch high and low, node. */
const ROW_WORDS = 5;
const LEAP = 4;
const LEAP_WORDS = LEAP * ROW_WORDS;
const EPOCH_SPLIT = 2 ** 30;

export class Shelf {
  /** Never changed, only replaced: routes go on reading from theirs. */
  leaves: readonly Block[];
  readonly firstKeys: KeyTable;
  /**
   * Those of `firstKeys`. A leaf's entry says where its rows begin and how many bytes their heads
   * skip; one more entry, where they all end. The rows follow.
   */
  readonly #words: Int32Array;

  /** `isLast`: it reaches to +inf. What `before` has worked out of the same leaves is copied. */
  constructor(leaves: Block[], isLast: boolean, before?: Shelf) {
    const firstKeys = leaves.map((leaf) => keyAt(leaf, 0));
    const lastLeaf = leaves.at(-1) as Block;
    const endKey = isLast ? EMPTY_BYTES : keyAt(lastLeaf, rowCount(lastLeaf) - 1);
    this.leaves = leaves;
    const skipped = commonLength(firstKeys[0] as Bytes, endKey);
    const rows = leaves.reduce((sum, leaf) => sum + rowCount(leaf), 0);
    this.firstKeys = new KeyTable(firstKeys, skipped, ENTRY_WORDS + ROW_WORDS * rows);
    this.#words = this.firstKeys.words;
    this.#words[START] = ENTRY_WORDS * (leaves.length + 1);
    firstKeys.forEach((key, at) => {
      const end = this.#startOf(at) + ROW_WORDS * rowCount(leaves[at] as Block);
      this.#words[ENTRY_WORDS * at + SKIPPED] = commonLength(key, firstKeys[at + 1] ?? endKey);
      this.#words[ENTRY_WORDS * (at + 1) + START] = end;
    });
    leaves.forEach((leaf, at) => {
      const old = before?.leaves.indexOf(leaf) ?? -1;
      if (before === undefined || old < 0) return this.#writeWords(at, leaf);
      const words = before.#words.subarray(before.#startOf(old), before.#startOf(old + 1));
      this.#words.set(words, this.#startOf(at));
    });
  }

  /** By a leaf of the same span and as many rows. */
  replace(leafAt: number, leaf: Block): void {
    this.leaves = this.leaves.with(leafAt, leaf);
    this.#writeWords(leafAt, leaf);
  }

  /** Values begin with epoch and node, as varints. */
  #writeWords(leafAt: number, leaf: Block): void {
    const skipped = this.#words[ENTRY_WORDS * leafAt + SKIPPED] as number;
    const words = this.#words;
    let at = this.#startOf(leafAt);
    for (const { key, value } of blockToRows(leaf)) {
      const reader = value.length === 0 ? undefined : new ByteReader(value);
      const epoch = reader?.uint() ?? 0;
      words[at++] = headHigh(key, skipped);
      words[at++] = headLow(key, skipped);
      words[at++] = Math.floor(epoch / EPOCH_SPLIT);
      words[at++] = epoch % EPOCH_SPLIT;
      words[at++] = reader?.uint() ?? GAP;
    }
  }

  /** Of a key in that leaf's span. In leaps and not by halves, so that the fetches overlap. */
  rowOf(leafAt: number, key: Bytes): number {
    const words = this.#words;
    const skipped = words[ENTRY_WORDS * leafAt + SKIPPED] as number;
    const high = headHigh(key, skipped);
    const low = headLow(key, skipped);
    const start = this.#startOf(leafAt);
    const end = this.#startOf(leafAt + 1);
    let row = 0;
    for (let at = start + LEAP_WORDS; at < end; at += LEAP_WORDS) {
      row += LEAP & (above(words, at, high, low) - 1);
    }
    const from = start + ROW_WORDS * row;
    for (let at = from + ROW_WORDS; at < from + LEAP_WORDS && at < end; at += ROW_WORDS) {
      row += 1 - above(words, at, high, low);
    }
    const at = start + ROW_WORDS * row;
    return isTie(words, at, high, low) ? floorRow(this.leaves[leafAt] as Block, key, row) : row;
  }

  epochAt(leafAt: number, row: number): number {
    const at = this.#startOf(leafAt) + ROW_WORDS * row;
    return (this.#words[at + 2] as number) * EPOCH_SPLIT + (this.#words[at + 3] as number);
  }

  nodeAt(leafAt: number, row: number): number {
    return this.#words[this.#startOf(leafAt) + ROW_WORDS * row + 4] as number;
  }

  #startOf(leafAt: number): number {
    return this.#words[ENTRY_WORDS * leafAt + START] as number;
  }
}
