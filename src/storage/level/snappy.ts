/**
 * Unpacks a block that LevelDB has compressed. `level` offers no way to its own Snappy.
 *
 * Format: the unpacked length, then elements. The low two bits of an element's first byte say
 * whether literal bytes follow, or a distance of 1, 2 or 4 bytes to earlier output.
 */

import type { Bytes } from "../../base/bytes.ts";
import { LevelReader } from "./level-format.ts";

const LONG_LITERAL = 60;

/** Call it only for a block whose checksum is right. */
export function unpackSnappy(packed: Bytes): Bytes {
  const reader = new LevelReader(packed);
  const number = (bytes: number): number =>
    reader.take(bytes).reduceRight((sum, byte) => 256 * sum + byte, 0);
  const output = new Uint8Array(reader.varint());
  for (let at = 0; reader.remaining > 0;) {
    const tag = number(1);
    const [kind, rest] = [tag & 3, tag >> 2];
    if (kind === 0) {
      const length = 1 + (rest < LONG_LITERAL ? rest : number(rest - LONG_LITERAL + 1));
      output.set(reader.take(length), at);
      at += length;
      continue;
    }
    const length = kind === 1 ? 4 + (rest & 7) : 1 + rest;
    const distance = kind === 1 ? 256 * (rest >> 3) + number(1) : number(2 * (kind - 1));
    // The source may overlap what is being written, so this goes byte by byte.
    for (const end = at + length; at < end; at++) output[at] = output[at - distance] ?? 0;
  }
  return output;
}
