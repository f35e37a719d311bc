/**
 * A column of whole numbers in a snapshot: the smallest of them, and each one's distance from it in
 * as few bytes as the largest distance needs. The least significant bytes of all numbers come
 * first, then the next ones, so the form is the same on machines of either byte order.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import { byteString, type Codec, struct, uint } from "../../../../common/base/codec.ts";

export interface PackedNumbers {
  readonly base: number;
  /** Empty if all numbers are the same. */
  readonly planes: Bytes;
}

export const packedNumbersCodec: Codec<PackedNumbers> = struct<PackedNumbers>({
  base: uint,
  planes: byteString,
});

/** Seven bytes hold any safe integer. */
const WIDTH_MAX = 7;

/** At least one number. */
export function pack(values: Float64Array): PackedNumbers {
  const count = values.length;
  let base = values[0] as number;
  let top = base;
  for (let at = 1; at < count; at++) {
    const value = values[at] as number;
    if (value < base) base = value;
    if (value > top) top = value;
  }
  let width = 0;
  while (top - base >= 256 ** width) width++;
  const planes = new Uint8Array(width * count);
  for (let start = 0, scale = 1; start < planes.length; start += count, scale /= 256) {
    // Storing drops the fraction, and keeps the lowest byte of the rest.
    for (let at = 0; at < count; at++) planes[start + at] = ((values[at] as number) - base) * scale;
  }
  return { base, planes };
}

/** undefined: {@link pack} makes this of no such list of safe integers. `count` is at least 1. */
export function unpack({ base, planes }: PackedNumbers, count: number): Float64Array | undefined {
  const width = planes.length / count;
  if (!Number.isInteger(width) || width > WIDTH_MAX) return undefined;
  const values = new Float64Array(count).fill(base);
  for (let start = 0, scale = 1; start < planes.length; start += count, scale *= 256) {
    for (let at = 0; at < count; at++)
      values[at] = (values[at] as number) + (planes[start + at] as number) * scale;
  }
  const isShortest = width === 0 || planes.subarray(-count).some((byte) => byte > 0);
  if (!isShortest || !values.includes(base)) return undefined;
  const mayOverflow = base + 256 ** width > Number.MAX_SAFE_INTEGER;
  return mayOverflow && !values.every(Number.isSafeInteger) ? undefined : values;
}
