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
  const output = new Uint8Array(reader.varint());
  let from = packed.length - reader.remaining;
  const number = (bytes: number): number => {
    let sum = 0;
    for (let place = 0; place < bytes; place++) sum |= (packed[from++] ?? 0) << (8 * place);
    return sum;
  };
  for (let at = 0; from < packed.length;) {
    const tag = number(1);
    const [kind, rest] = [tag & 3, tag >> 2];
    if (kind === 0) {
      const length = 1 + (rest < LONG_LITERAL ? rest : number(rest - LONG_LITERAL + 1));
      for (const end = at + length; at < end; at++) output[at] = packed[from++] ?? 0;
      continue;
    }
    const length = kind === 1 ? 4 + (rest & 7) : 1 + rest;
    const distance = kind === 1 ? 256 * (rest >> 3) + number(1) : number(2 * (kind - 1));
    // The source may overlap what is being written, so this goes byte by byte.
    for (const end = at + length; at < end; at++) output[at] = output[at - distance] ?? 0;
  }
  return output;
}
