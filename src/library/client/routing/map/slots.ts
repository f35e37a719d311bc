/**
 * All that a search needs of a leaf's rows, in a *slot* of eight lines of the processor's cache. A
 * million ranges fit no cache, and a trip to memory costs as much as the rest of a search; this way
 * there is one, and the leaf is not read.
 *
 *   each row: its key's head, f64; the epoch's low 32 bits; its high 12 and the node's number, 20
 */

import { assert } from "../../../../common/base/assert.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { type Block, floorRow, keyAt, valueAt } from "./block.ts";
import { headOf, isTie, nextOf, skippedOf } from "./heads.ts";
import { type CachedRoute, type Legend, ownerOfValue, PackedRoute } from "./packed-route.ts";

export const SLOT_ROWS = 32;
const ROW_BYTES = 16;
const LOW_AT = 8;
const HIGH_AT = 12;
const SLOT_BYTES = SLOT_ROWS * ROW_BYTES;
/** Rows that together fill a line. `routeOf` spells the four out. */
const LEAP_BYTES = 4 * ROW_BYTES;
const NODE_BITS = 20;
/** In place of a node's number: the row is a gap, or its numbers are too large for a slot. */
const SEE_LEAF = 2 ** NODE_BITS - 1;
const EPOCH_END = 2 ** (64 - NODE_BITS);
/** Slots lie in slabs of 1 MiB: few enough to stay in the cache, small enough to be copied. */
const SLAB_BITS = 11;
const SLAB_SLOTS = 2 ** SLAB_BITS;

/** Slots that were given back are used again; their memory is kept. */
export class Slots {
  readonly #slabs: DataView[] = [];
  readonly #free: number[] = [];
  #made = 0;

  /** A leaf's first `rows` rows, into the slot that its link leads to. */
  write(link: number, leaf: Block, rows: number): void {
    const [slot, skipped] = [nextOf(link), skippedOf(link)];
    assert(rows <= SLOT_ROWS, "a leaf fits a slot");
    const slab = this.#slabs[slot >> SLAB_BITS] as DataView;
    const { buffer } = leaf;
    for (let row = 0; row < SLOT_ROWS; row++) {
      const at = offsetOf(slot) + ROW_BYTES * row;
      slab.setFloat64(at, row < rows ? headOf(keyAt(leaf, row, buffer), skipped) : Infinity, true);
      if (row >= rows) continue;
      const [epoch = 0, node = SEE_LEAF] = ownerOfValue(valueAt(leaf, row, buffer)) ?? [];
      const fits = epoch < EPOCH_END && node < SEE_LEAF;
      slab.setUint32(at + LOW_AT, epoch, true);
      slab.setUint32(at + HIGH_AT, fits ? ((epoch / 2 ** 32) << NODE_BITS) | node : SEE_LEAF, true);
    }
  }

  /**
   * Of a key in the leaf's span; undefined: a gap. Rows are searched in leaps and not by halves, so
   * that the fetches overlap.
   */
  routeOf(link: number, leaf: Block, key: Bytes, legend: Legend): CachedRoute | undefined {
    const slab = this.#slabs[nextOf(link) >> SLAB_BITS] as DataView;
    const start = offsetOf(nextOf(link));
    const head = headOf(key, skippedOf(link));
    let leaps = -1;
    for (let at = 0; at < SLOT_BYTES; at += 4 * LEAP_BYTES) {
      const from = (start + at) | 0;
      leaps =
        (leaps +
          +(slab.getFloat64(from, true) <= head) +
          +(slab.getFloat64((from + LEAP_BYTES) | 0, true) <= head) +
          +(slab.getFloat64((from + 2 * LEAP_BYTES) | 0, true) <= head) +
          +(slab.getFloat64((from + 3 * LEAP_BYTES) | 0, true) <= head)) |
        0;
    }
    const first = (start + Math.imul(LEAP_BYTES, leaps)) | 0;
    let row =
      ((leaps << 2) +
        +(slab.getFloat64((first + ROW_BYTES) | 0, true) <= head) +
        +(slab.getFloat64((first + 2 * ROW_BYTES) | 0, true) <= head) +
        +(slab.getFloat64((first + 3 * ROW_BYTES) | 0, true) <= head)) |
      0;
    if (isTie(slab.getFloat64((start + ROW_BYTES * row) | 0, true), head)) {
      row = floorRow(leaf, key, row) | 0;
    }
    const at = (start + ROW_BYTES * row) | 0;
    const high = slab.getInt32((at + HIGH_AT) | 0, true);
    if ((high & SEE_LEAF) === SEE_LEAF) return routeInLeaf(legend, leaf, row);
    const epoch = (high >>> NODE_BITS) * 2 ** 32 + slab.getUint32((at + LOW_AT) | 0, true);
    return new PackedRoute(legend, leaf, row, epoch, high & SEE_LEAF);
  }

  take(): number {
    return this.#free.pop() ?? this.#make();
  }

  giveBack(slot: number): void {
    this.#free.push(slot);
  }

  /** The first slab grows, since most maps are small. */
  #make(): number {
    const slot = this.#made++;
    const slab = this.#slabs[slot >> SLAB_BITS];
    if (offsetOf(slot) < (slab?.byteLength ?? 0)) return slot;
    const bytes = new Uint8Array(SLOT_BYTES * Math.min(SLAB_SLOTS, Math.max(1, 2 * slot)));
    if (slab !== undefined) bytes.set(new Uint8Array(slab.buffer));
    this.#slabs[slot >> SLAB_BITS] = new DataView(bytes.buffer);
    return slot;
  }
}

function offsetOf(slot: number): number {
  return (slot & (SLAB_SLOTS - 1)) * SLOT_BYTES;
}

function routeInLeaf(legend: Legend, leaf: Block, row: number): CachedRoute | undefined {
  const owner = ownerOfValue(valueAt(leaf, row));
  return owner && new PackedRoute(legend, leaf, row, ...owner);
}
