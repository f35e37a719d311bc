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
import { checksumAt, LevelReader, maskChecksum, uint32At, userKeyOf } from "./level-format.ts";
import { unpackSnappy } from "./snappy.ts";

const FOOTER_BYTES = 48;
const TRAILER_BYTES = 5;
const MAGIC = Uint8Array.of(0x57, 0xfb, 0x80, 0x8b, 0x24, 0x75, 0x47, 0xdb);
const UNCOMPRESSED = 0;
/** A block of zeros has no entries. In a filter, these bytes mean that any key may be there. */
const OPEN_FILTER = 0xff;
const EMPTY_BLOCK: Place = { start: 0, end: 8 };

/** Of a block without its trailer. */
interface Place {
  readonly start: number;
  readonly end: number;
}

/** From one key to another, both included. undefined: to the table's own first or last key. */
export interface KeyStretch {
  readonly first: Bytes | undefined;
  readonly last: Bytes | undefined;
}

interface RottenBlock extends Place {
  /** undefined: the block only speeds up reads. */
  readonly keys: KeyStretch | undefined;
  readonly fill?: number;
}

interface Damage {
  readonly what: string;
  /** undefined: the blocks cannot be found, so the whole table is lost. */
  readonly blocks: readonly RottenBlock[] | undefined;
}

/** What is wrong with the contents of a table; undefined when nothing is. */
export function findTableDamage(file: Bytes): string | undefined {
  return damageOf(file)?.what;
}

/**
 * A sound table of the same size, with empty blocks in place of the rotten ones, and the keys that
 * those may have had. undefined: nothing is wrong.
 */
export function mendTable(
  file: Bytes,
  sizeBytes: number,
): { readonly what: string; readonly mended: Buffer; readonly lost: KeyStretch[] } | undefined {
  const damage: Damage | undefined =
    file.length < sizeBytes ? { what: "a missing end", blocks: undefined } : damageOf(file);
  if (damage === undefined) return undefined;
  const { blocks, what } = damage;
  const mended = blocks === undefined ? Buffer.alloc(sizeBytes) : Buffer.from(file);
  for (const { end, fill = 0, start } of blocks ?? [{ ...EMPTY_BLOCK, fill: 0 }]) {
    mended.fill(fill, start, end)[end] = UNCOMPRESSED;
    mended.writeUInt32LE(maskChecksum(crc32c(mended.subarray(start, end + 1))), end + 1);
  }
  if (blocks !== undefined) return { what, mended, lost: blocks.flatMap(({ keys }) => keys ?? []) };
  const { end, start } = EMPTY_BLOCK;
  mended.set([start, end, start, end], sizeBytes - FOOTER_BYTES);
  mended.set(MAGIC, sizeBytes - MAGIC.length);
  return { what, mended, lost: [{ first: undefined, last: undefined }] };
}

function damageOf(file: Bytes): Damage | undefined {
  const footer = new LevelReader(file.subarray(-FOOTER_BYTES, -MAGIC.length));
  const [meta, index] = [readPlace(footer), readPlace(footer)];
  const isPadded = footer.take(footer.remaining).every((byte) => byte === 0);
  if (!isPadded || !bytesEqual(file.subarray(-MAGIC.length), MAGIC)) {
    return { what: "no footer at the end", blocks: undefined };
  }
  const isRotten = ({ start, end }: Place): boolean =>
    end + TRAILER_BYTES > file.length - FOOTER_BYTES ||
    crc32c(file.subarray(start, end + 1)) !== checksumAt(file, end + 1);
  const whatOf = ({ start }: Place): string => `a block with a wrong checksum at byte ${start}`;
  const rottenIndex = [meta, index].find(isRotten);
  if (rottenIndex !== undefined) return { what: whatOf(rottenIndex), blocks: undefined };
  const filters = entriesIn(file, meta).filter(({ place }) => isRotten(place));
  const blocks: RottenBlock[] = filters.map(({ place }) => {
    return { ...place, keys: undefined, fill: OPEN_FILTER };
  });
  // An index key lies between the last key of its block and the first of the next.
  let first: Bytes | undefined;
  for (const { key, place } of entriesIn(file, index)) {
    const last = userKeyOf(key);
    if (isRotten(place)) blocks.push({ ...place, keys: { first, last } });
    first = last;
  }
  return blocks[0] && { what: whatOf(blocks[0]), blocks };
}

/** An index is entries, offsets of some (4 each), and their count (4). It shares no prefixes. */
function entriesIn(file: Bytes, { start, end }: Place): { key: Bytes; place: Place }[] {
  const stored = file.subarray(start, end);
  const block = file[end] === UNCOMPRESSED ? stored : unpackSnappy(stored);
  const count = uint32At(block, block.length - 4);
  const reader = new LevelReader(block.subarray(0, count === 0 ? 0 : -4 * (count + 1)));
  const entries: { key: Bytes; place: Place }[] = [];
  while (reader.remaining > 0) {
    const [, keyBytes, valueBytes] = [reader.varint(), reader.varint(), reader.varint()];
    const key = reader.take(keyBytes);
    entries.push({ key, place: readPlace(new LevelReader(reader.take(valueBytes))) });
  }
  return entries;
}

function readPlace(reader: LevelReader): Place {
  const start = reader.varint();
  return { start, end: start + reader.varint() };
}
