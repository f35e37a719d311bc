/**
 * A look at one of LevelDB's tables before LevelDB reads it. Every block has a checksum, which
 * `level` has no way to ask for; our own come too late, as on a rotten key LevelDB aborts.
 *
 * Format (LevelDB 1.20, table_format.md): blocks, each followed by its compression (1) and a
 * checksum of both (4); then a footer with the places of two index blocks, zeros, and a magic
 * number. The values in the index blocks are the places of all other blocks.
 */

import { type Bytes, bytesEqual } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { checksumAt, LevelReader, uint32At } from "./level-format.ts";

const FOOTER_BYTES = 48;
const TRAILER_BYTES = 5;
const MAGIC = Uint8Array.of(0x57, 0xfb, 0x80, 0x8b, 0x24, 0x75, 0x47, 0xdb);
const UNCOMPRESSED = 0;

/** Of a block without its trailer. */
interface Place {
  readonly start: number;
  readonly end: number;
}

/** What is wrong with the contents of a table; undefined when nothing is. */
export function findTableDamage(file: Bytes): string | undefined {
  const footer = new LevelReader(file.subarray(-FOOTER_BYTES, -MAGIC.length));
  const indexes = [readPlace(footer), readPlace(footer)];
  const isPadded = footer.take(footer.remaining).every((byte) => byte === 0);
  if (!isPadded || !bytesEqual(file.subarray(-MAGIC.length), MAGIC)) return "no footer at the end";
  const isRotten = ({ start, end }: Place): boolean =>
    end + TRAILER_BYTES > file.length - FOOTER_BYTES ||
    crc32c(file.subarray(start, end + 1)) !== checksumAt(file, end + 1);
  const rotten =
    indexes.find(isRotten) ?? indexes.flatMap((one) => placesIn(file, one)).find(isRotten);
  return rotten === undefined ? undefined : `a block with a wrong checksum at byte ${rotten.start}`;
}

/** An index is entries, offsets of some (4 each), and their count (4). */
function placesIn(file: Bytes, { start, end }: Place): Place[] {
  // We never compress, but another tool that opened the store may have.
  if (file[end] !== UNCOMPRESSED) return [];
  const entries = new LevelReader(file.subarray(start, end - 4 * (uint32At(file, end - 4) + 1)));
  const places: Place[] = [];
  while (entries.remaining > 0) {
    const [, ownKeyBytes, valueBytes] = [entries.varint(), entries.varint(), entries.varint()];
    entries.take(ownKeyBytes);
    places.push(readPlace(new LevelReader(entries.take(valueBytes))));
  }
  return places;
}

function readPlace(reader: LevelReader): Place {
  const start = reader.varint();
  return { start, end: start + reader.varint() };
}
