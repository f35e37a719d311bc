/**
 * The entries of an append message in one bytes field, back to back (decisions/0003). The form is
 * documented at AppendEntries.entries in peer.proto. Indexes are not written: entries are
 * contiguous from prevIndex + 1 by construction.
 */

import type { LogIndex, LogTimeMs, Term } from "../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { assert } from "../../../common/base/assert.ts";
import { bytesToConfiguration } from "../../raft/configuration.ts";
import { ENTRY_KINDS, type Entry, type EntryKind } from "../../raft/types.ts";
import type { Fields } from "../../../common/wire/fields.ts";

/** Payload bytes of one entry: commands are at most 512 KiB, and a quarter of that is slack. */
export const ENTRY_PAYLOAD_BYTES_MAX: number = 640 * 1024;
/** Packed bytes of one message. Below the 4 MiB that a frame may have (net/tuning.ts). */
export const PACKED_ENTRIES_BYTES_MAX: number = 2 * 1024 * 1024;
/** What an entry takes beside its payload. */
export const ENTRY_OVERHEAD_BYTES = 21;

const KIND_BYTES: Readonly<Record<EntryKind, number>> = {
  noop: 1,
  command: 2,
  configuration: 3,
  succession: 4,
};
const KINDS = new Map(ENTRY_KINDS.map((kind) => [KIND_BYTES[kind], kind]));
const HIGH = 2 ** 32;
/** High halves of safe integers stay below this. */
const HIGH_END = 2 ** 21;

export function packedEntriesBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += ENTRY_OVERHEAD_BYTES + entry.payload.length;
  return bytes;
}

export function packEntries(entries: readonly Entry[]): Bytes {
  if (entries.length === 0) return EMPTY_BYTES;
  const packed = Buffer.allocUnsafe(packedEntriesBytes(entries));
  let offset = 0;
  for (const { kind, term, timeMs, payload } of entries) {
    assert(payload.length <= ENTRY_PAYLOAD_BYTES_MAX, "an entry's payload is within its bound");
    packed[offset] = KIND_BYTES[kind];
    packed.writeUInt32BE(Math.floor(term / HIGH), offset + 1);
    packed.writeUInt32BE(term >>> 0, offset + 5);
    packed.writeUInt32BE(Math.floor(timeMs / HIGH), offset + 9);
    packed.writeUInt32BE(timeMs >>> 0, offset + 13);
    packed.writeUInt32BE(payload.length, offset + 17);
    packed.set(payload, offset + ENTRY_OVERHEAD_BYTES);
    offset += ENTRY_OVERHEAD_BYTES + payload.length;
  }
  return packed;
}

/** What the entries must fit: they follow (prevIndex, prevTerm) in a message of this term. */
export interface EntriesContext {
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly term: Term;
}

/**
 * The entries; what breaks a bound is refused in fields. Payloads are views of `bytes`, which
 * must therefore be a copy and not a part of a received frame.
 */
export function unpackEntries(bytes: Bytes, context: EntriesContext, fields: Fields): Entry[] {
  const entries: Entry[] = [];
  if (fields.bytes(bytes, "append_entries.entries", PACKED_ENTRIES_BYTES_MAX).length === 0) {
    return entries;
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let offset = 0;
  let index = context.prevIndex as number;
  let term: number = context.prevTerm;
  let timeMs = 0;
  while (offset < bytes.length) {
    index += 1;
    const problem = headerProblem(view, offset, { term, termMax: context.term, timeMs });
    if (problem !== undefined || !Number.isSafeInteger(index)) {
      const [field, text] = problem ?? ["index", "is not below 2^53"];
      fields.refuse(`append_entries.entries[${entries.length}].${field}`, text);
      return [];
    }
    term = readInteger(view, offset + 1);
    timeMs = readInteger(view, offset + 9);
    const start = offset + ENTRY_OVERHEAD_BYTES;
    const kind = kindOf(view.getUint8(offset)) as EntryKind;
    offset = start + view.getUint32(offset + 17);
    const payload = start === offset ? EMPTY_BYTES : bytes.subarray(start, offset);
    if (kind === "configuration") {
      const decoded = bytesToConfiguration(payload);
      if (!decoded.ok) {
        const field = `append_entries.entries[${entries.length}].payload`;
        fields.refuse(field, `is no configuration: ${decoded.error}`);
        return [];
      }
    }
    entries.push({
      index: index as LogIndex,
      term: term as Term,
      kind,
      timeMs: timeMs as LogTimeMs,
      payload,
    });
  }
  return entries;
}

interface Previous {
  readonly term: number;
  readonly termMax: number;
  readonly timeMs: number;
}

/** What is wrong with the entry at offset: field and problem. */
function headerProblem(
  view: DataView,
  offset: number,
  previous: Previous,
): readonly [string, string] | undefined {
  if (offset + ENTRY_OVERHEAD_BYTES > view.byteLength) return ["kind", "is cut off"];
  const kind = kindOf(view.getUint8(offset));
  if (kind === undefined) return ["kind", `is unknown: ${view.getUint8(offset)}`];
  if (view.getUint32(offset + 1) >= HIGH_END) return ["term", "is not below 2^53"];
  const term = readInteger(view, offset + 1);
  if (term < 1 || term < previous.term) return ["term", "is below the previous entry's"];
  if (term > previous.termMax) return ["term", "is above the sender's"];
  if (view.getUint32(offset + 9) >= HIGH_END) return ["timeMs", "is not below 2^53"];
  if (readInteger(view, offset + 9) < previous.timeMs) {
    return ["timeMs", "is below the previous entry's"];
  }
  const length = view.getUint32(offset + 17);
  if (length > ENTRY_PAYLOAD_BYTES_MAX) return ["payload", `has ${length} bytes, too many`];
  if (offset + ENTRY_OVERHEAD_BYTES + length > view.byteLength) return ["payload", "is cut off"];
  const opensTerm = kind === "noop" || kind === "succession";
  if (opensTerm && length > 0) return ["payload", `is not empty, but the kind is ${kind}`];
  return undefined;
}

function readInteger(view: DataView, offset: number): number {
  return view.getUint32(offset) * HIGH + view.getUint32(offset + 4);
}

function kindOf(byte: number): EntryKind | undefined {
  return KINDS.get(byte);
}
