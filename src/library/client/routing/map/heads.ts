/**
 * Keys as numbers, to be searched without reading the keys. A *head* is the six bytes after what
 * some keys have in common, and how many bytes there are, up to seven. Heads are ordered as their
 * keys; only between equal heads of longer keys must the keys decide.
 *
 * Searches count by arithmetic, since a branch would be guessed wrong every other time. They are
 * long functions and say `| 0`: a head that is passed to a call is boxed, and sums are checked.
 */

import { assert } from "../../../../common/base/assert.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { type Block, isKeyAbove } from "./block.ts";

const HEAD_BYTES = 6;
/** A head, f64, and a link, u32. */
const ENTRY_BYTES = 12;
const LINK_AT = 8;
/** A link's low bits. To skip less than is common does no harm. */
const SKIPPED_BITS = 10;
const SKIPPED_MAX = 2 ** SKIPPED_BITS - 1;

/**
 * The heads of leaves' first keys, side by side. Each has a *link*: where the search goes on, and
 * how many bytes the heads skip there.
 */
export class HeadTable {
  #view = new DataView(new ArrayBuffer(0));
  #count = 0;
  readonly #leafOf: (entry: number) => Block;
  readonly #below: HeadTable | undefined;

  /** With a table below, links lead to runs of its entries, and one more entry to their end. */
  constructor(leafOf: (entry: number) => Block, below?: HeadTable) {
    this.#leafOf = leafOf;
    this.#below = below;
  }

  get count(): number {
    return this.#count;
  }

  /** Down to the lowest table: its last entry whose key is not above this one. */
  static floor(top: HeadTable, key: Bytes, skippedAtTop: number): number {
    let skipped = skippedAtTop | 0;
    let from = 0;
    let left = (top.#count - 1) | 0;
    for (let table = top; ; table = table.#below) {
      const view = table.#view;
      const head = headOf(key, skipped);
      let first = Math.imul(ENTRY_BYTES, from);
      // By quarters: three readings that do not wait for each other take hardly longer than one.
      for (; left >= 4; left = ((left >> 2) + (left & 3)) | 0) {
        const step = Math.imul(ENTRY_BYTES, left >> 2);
        const quarters =
          +(view.getFloat64((first + step) | 0, true) <= head) +
          +(view.getFloat64((first + 2 * step) | 0, true) <= head) +
          +(view.getFloat64((first + 3 * step) | 0, true) <= head);
        first = (first + Math.imul(quarters, step)) | 0;
      }
      let at = first;
      for (let next = 1; next < left; next++) {
        const isPassed = view.getFloat64((first + Math.imul(ENTRY_BYTES, next)) | 0, true) <= head;
        at = (at + Math.imul(ENTRY_BYTES, +isPassed)) | 0;
      }
      if (isTie(view.getFloat64(at, true), head)) {
        at = Math.imul(ENTRY_BYTES, table.#breakTie(key, from, at / ENTRY_BYTES));
      }
      if (table.#below === undefined) return (at / ENTRY_BYTES) | 0;
      const link = view.getInt32((at + LINK_AT) | 0, true);
      skipped = skippedOf(link);
      from = nextOf(link);
      left = (nextOf(view.getInt32((at + ENTRY_BYTES + LINK_AT) | 0, true)) - from) | 0;
    }
  }

  linkAt(entry: number): number {
    return this.#view.getInt32((Math.imul(ENTRY_BYTES, entry) + LINK_AT) | 0, true);
  }

  nextAt(entry: number): number {
    return nextOf(this.linkAt(entry));
  }

  skippedAt(entry: number): number {
    return skippedOf(this.linkAt(entry));
  }

  setHead(entry: number, head: number): void {
    this.#view.setFloat64(ENTRY_BYTES * entry, head, true);
  }

  setLink(entry: number, next: number, commonBytes: number): void {
    assert(next < 2 ** (32 - SKIPPED_BITS), "a map has at most four million leaves");
    const link = (next << SKIPPED_BITS) | Math.min(commonBytes, SKIPPED_MAX);
    this.#view.setInt32(ENTRY_BYTES * entry + LINK_AT, link, true);
  }

  /** Makes room. The added entries are yet to be set. */
  splice(from: number, removed: number, added: number): void {
    if (removed === added) return;
    const end = ENTRY_BYTES * this.#count;
    this.#count += added - removed;
    let bytes = new Uint8Array(this.#view.buffer);
    if (ENTRY_BYTES * this.#count > bytes.length) {
      const old = bytes;
      bytes = new Uint8Array(ENTRY_BYTES * Math.ceil(1.25 * this.#count));
      bytes.set(old);
      this.#view = new DataView(bytes.buffer);
    }
    bytes.copyWithin(ENTRY_BYTES * (from + added), ENTRY_BYTES * (from + removed), end);
  }

  /** By their keys, among the entries with the head of `last` and the one before these. */
  #breakTie(key: Bytes, from: number, last: number): number {
    const headAt = (entry: number): number => this.#view.getFloat64(ENTRY_BYTES * entry, true);
    let low = last;
    while (low > from && headAt(low) === headAt(last)) low--;
    for (let high = last; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (isKeyAbove(this.#leafOf(middle), 0, key)) high = middle - 1;
      else low = middle;
    }
    return low;
  }
}

export function nextOf(link: number): number {
  return link >>> SKIPPED_BITS;
}

export function skippedOf(link: number): number {
  return link & SKIPPED_MAX;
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

/** Whether either of two keys with these heads may be the higher one. */
export function isTie(a: number, b: number): boolean {
  return a === b && (a & 7) > HEAD_BYTES;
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
