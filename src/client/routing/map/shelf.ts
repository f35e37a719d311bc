/**
 * Neighbouring leaves, and beside them all that a search needs of their rows in one array: the head
 * of the key, the epoch and the node. A million ranges fit no cache of the processor, and each trip
 * to memory costs as much as the rest of a search; this way there is one, and no leaf is read.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { ByteReader } from "../../../base/codec.ts";
import { type Block, blockToRows, floorRow, keyAt, rowCount, rowsToBlock } from "./block.ts";
import { commonLength, headHigh, headLow, isCutShort, KeyTable } from "./heads.ts";

/** In place of a node's number. */
export const GAP = -1;

/** Head high and low, epoch high and low, node. */
const ROW_WORDS = 5;
const EPOCH_SPLIT = 2 ** 30;

export class Shelf {
  readonly leaves: Block[];
  readonly firstKeys: KeyTable;
  /** For each leaf: where its words begin, and how many bytes its heads skip. Then the end. */
  readonly #places: Int32Array;
  readonly #words: Int32Array;

  /** `isLast`: it reaches to +inf. What `before` has worked out of the same leaves is copied. */
  constructor(leaves: Block[], isLast: boolean, before?: Shelf) {
    const firstKeys = leaves.map((leaf) => keyAt(leaf, 0));
    const lastLeaf = leaves.at(-1) as Block;
    const endKey = isLast ? EMPTY_BYTES : keyAt(lastLeaf, rowCount(lastLeaf) - 1);
    this.leaves = leaves;
    this.firstKeys = keyTableOf(firstKeys, commonLength(firstKeys[0] as Bytes, endKey));
    this.#places = new Int32Array(2 * leaves.length + 1);
    firstKeys.forEach((key, at) => {
      this.#places[2 * at + 1] = commonLength(key, firstKeys[at + 1] ?? endKey);
      this.#places[2 * at + 2] = this.#startOf(at) + ROW_WORDS * rowCount(leaves[at] as Block);
    });
    this.#words = new Int32Array(this.#startOf(leaves.length));
    leaves.forEach((leaf, at) => {
      const old = before?.leaves.indexOf(leaf) ?? -1;
      if (before === undefined || old < 0) return this.replace(at, leaf);
      const words = before.#words.subarray(before.#startOf(old), before.#startOf(old + 1));
      this.#words.set(words, this.#startOf(at));
    });
  }

  /** By a leaf of the same span and as many rows. Values begin with epoch and node, as varints. */
  replace(leafAt: number, leaf: Block): void {
    const skipped = this.#places[2 * leafAt + 1] as number;
    const words = this.#words;
    let at = this.#startOf(leafAt);
    this.leaves[leafAt] = leaf;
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

  /** Of a key in that leaf's span. Row by row, so that the memory is fetched all at once. */
  rowOf(leafAt: number, key: Bytes): number {
    const words = this.#words;
    const skipped = this.#places[2 * leafAt + 1] as number;
    const high = headHigh(key, skipped);
    const low = headLow(key, skipped);
    const last = this.#startOf(leafAt + 1) - ROW_WORDS;
    let at = this.#startOf(leafAt);
    let row = 0;
    for (; at < last; at += ROW_WORDS, row++) {
      const borrow = +(low < (words[at + ROW_WORDS + 1] as number));
      if (high - borrow < (words[at + ROW_WORDS] as number)) break;
    }
    const isTie = words[at + 1] === low && words[at] === high && isCutShort(low);
    return isTie ? floorRow(this.leaves[leafAt] as Block, key, row) : row;
  }

  epochAt(leafAt: number, row: number): number {
    const at = this.#startOf(leafAt) + ROW_WORDS * row;
    return (this.#words[at + 2] as number) * EPOCH_SPLIT + (this.#words[at + 3] as number);
  }

  nodeAt(leafAt: number, row: number): number {
    return this.#words[this.#startOf(leafAt) + ROW_WORDS * row + 4] as number;
  }

  #startOf(leafAt: number): number {
    return this.#places[2 * leafAt] as number;
  }
}

export function keyTableOf(keys: readonly Bytes[], skipped: number): KeyTable {
  return new KeyTable(rowsToBlock(keys.map((key) => ({ key, value: EMPTY_BYTES }))), skipped);
}
