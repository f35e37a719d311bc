/**
 * A value for every key, kept by spans that never overlap: a row holds from its key up to the next
 * row's, and an empty value is a gap. What is written is carved out of what was there.
 *
 * Three levels: the root leads to a shelf, and that to a leaf. Every leaf but the last
 * ends with a gap at the next one's first key, so that a leaf alone tells the span of each row.
 */

import { defined } from "../../../base/assert.ts";
import { type Bytes, bytesEqual, compareBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { compareEndKeys, type Span } from "../../../base/span.ts";
import {
  type Block,
  blockToRows,
  hasValue,
  keyAt,
  type Row,
  rowCount,
  rowsToBlock,
} from "./block.ts";
import { KeyTable } from "./heads.ts";
import { Shelf } from "./shelf.ts";

/** A search runs through one leaf, and each leaf costs some 200 bytes of its own. */
const LEAF_ROWS_MAX = 32;
const LEAF_ROWS_MIN = 12;
/** When it is made. With fewer a search meets more objects; with more a split moves more rows. */
const SHELF_LEAVES_MAX = 384;
/** Writes in key order share one unpacking, up to so many rows. */
const DRAFT_ROWS_MAX = 2_048;

export interface Write {
  readonly span: Span;
  /** Empty: a gap. */
  readonly value: Bytes;
  /** Asked of each value in the span: where it says no, that one stays. */
  readonly replaces: (old: Bytes) => boolean;
}

/** Neighbouring leaves, unpacked. */
interface Draft {
  readonly shelves: { readonly from: number; readonly count: number };
  /** All of those shelves'. */
  readonly leaves: readonly Block[];
  readonly from: number;
  readonly count: number;
  readonly rows: Row[];
  readonly endKey: Bytes | undefined;
}

export class SpanIndex {
  readonly #shelves: Shelf[];
  #root: KeyTable;
  #size: number;

  /** With what {@link leaves} has answered; without, it is one gap. */
  constructor(leaves: readonly Block[] = [rowsToBlock([gapAt(EMPTY_BYTES)])]) {
    this.#shelves = shelve(leaves, true);
    this.#root = rootOf(this.#shelves);
    this.#size = countValues(leaves);
  }

  /** Spans with a value. */
  get size(): number {
    return this.#size;
  }

  /** In key order. Later writes change nothing of the answer. */
  leaves(): readonly Block[] {
    return this.#shelves.flatMap(({ leaves }) => leaves);
  }

  shelfOf(key: Bytes): Shelf {
    return this.#shelves[this.#root.floor(key)] as Shelf;
  }

  write(writes: Iterable<Write>): void {
    let draft: Draft | undefined;
    for (const write of writes) {
      if (draft === undefined || !hasRoomFor(draft, write.span)) {
        if (draft !== undefined) this.#pack(draft);
        draft = this.#unpack(write.span);
      }
      carve(draft.rows, write);
    }
    if (draft !== undefined) this.#pack(draft);
  }

  #leafOf(key: Bytes): Block {
    const shelf = this.shelfOf(key);
    return shelf.leaves[shelf.floor(key)] as Block;
  }

  #unpack({ endKey, startKey }: Span): Draft {
    const firstShelf = this.#root.floor(startKey);
    const endShelf = endKey === undefined ? this.#shelves.length : this.#root.floor(endKey) + 1;
    const lists = this.#shelves.slice(firstShelf, endShelf).map((shelf) => shelf.leaves);
    const leaves = lists.length === 1 ? (lists[0] as readonly Block[]) : lists.flat();
    let from = leaves.indexOf(this.#leafOf(startKey));
    const end = endKey === undefined ? leaves.length : leaves.indexOf(this.#leafOf(endKey)) + 1;
    // A leaf that merges have emptied joins the one before it.
    if (from > 0 && rowCount(leaves[from] as Block) < LEAF_ROWS_MIN) from--;
    const rows: Row[] = [];
    for (const leaf of leaves.slice(from, end)) {
      rows.pop();
      rows.push(...blockToRows(leaf));
    }
    const isLast = endShelf === this.#shelves.length && end === leaves.length;
    const shelves = { from: firstShelf, count: endShelf - firstShelf };
    const draftEnd = isLast ? undefined : rows.pop()?.key;
    return { shelves, leaves, from, count: end - from, rows, endKey: draftEnd };
  }

  #pack({ count, endKey, from, leaves, rows, shelves }: Draft): void {
    const packed = evenParts(rows, LEAF_ROWS_MAX).map((part, at, parts) => {
      const nextKey = parts[at + 1]?.[0]?.key ?? endKey;
      return rowsToBlock(nextKey === undefined ? part : [...part, gapAt(nextKey)]);
    });
    this.#size += countValues(packed) - countValues(leaves.slice(from, from + count));
    const shelf = defined(this.#shelves[shelves.from], "a draft has a shelf");
    if (count === 1 && shelf.replace(from, packed)) return;
    const all = [...leaves.slice(0, from), ...packed, ...leaves.slice(from + count)];
    const made = shelve(all, shelves.from + shelves.count === this.#shelves.length, shelf);
    this.#shelves.splice(shelves.from, shelves.count, ...made);
    if (shelves.count > 1 || made.length > 1) this.#root = rootOf(this.#shelves);
  }
}

/** The row that holds the span's end must be there, too: it may have to be cut. */
function hasRoomFor({ endKey, rows }: Draft, span: Span): boolean {
  if (rows.length > DRAFT_ROWS_MAX) return false;
  if (compareBytes(span.startKey, (rows[0] as Row).key) < 0) return false;
  return endKey === undefined || compareEndKeys(span.endKey, endKey) < 0;
}

function carve(rows: Row[], { replaces, span, value }: Write): void {
  const from = cutAt(rows, span.startKey);
  const end = span.endKey === undefined ? rows.length : cutAt(rows, span.endKey);
  const lastJoined = Math.min(end, rows.length - 1);
  let kept = from;
  for (let at = from; at <= lastJoined; at++) {
    const old = rows[at] as Row;
    const isReplaced = at < end && (old.value.length === 0 || replaces(old.value));
    const row = isReplaced ? { key: old.key, value } : old;
    if (kept === 0 || !bytesEqual((rows[kept - 1] as Row).value, row.value)) rows[kept++] = row;
  }
  rows.splice(kept, lastJoined + 1 - kept);
}

/** Sees to it that a row begins at the key, and answers which. */
function cutAt(rows: Row[], key: Bytes): number {
  const at = rows.findLastIndex((row) => compareBytes(row.key, key) <= 0);
  const row = defined(rows[at], "a draft begins before what is written");
  if (bytesEqual(row.key, key)) return at;
  rows.splice(at + 1, 0, { key, value: row.value });
  return at + 1;
}

function shelve(all: readonly Block[], isLast: boolean, before?: Shelf): Shelf[] {
  return evenParts(all, SHELF_LEAVES_MAX).map((leaves, at, parts) => {
    return new Shelf(leaves, isLast && at === parts.length - 1, before);
  });
}

function rootOf(shelves: readonly Shelf[]): KeyTable {
  const firstKeys = shelves.map(({ block }) => keyAt(block, 0));
  return new KeyTable(firstKeys, 0);
}

function gapAt(key: Bytes): Row {
  return { key, value: EMPTY_BYTES };
}

function countValues(leaves: readonly Block[]): number {
  let count = 0;
  for (const leaf of leaves) {
    for (let row = 0; row < rowCount(leaf); row++) if (hasValue(leaf, row)) count++;
  }
  return count;
}

function evenParts<T>(items: readonly T[], lengthMax: number): T[][] {
  const count = Math.ceil(items.length / lengthMax);
  const bound = (part: number): number => Math.floor((part * items.length) / count);
  return Array.from({ length: count }, (_, part) => items.slice(bound(part), bound(part + 1)));
}
