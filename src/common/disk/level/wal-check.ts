/**
 * A look at LevelDB's write-ahead files before LevelDB opens and rewrites them.
 *
 * LevelDB drops what it cannot read and opens all the same: a bad checksum is noted in its text
 * log, a zeroed header or a length field that points behind the end of the file is not, and one
 * flipped bit there silently takes every write behind it. Only a write that a crash cut off may
 * be unreadable: it ends the file. A whole record with a wrong checksum is damage as well.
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

/** What is wrong with the contents of a write-ahead file; undefined when nothing is. */
export function findWalDamage(file: Bytes): string | undefined {
  for (let blockStart = 0; blockStart < file.length; blockStart += BLOCK_BYTES) {
    const block = file.subarray(blockStart, blockStart + BLOCK_BYTES);
    let at = 0;
    while (at + HEADER_BYTES <= block.length) {
      const record = recordAt(block, at);
      if (record.kind !== "intact") {
        return explain(file, { blockStart, at, kind: record.kind });
      }
      at = record.end;
    }
  }
  return undefined;
}

/** What was written to such a file, write by write, up to the first record that is not intact. */
export function* wholeWritesOf(file: Bytes): Generator<Bytes> {
  const parts: Bytes[] = [];
  for (let blockStart = 0; blockStart < file.length; blockStart += BLOCK_BYTES) {
    const block = file.subarray(blockStart, blockStart + BLOCK_BYTES);
    for (let at = 0; at + HEADER_BYTES <= block.length;) {
      const record = recordAt(block, at);
      if (record.kind !== "intact") return;
      parts.push(block.subarray(at + HEADER_BYTES, record.end));
      const type = byteAt(block, at + TYPE_AT);
      if (type === ONLY_PART || type === LAST_PART) yield Buffer.concat(parts.splice(0));
      at = record.end;
    }
  }
}

/** The keys of the writes that follow the file's last damage. LevelDB resumes at the next block. */
export function keysAfterDamage(file: Bytes): Bytes[] {
  let [keys, parts]: [Bytes[], Bytes[] | undefined] = [[], undefined];
  for (let blockStart = 0; blockStart < file.length; blockStart += BLOCK_BYTES) {
    const block = file.subarray(blockStart, blockStart + BLOCK_BYTES);
    for (let at = 0; at + HEADER_BYTES <= block.length;) {
      const record = recordAt(block, at);
      if (record.kind !== "intact") {
        if (explain(file, { blockStart, at, kind: record.kind }) !== undefined) keys = [];
        parts = undefined;
        break;
      }
      const type = byteAt(block, at + TYPE_AT);
      if (type === ONLY_PART || type === FIRST_PART) parts = [];
      parts?.push(block.subarray(at + HEADER_BYTES, record.end));
      at = record.end;
      if (parts === undefined || (type !== ONLY_PART && type !== LAST_PART)) continue;
      const write = new LevelReader(Buffer.concat(parts).subarray(WRITE_HEADER_BYTES));
      while (write.remaining > 0) {
        const hasValue = write.varint() === PUT;
        keys.push(write.take(write.varint()));
        if (hasValue) write.take(write.varint());
      }
    }
  }
  return keys;
}

type RecordAt =
  | { readonly kind: "intact"; readonly end: number }
  | { readonly kind: "blank" | "cut" | "rotten" };

function recordAt(block: Bytes, at: number): RecordAt {
  const payloadBytes = lengthAt(block, at);
  const end = at + HEADER_BYTES + payloadBytes;
  const type = byteAt(block, at + TYPE_AT);
  if (end > block.length) return { kind: "cut" };
  if (type === 0 && payloadBytes === 0) return { kind: "blank" };
  const expected = checksumAt(block, at);
  if (crc32c(block.subarray(at + TYPE_AT, end)) !== expected) {
    return { kind: "rotten" };
  }
  return { kind: "intact", end };
}

function explain(
  file: Bytes,
  bad: { readonly blockStart: number; readonly at: number; readonly kind: RecordAt["kind"] },
): string | undefined {
  const where = `byte ${bad.blockStart + bad.at}`;
  switch (bad.kind) {
    case "rotten":
      return `a record with a wrong checksum at ${where}`;
    case "blank": {
      const rest = file.subarray(bad.blockStart + bad.at);
      return rest.some((byte) => byte !== 0) ? `a gap at ${where}` : undefined;
    }
    case "cut": {
      const isLastBlock = bad.blockStart + BLOCK_BYTES >= file.length;
      const block = file.subarray(bad.blockStart, bad.blockStart + BLOCK_BYTES);
      const isAtEnd = isLastBlock && !holdsRecord(block, bad.at + 1);
      return isAtEnd && mayBeCutOff(block, bad.at)
        ? undefined
        : `a record of impossible length at ${where}`;
    }
    case "intact":
      return undefined;
  }
}

/** Whether an intact record starts anywhere from a place of a block on. */
function holdsRecord(block: Bytes, from: number): boolean {
  for (let at = from; at + HEADER_BYTES <= block.length; at++) {
    if (recordAt(block, at).kind === "intact") return true;
  }
  return false;
}

/** Not with a header that LevelDB never writes, nor if it is whole but for a bit of its length. */
function mayBeCutOff(block: Bytes, at: number): boolean {
  const payloadBytes = lengthAt(block, at);
  if (at + HEADER_BYTES + payloadBytes > BLOCK_BYTES) return false;
  if (byteAt(block, at + TYPE_AT) > LAST_PART) return false;
  const expected = checksumAt(block, at);
  for (let bit = 1; bit <= payloadBytes; bit *= 2) {
    const end = at + HEADER_BYTES + (payloadBytes & ~bit);
    if (crc32c(block.subarray(at + TYPE_AT, end)) === expected) return false;
  }
  return true;
}

function lengthAt(block: Bytes, at: number): number {
  return byteAt(block, at + 4) | (byteAt(block, at + 5) << 8);
}

function byteAt(block: Bytes, at: number): number {
  return block[at] as number;
}
