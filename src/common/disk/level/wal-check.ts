/**
 * Reads LevelDB's log files, which are its write-ahead files and its manifest, and tells a torn
 * write from damage (law 46). LevelDB itself drops what it cannot read, often without a note, and
 * resumes at the next block.
 *
 * Format (LevelDB 1.20, log_format.h): blocks of 32 KiB; records of masked CRC-32C of type and
 * payload (4, little endian), length (2), type (1), payload; less than a header ends a block.
 */

import type { Bytes } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { checksumAt, LevelReader } from "./level-format.ts";

const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const TYPE_AT = 6;
/** Types: a write is one record, or a first (2), middle ones (3) and a last. */
const [ONLY_PART, FIRST_PART, LAST_PART] = [1, 2, 4];
/** A write is a sequence number (8), a count (4), and entries: type, key and perhaps value. */
const WRITE_HEADER_BYTES = 12;
const PUT = 1;
/** The smallest unit that a disk writes whole. */
const SECTOR_BYTES = 512;
/** The C library hands a record to the kernel in pieces that are multiples of this. */
const PIECE_BYTES = 4096;

export interface WholeWrite {
  readonly kind: "write";
  readonly bytes: Bytes;
}

export interface BrokenWrite {
  /** "tear": missing or zeroed sectors explain it, so it is harmless if it was never synced. */
  readonly kind: "tear" | "damage";
  readonly what: string;
  /** Where the last whole write before it ends. */
  readonly soundBytes: number;
}

/** The file's writes as LevelDB reads them: after a broken one, it resumes at the next block. */
export function* writesOf(file: Bytes): Generator<WholeWrite | BrokenWrite> {
  let parts: Bytes[] | undefined;
  let [soundBytes, recordEnd, hasBroken] = [0, 0, false];
  for (let blockStart = 0; blockStart < file.length; blockStart += BLOCK_BYTES) {
    const block = file.subarray(blockStart, blockStart + BLOCK_BYTES);
    for (let at = 0; at + HEADER_BYTES <= block.length; at = endOf(block, at)) {
      if (!isIntact(block, at)) {
        const isTorn = hasLostSector(block, at, recordEnd - blockStart) || isCutOff(block, at);
        const what = `${describe(block, at)} at byte ${blockStart + at}`;
        yield { kind: isTorn ? "tear" : "damage", what, soundBytes };
        [parts, hasBroken] = [undefined, true];
        break;
      }
      const type = byteAt(block, at + TYPE_AT);
      const isStart = type === ONLY_PART || type === FIRST_PART;
      if (isStart ? parts !== undefined : parts === undefined && !hasBroken) {
        yield { kind: "damage", what: `a missing block at byte ${blockStart + at}`, soundBytes };
        hasBroken = true;
      }
      if (isStart) parts = [];
      const payload = block.subarray(at + HEADER_BYTES, endOf(block, at));
      parts?.push(payload);
      recordEnd = blockStart + endOf(block, at);
      if (parts === undefined || (type !== ONLY_PART && type !== LAST_PART)) continue;
      yield { kind: "write", bytes: type === ONLY_PART ? payload : Buffer.concat(parts) };
      [parts, soundBytes] = [undefined, recordEnd];
    }
  }
  if (soundBytes === file.length) return;
  yield { kind: "tear", what: `an unfinished write at byte ${soundBytes}`, soundBytes };
}

export function firstBrokenWrite(file: Bytes): BrokenWrite | undefined {
  for (const write of writesOf(file)) if (write.kind !== "write") return write;
  return undefined;
}

/** The entries of one write to a write-ahead file. A deletion has no value. */
export function* entriesOf(write: Bytes): Generator<[key: Bytes, value: Bytes | undefined]> {
  const reader = new LevelReader(write.subarray(WRITE_HEADER_BYTES));
  while (reader.remaining > 0) {
    const hasValue = reader.varint() === PUT;
    const key = reader.take(reader.varint());
    yield [key, hasValue ? reader.take(reader.varint()) : undefined];
  }
}

function isIntact(block: Bytes, at: number): boolean {
  if (at + HEADER_BYTES > block.length || endOf(block, at) > block.length) return false;
  return crc32c(block.subarray(at + TYPE_AT, endOf(block, at))) === checksumAt(block, at);
}

/**
 * Whether a sector of the record is as it was before some piece of the record reached it: zeros
 * from the start of that piece on. `previousEnd` is where the first piece starts.
 */
function hasLostSector(block: Bytes, at: number, previousEnd: number): boolean {
  const end = Math.min(endOf(block, at), block.length);
  for (let start = at - (at % SECTOR_BYTES); start < end; start += SECTOR_BYTES) {
    const last = Math.min(start + SECTOR_BYTES, end) - 1;
    const pieceStart = last - ((last - previousEnd) % PIECE_BYTES);
    const rest = block.subarray(Math.max(start, pieceStart), start + SECTOR_BYTES);
    if (rest.every((byte) => byte === 0)) return true;
  }
  return false;
}

/**
 * Whether the file ends inside the record. A damaged length looks alike, but then the record's own
 * checksum fits a shorter payload. Records inside the payload prove nothing: a value may be a log.
 */
function isCutOff(block: Bytes, at: number): boolean {
  const [statedEnd, type] = [endOf(block, at), byteAt(block, at + TYPE_AT)];
  if (statedEnd <= block.length || statedEnd > BLOCK_BYTES || type > LAST_PART) return false;
  const expected = checksumAt(block, at);
  for (let end = at + HEADER_BYTES, crc = 0; end <= block.length; end++) {
    crc = crc32c(block.subarray(end - 1, end), crc);
    if (crc !== expected) continue;
    // Among thousands of lengths, one may fit by chance.
    const isOneBit = Number.isInteger(Math.log2(statedEnd - end));
    if (isOneBit || end === block.length || isIntact(block, end)) return false;
  }
  return true;
}

function describe(block: Bytes, at: number): string {
  if (endOf(block, at) > block.length) return "a record of impossible length";
  const isBlank = endOf(block, at) === at + HEADER_BYTES && byteAt(block, at + TYPE_AT) === 0;
  return isBlank ? "a gap" : "a record with a wrong checksum";
}

function endOf(block: Bytes, at: number): number {
  return at + HEADER_BYTES + (byteAt(block, at + 4) | (byteAt(block, at + 5) << 8));
}

function byteAt(block: Bytes, at: number): number {
  return block[at] as number;
}
