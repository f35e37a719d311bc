/**
 * Some dozens of sorted keys with their values in one piece of memory, which never changes. As
 * objects a million ranges take ten times the room.
 *
 *   the offset of each cell, u32; the cells: key length u16, key, value
 */

import type { Bytes } from "../../../../common/base/bytes.ts";

export type Block = DataView;

export interface Row {
  readonly key: Bytes;
  readonly value: Bytes;
}

/** Of one row at least, ascending by key. */
export function rowsToBlock(rows: readonly Row[]): Block {
  let cell = 4 * rows.length;
  const bytes = new Uint8Array(
    rows.reduce((sum, { key, value }) => sum + 2 + key.length + value.length, cell),
  );
  const block = new DataView(bytes.buffer);
  rows.forEach(({ key, value }, row) => {
    block.setUint32(4 * row, cell, true);
    block.setUint16(cell, key.length, true);
    bytes.set(key, cell + 2);
    bytes.set(value, cell + 2 + key.length);
    cell += 2 + key.length + value.length;
  });
  return block;
}

/** Views into the block, not copies. */
export function blockToRows(block: Block): Row[] {
  // Reading `buffer` is a call into the runtime.
  const { buffer } = block;
  const rows: Row[] = [];
  for (let row = 0; row < rowCount(block); row++) {
    rows.push({ key: keyAt(block, row, buffer), value: valueAt(block, row, buffer) });
  }
  return rows;
}

export function rowCount(block: Block): number {
  return cellOffset(block, 0) / 4;
}

export function keyAt(block: Block, row: number, buffer: ArrayBufferLike = block.buffer): Bytes {
  const cell = cellOffset(block, row);
  return new Uint8Array(buffer, cell + 2, block.getUint16(cell, true));
}

export function valueAt(block: Block, row: number, buffer: ArrayBufferLike = block.buffer): Bytes {
  const start = valueOffset(block, row);
  return new Uint8Array(buffer, start, valueEnd(block, row) - start);
}

export function hasValue(block: Block, row: number): boolean {
  return valueOffset(block, row) < valueEnd(block, row);
}

/** The last row up to `lastRow`, which is the likeliest, whose key is not above this one; or 0. */
export function floorRow(block: Block, key: Bytes, lastRow: number): number {
  let low = 1;
  let high = lastRow + 1;
  for (let row = lastRow; low < high; row = (low + high) >> 1) {
    if (isKeyAbove(block, row, key)) high = row;
    else low = row + 1;
  }
  return low - 1;
}

export function isKeyAbove(block: Block, row: number, key: Bytes): boolean {
  const cell = cellOffset(block, row);
  const length = block.getUint16(cell, true);
  for (let at = 0; at < length && at < key.length; at++) {
    const difference = block.getUint8(cell + 2 + at) - (key[at] as number);
    if (difference !== 0) return difference > 0;
  }
  return length > key.length;
}

function valueOffset(block: Block, row: number): number {
  const cell = cellOffset(block, row);
  return cell + 2 + block.getUint16(cell, true);
}

function valueEnd(block: Block, row: number): number {
  return row + 1 < rowCount(block) ? cellOffset(block, row + 1) : block.byteLength;
}

function cellOffset(block: Block, row: number): number {
  return block.getUint32(4 * row, true);
}
