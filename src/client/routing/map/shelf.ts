/**
 * Neighbouring leaves, and beside them all that a search needs of their rows in one array: the head
 * of the key, the epoch and the node. A million ranges fit no cache of the processor, and each trip
 * to memory costs as much as the rest of a search; this way there is one, and no leaf is read.
 */

import { type Bytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { ByteReader } from "../../../base/codec.ts";
import { type Block, blockToRows, floorRow, keyAt, rowCount } from "./block.ts";
import { commonLength, headOf, isCutShort, KeyTable } from "./heads.ts";
import { type CachedRoute, type Legend, PackedRoute } from "./packed-route.ts";

/** In place of a node's number. */
const GAP = -1;

/** A leaf's entry says where its rows begin, and how many bytes their heads skip. */
const { ENTRY_BYTES } = KeyTable;
const START_AT = 8;
const SKIPPED_AT = 12;
/** A row is a head, f64, an epoch, f64, and a node, i32. */
const ROW_BYTES = 20;
const EPOCH_AT = 8;
const NODE_AT = 16;
/** Rows that together fit a line of the processor's cache. `routeOf` spells the three out. */
const LEAP = 3;
const LEAP_BYTES = LEAP * ROW_BYTES;
/** Room for some dozens of splits, after which the shelf is made anew. */
const SPARE_ROWS = 96;

/** The table of its leaves' first keys. Its spare bytes: an entry for the end, and the rows. */
export class Shelf extends KeyTable {
  /** Never changed, only replaced: routes go on reading from theirs. */
  leaves: readonly Block[];
  /** Empty: +inf. */
  readonly #endKey: Bytes;

  /** `isLast`: it reaches to +inf. What `before` has worked out of the same leaves is copied. */
  constructor(leaves: readonly Block[], isLast: boolean, before?: Shelf) {
    const firstKeys = leaves.map((leaf) => keyAt(leaf, 0));
    const lastLeaf = leaves.at(-1) as Block;
    const endKey = isLast ? EMPTY_BYTES : keyAt(lastLeaf, rowCount(lastLeaf) - 1);
    const shared = commonLength(firstKeys[0] as Bytes, endKey);
    const rows = leaves.reduce((sum, leaf) => sum + rowCount(leaf), 0);
    super(firstKeys, shared, ENTRY_BYTES + ROW_BYTES * (rows + SPARE_ROWS));
    this.leaves = leaves;
    this.#endKey = endKey.slice();
    this.view.setInt32(START_AT, ENTRY_BYTES * (leaves.length + 1), true);
    leaves.forEach((leaf, at) => {
      const common = commonLength(firstKeys[at] as Bytes, firstKeys[at + 1] ?? endKey);
      const end = this.#startOf(at) + ROW_BYTES * rowCount(leaf);
      this.view.setInt32(ENTRY_BYTES * at + SKIPPED_AT, common, true);
      this.view.setInt32(ENTRY_BYTES * (at + 1) + START_AT, end, true);
    });
    for (let at = 0; at < leaves.length;) {
      const copied = before === undefined ? 0 : this.#copyRun(before, at);
      if (copied === 0) this.#writeRows(at, leaves[at] as Block);
      at += Math.max(1, copied);
    }
  }

  /** By leaves that together have its span. False: they do not fit in, and nothing has changed. */
  replace(leafAt: number, parts: readonly Block[]): boolean {
    const rows = parts.reduce((sum, part) => sum + rowCount(part), 0);
    const growth = ROW_BYTES * rows - (this.#startOf(leafAt + 1) - this.#startOf(leafAt));
    const end = this.#startOf(this.leaves.length) + growth + ENTRY_BYTES * (parts.length - 1);
    if (end > this.view.byteLength) return false;
    if (!parts.slice(1).every((part) => this.mayInsert(keyAt(part, 0)))) return false;
    if (growth !== 0) {
      const behind = this.#startOf(leafAt + 1);
      new Uint8Array(this.view.buffer).copyWithin(behind + growth, behind);
      this.#moveStarts(leafAt + 1, growth);
    }
    this.leaves = this.leaves.toSpliced(leafAt, 1, ...parts);
    for (let at = leafAt; at < leafAt + parts.length; at++) {
      if (at + 1 < leafAt + parts.length) this.#divide(at);
      this.#writeRows(at, this.leaves[at] as Block);
    }
    return true;
  }

  /**
   * Of a key in its span; undefined: a gap. Rows are searched in leaps and not by halves, so that
   * the fetches overlap. As one function it is about a tenth faster than in parts.
   */
  routeOf(key: Bytes, legend: Legend): CachedRoute | undefined {
    const { leaves, view } = this;
    const leafAt = this.floor(key);
    const head = headOf(key, view.getInt32(ENTRY_BYTES * leafAt + SKIPPED_AT, true));
    const start = view.getInt32(ENTRY_BYTES * leafAt + START_AT, true);
    const end = view.getInt32(ENTRY_BYTES * (leafAt + 1) + START_AT, true);
    let leaps = 0;
    for (let at = (start + LEAP_BYTES) | 0; at < end; at = (at + LEAP_BYTES) | 0) {
      leaps = (leaps + +(view.getFloat64(at, true) <= head)) | 0;
    }
    const second = (start + LEAP_BYTES * leaps + ROW_BYTES) | 0;
    const third = (second + ROW_BYTES) | 0;
    let row =
      (LEAP * leaps +
        +(second < end && view.getFloat64(second, true) <= head) +
        +(third < end && view.getFloat64(third, true) <= head)) |
      0;
    const isTie = view.getFloat64((start + ROW_BYTES * row) | 0, true) === head && isCutShort(head);
    if (isTie) row = floorRow(leaves[leafAt] as Block, key, row);
    const at = (start + ROW_BYTES * row) | 0;
    const node = view.getInt32(at + NODE_AT, true);
    if (node === GAP) return undefined;
    return new PackedRoute(legend, leaves, leafAt, row, view.getFloat64(at + EPOCH_AT, true), node);
  }

  /** The leaf's entry, which stands for the next leaf as well, becomes two. */
  #divide(leafAt: number): void {
    const { view } = this;
    const [leaf, next] = this.leaves.slice(leafAt, leafAt + 2) as [Block, Block];
    this.insertBehind(leafAt, keyAt(next, 0));
    const start = this.#startOf(leafAt) + ROW_BYTES * rowCount(leaf);
    view.setInt32(ENTRY_BYTES * (leafAt + 1) + START_AT, start, true);
    this.#moveStarts(0, ENTRY_BYTES);
    this.#noteSkipped(leafAt);
    this.#noteSkipped(leafAt + 1);
  }

  #moveStarts(from: number, bytes: number): void {
    for (let at = from; at <= rowCount(this.block); at++) {
      this.view.setInt32(ENTRY_BYTES * at + START_AT, this.#startOf(at) + bytes, true);
    }
  }

  #noteSkipped(leafAt: number): void {
    const isLast = leafAt + 1 === rowCount(this.block);
    const endKey = isLast ? this.#endKey : keyAt(this.block, leafAt + 1);
    const common = commonLength(keyAt(this.block, leafAt), endKey);
    this.view.setInt32(ENTRY_BYTES * leafAt + SKIPPED_AT, common, true);
  }

  /** Values begin with epoch and node, as varints. */
  #writeRows(leafAt: number, leaf: Block): void {
    const { view } = this;
    const skipped = view.getInt32(ENTRY_BYTES * leafAt + SKIPPED_AT, true);
    blockToRows(leaf).forEach(({ key, value }, row) => {
      const at = this.#startOf(leafAt) + ROW_BYTES * row;
      const reader = value.length === 0 ? undefined : new ByteReader(value);
      view.setFloat64(at, headOf(key, skipped), true);
      view.setFloat64(at + EPOCH_AT, reader?.uint() ?? 0, true);
      view.setInt32(at + NODE_AT, reader?.uint() ?? GAP, true);
    });
  }

  /** The rows of the leaves from this one on that both have in a row. Answers of how many. */
  #copyRun(other: Shelf, from: number): number {
    const { leaves, view } = other;
    const first = leaves.indexOf(this.leaves[from] as Block);
    if (first < 0) return 0;
    let end = first;
    while (end < leaves.length && leaves[end] === this.leaves[from + end - first]) end++;
    const rows = new Uint8Array(view.buffer).subarray(other.#startOf(first), other.#startOf(end));
    new Uint8Array(this.view.buffer).set(rows, this.#startOf(from));
    return end - first;
  }

  #startOf(leafAt: number): number {
    return this.view.getInt32(ENTRY_BYTES * leafAt + START_AT, true);
  }
}
