/**
 * Memory for the keys and records of the log, cut from shared slabs.
 *
 * A typed array that is handed to LevelDB needs memory outside the JavaScript heap. Allocating and
 * freeing that for every key and record cost more than encoding them. A slab is freed when its last
 * record is, so this suits only bytes that are short-lived or few.
 */

import type { Bytes } from "../base/bytes.ts";

const SLAB_BYTES = 32 * 1024;

let slab = new ArrayBuffer(0);
let usedBytes = 0;

/** Zeroed bytes that nobody else writes to. */
export function allocate(length: number): Bytes {
  if (length > SLAB_BYTES / 4) return new Uint8Array(length);
  if (usedBytes + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return new Uint8Array(slab, usedBytes - length, length);
}
