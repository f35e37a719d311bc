/**
 * Keys as numbers, to be searched without reading the keys. A *head* is the six bytes after what a
 * block's keys have in common, and how many bytes there are, up to seven. Heads are ordered as
 * their keys; only between equal heads of longer keys must the keys decide.
 *
 * Searches count by arithmetic: a branch would be guessed wrong every other time.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Block, floorRow, rowsToBlock, withKeyBehind } from "./block.ts";

const HEAD_BYTES = 6;
/** A head, f64, and eight bytes for whoever has made the table. */
const ENTRY_BYTES = 16;
const BELOW_ALL_HEADS = -1;

/** A block's keys, searched by their heads. */
export class KeyTable {
  static readonly ENTRY_BYTES: number = ENTRY_BYTES;
  block: Block;
  /** An entry for each key, and then the spare bytes. */
  readonly view: DataView;
  #count: number;
  readonly #shared: number;
  /** Of all keys but the first, which may lie anywhere below; heads begin behind it. */
  readonly #prefix: Bytes;
  /** Its length, without the trip to it. */
  readonly #skipped: number;

  /** The first `shared` bytes are the same in these keys and in all that are searched. */
  constructor(keys: readonly Bytes[], shared: number, spareBytes = 0) {
    const [, second = EMPTY_BYTES] = keys;
    this.block = rowsToBlock(keys.map((key) => ({ key, value: EMPTY_BYTES })));
    this.view = new DataView(new ArrayBuffer(ENTRY_BYTES * keys.length + spareBytes));
    this.#count = keys.length;
    this.#shared = shared;
    this.#prefix = second.slice(0, commonLength(second, keys.at(-1) as Bytes));
    this.#skipped = this.#prefix.length;
    keys.forEach((key, row) => {
      const head = row === 0 ? BELOW_ALL_HEADS : headOf(key, this.#skipped);
      this.view.setFloat64(ENTRY_BYTES * row, head, true);
    });
  }

  /** The last row whose key is not above this one, or else the first. */
  floor(key: Bytes): number {
    const { view } = this;
    for (let byte = this.#shared; byte < this.#skipped; byte++) {
      const difference =
        byte < key.length ? (key[byte] as number) - (this.#prefix[byte] as number) : -1;
      if (difference !== 0) return difference < 0 ? 0 : this.#count - 1;
    }
    const head = headOf(key, this.#skipped);
    let at = 0;
    let count = this.#count;
    // By quarters: three readings that do not wait for each other take hardly longer than one.
    for (; count >= 4; count = (count >> 2) + (count & 3)) {
      const step = (ENTRY_BYTES * (count >> 2)) | 0;
      const quarters =
        +(view.getFloat64((at + step) | 0, true) <= head) +
        +(view.getFloat64((at + 2 * step) | 0, true) <= head) +
        +(view.getFloat64((at + 3 * step) | 0, true) <= head);
      at = (at + Math.imul(quarters, step)) | 0;
    }
    let row = (at / ENTRY_BYTES) | 0;
    while (--count > 0) row += +(view.getFloat64(at + ENTRY_BYTES * count, true) <= head);
    const isTie = view.getFloat64(ENTRY_BYTES * row, true) === head && isCutShort(head);
    return isTie ? floorRow(this.block, key, row) : row;
  }

  protected mayInsert(key: Bytes): boolean {
    return commonLength(this.#prefix, key) === this.#skipped;
  }

  /** One more key. All behind its entry moves up, and the last spare bytes are lost. */
  protected insertBehind(before: number, key: Bytes): void {
    const at = ENTRY_BYTES * (before + 1);
    new Uint8Array(this.view.buffer).copyWithin(at + ENTRY_BYTES, at);
    this.view.setFloat64(at, headOf(key, this.#skipped), true);
    this.block = withKeyBehind(this.block, before, key);
    this.#count++;
  }
}

/** Below 2^51. What a key lacks counts as zeros. */
export function headOf(key: Bytes, from: number): number {
  const length = (key.length - from) | 0;
  if (length < HEAD_BYTES) return shortHeadOf(key, from);
  const high =
    ((key[from] as number) << 16) | ((key[from + 1] as number) << 8) | (key[from + 2] as number);
  const low =
    ((key[from + 3] as number) << 16) |
    ((key[from + 4] as number) << 8) |
    (key[from + 5] as number);
  return high * 2 ** 27 + ((low << 3) | HEAD_BYTES | +(length > HEAD_BYTES));
}

/** Whether another key with this head may be above or below. */
export function isCutShort(head: number): boolean {
  return (head & 7) > HEAD_BYTES;
}

export function commonLength(a: Bytes, b: Bytes): number {
  const end = Math.min(a.length, b.length);
  let length = 0;
  while (length < end && a[length] === b[length]) length++;
  return length;
}

function shortHeadOf(key: Bytes, from: number): number {
  let head = 0;
  for (let at = from; at < from + HEAD_BYTES; at++) {
    head = head * 256 + (at < key.length ? (key[at] as number) : 0);
  }
  return head * 8 + (key.length - from);
}
