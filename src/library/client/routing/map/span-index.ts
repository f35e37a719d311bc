/**
 * A value for every key, kept by spans that never overlap: a row holds from its key up to the next
 * row's, and an empty value is a gap. What is written is carved out of what was there.
 *
 * Rows lie in leaves. Every leaf but the last ends with a gap at the next one's first key, so that
 * a leaf alone tells the span of each row.
 */

import { defined } from "../../../../common/base/assert.ts";
import {
  type Bytes,
  bytesEqual,
  compareBytes,
  EMPTY_BYTES,
} from "../../../../common/base/bytes.ts";
import { compareEndKeys, type Span } from "../../../../common/base/span.ts";
import { type Block, blockToRows, hasValue, type Row, rowCount, rowsToBlock } from "./block.ts";
import { evenParts, LeafTable } from "./leaf-table.ts";
import type { CachedRoute, Legend } from "./packed-route.ts";
import { SLOT_ROWS } from "./slots.ts";

/** Each leaf costs a slot and some 200 bytes, however few rows it has. */
const LEAF_ROWS_MIN = 12;
/** So many and the one that overflows must be full before a leaf is added: splits waste little. */
const SHARERS_MAX = 4;
/** Writes in key order share one unpacking, while that has no more rows than this. */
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
  readonly from: number;
  readonly count: number;
  readonly rows: Row[];
  readonly endKey: Bytes | undefined;
}

export class SpanIndex {
  readonly #table: LeafTable;
  #size: number;

  /** With what {@link leaves} has answered; without, it is one gap. */
  constructor(leaves: readonly Block[] = [rowsToBlock([gapAt(EMPTY_BYTES)])]) {
    this.#table = new LeafTable(leaves);
    this.#size = countValues(leaves);
  }

  /** Spans with a value. */
  get size(): number {
    return this.#size;
  }

  /** In key order. Later writes change nothing of the answer. */
  leaves(): readonly Block[] {
    return [...this.#table.leaves];
  }

  /** undefined: a gap. */
  routeOf(key: Bytes, legend: Legend): CachedRoute | undefined {
    return this.#table.routeOf(key, legend);
  }

  /** A write takes about a microsecond for each row in its span, replaced or not. */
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

  #unpack({ endKey, startKey }: Span): Draft {
    const { leaves } = this.#table;
    const from = this.#table.floor(startKey);
    const end = endKey === undefined ? leaves.length : this.#table.floor(endKey) + 1;
    const rows: Row[] = [];
    for (const leaf of leaves.slice(from, end)) {
      rows.pop();
      rows.push(...blockToRows(leaf));
    }
    const draftEnd = end === leaves.length ? undefined : rows.pop()?.key;
    return { from, count: end - from, rows, endKey: draftEnd };
  }

  /** A leaf that overflows, or has few rows left, shares with those before. */
  #shared(draft: Draft): Draft {
    const { count, from, rows } = draft;
    const overflows = count === 1 && rows.length > SLOT_ROWS && rows.length <= 1.5 * SLOT_ROWS;
    const wanted = overflows ? this.#leavesForRoom(draft) : Number(rows.length < LEAF_ROWS_MIN);
    const sharers = this.#table.leaves.slice(Math.max(0, from - wanted), from);
    if (sharers.length === 0) return draft;
    const before = sharers.flatMap((leaf) => blockToRows(leaf).slice(0, -1));
    const added = sharers.length;
    return { ...draft, from: from - added, count: count + added, rows: [...before, ...rows] };
  }

  /** How many leaves before a draft of one it takes until all rows fit, or there are too many. */
  #leavesForRoom({ from, rows }: Draft): number {
    let count = 0;
    let excess = rows.length - SLOT_ROWS;
    while (excess > 0 && count < Math.min(from, SHARERS_MAX)) {
      count++;
      excess -= SLOT_ROWS - (rowCount(this.#table.leaves[from - count] as Block) - 1);
    }
    return count;
  }

  #pack(draft: Draft): void {
    const { count, endKey, from, rows: joined } = this.#shared(draft);
    // Where leaves met, a gap may follow a gap.
    const rows = joined.filter(
      ({ value }, at) => value.length > 0 || joined[at - 1]?.value.length !== 0,
    );
    const packed = evenParts(rows, SLOT_ROWS).map((part, at, parts) => {
      const nextKey = parts[at + 1]?.[0]?.key ?? endKey;
      return rowsToBlock(nextKey === undefined ? part : [...part, gapAt(nextKey)]);
    });
    this.#size += countValues(packed) - countValues(this.#table.leaves.slice(from, from + count));
    this.#table.splice(from, count, packed);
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
