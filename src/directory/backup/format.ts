/**
 * The backup file format. It is written and read in one pass, a frame at a time.
 *
 *   backup = "cadastre backup\n" version frame(header) frame(state | entry)* frame(end)
 *   frame  = length(4 bytes) payload crc32c(4 bytes, over length and payload)
 *
 * Groups follow each other in the header's order: the machine's snapshot in pieces, and then any
 * log entries that were not applied yet. A frame's CRC stops damaged bytes before they are parsed.
 * The SHA-256 in the last frame covers all bytes before it, so it finds missing and moved frames.
 */

import { createHash } from "node:crypto";
import type {
  GroupId,
  LogIndex,
  LogTimeMs,
  Revision,
  ServerId,
  Term,
} from "../../common/base/brands.ts";
import {
  type Bytes,
  bytesEqual,
  concatBytes,
  EMPTY_BYTES,
  utf8ToBytes,
} from "../../common/base/bytes.ts";
import { brandedUint, byteString, type Codec, decode, encode } from "../../common/base/codec.ts";
import { list, oneOf, struct, text, uint, union } from "../../common/base/codec.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import { type Entry, ENTRY_KINDS } from "../raft/types.ts";
import { BackupError, damagedBackup } from "./errors.ts";

const MAGIC: Bytes = utf8ToBytes("cadastre backup\n");
const FORMAT_VERSION = 1;
/** Above the largest log entry. It bounds what a damaged length can make a reader hold. */
const FRAME_BYTES_MAX = 8 * 1024 * 1024;
const WORD_BYTES = 4;
/** The last moment that a Date can show. */
const WALL_MS_MAX = 8.64e15;

export interface BackupHeader {
  readonly clusterId: string;
  readonly clusterName: string;
  /** Of the server that took it. */
  readonly serverId: ServerId;
  readonly productVersion: string;
  /** Wall clock, for people. No decision depends on it. */
  readonly createdAtMs: number;
  /** Ascending, each with the revision of its snapshot. */
  readonly groups: readonly { readonly group: GroupId; readonly revision: Revision }[];
}

export type BackupFrame =
  | { readonly kind: "header"; readonly header: BackupHeader }
  | { readonly kind: "state"; readonly group: GroupId; readonly bytes: Bytes }
  | { readonly kind: "entry"; readonly group: GroupId; readonly entry: Entry }
  | { readonly kind: "end"; readonly sha256: string };

const group = brandedUint<GroupId>();

const frameCodec: Codec<BackupFrame> = union<BackupFrame>({
  header: [
    1,
    struct({
      header: struct<BackupHeader>({
        clusterId: text,
        clusterName: text,
        serverId: brandedUint<ServerId>(),
        productVersion: text,
        createdAtMs: uint,
        groups: list(struct({ group, revision: brandedUint<Revision>() })),
      }),
    }),
  ],
  state: [2, struct({ group, bytes: byteString })],
  entry: [
    3,
    struct({
      group,
      entry: struct<Entry>({
        index: brandedUint<LogIndex>(),
        term: brandedUint<Term>(),
        kind: oneOf(ENTRY_KINDS),
        timeMs: brandedUint<LogTimeMs>(),
        payload: byteString,
      }),
    }),
  ],
  end: [4, struct({ sha256: text })],
});

/** A backup's bytes are the prelude, then its frames, and then the end. */
export class BackupEncoder {
  readonly prelude: Bytes = Uint8Array.of(...MAGIC, FORMAT_VERSION);
  readonly #hash = createHash("sha256").update(this.prelude);

  frame(frame: BackupFrame): Bytes {
    const bytes = encodeFrame(frame);
    this.#hash.update(bytes);
    return bytes;
  }

  end(): Bytes {
    return encodeFrame({ kind: "end", sha256: this.#hash.digest("hex") });
  }
}

function encodeFrame(frame: BackupFrame): Bytes {
  const payload = encode(frameCodec, frame);
  const length = word(payload.length);
  return concatBytes(length, payload, word(crc32c(payload, crc32c(length))));
}

/**
 * The frames of a backup whose bytes are split at any place. The header comes first. The end frame
 * comes last, and only if all bytes are sound. Throws a BackupError otherwise.
 */
export async function* decodeBackup(pieces: Pieces): AsyncGenerator<BackupFrame, void> {
  const input = new Input(pieces);
  try {
    const hash = createHash("sha256").update(await readPrelude(input));
    for (let isFirst = true; ; isFirst = false) {
      const at = input.offset;
      const { frame, parts } = await readFrame(input);
      if (isFirst !== (frame.kind === "header")) throw damagedBackup(`a stray frame at byte ${at}`);
      if (frame.kind === "end") {
        if (frame.sha256 !== hash.digest("hex")) throw damagedBackup("its SHA-256 does not match");
        if ((await input.take(1)).length > 0) throw damagedBackup("bytes follow its end");
        yield frame;
        return;
      }
      for (const part of parts) hash.update(part);
      yield frame;
    }
  } finally {
    await input.close();
  }
}

async function readPrelude(input: Input): Promise<Bytes> {
  const prelude = await input.take(MAGIC.length + 1);
  const version = prelude[MAGIC.length];
  if (version === undefined || !bytesEqual(prelude.subarray(0, MAGIC.length), MAGIC)) {
    throw new BackupError("this is not a backup", "give a file that `cadastre backup save` wrote");
  }
  if (version === FORMAT_VERSION) return prelude;
  throw new BackupError(
    `the backup has format ${version}, and this program reads format ${FORMAT_VERSION}`,
    "use the version of cadastre that wrote it",
  );
}

async function readFrame(input: Input): Promise<{ frame: BackupFrame; parts: readonly Bytes[] }> {
  const where = `the frame at byte ${input.offset}`;
  const length = await input.takeAll(WORD_BYTES);
  if (valueOf(length) > FRAME_BYTES_MAX) throw damagedBackup(`${where} is too long`);
  const payload = await input.takeAll(valueOf(length));
  const checksum = await input.takeAll(WORD_BYTES);
  if (valueOf(checksum) !== crc32c(payload, crc32c(length))) {
    throw damagedBackup(`${where} fails its checksum`);
  }
  const frame = decode(frameCodec, payload);
  if (!frame.ok) throw damagedBackup(`${where} cannot be decoded`);
  if (frame.value.kind === "header" && frame.value.header.createdAtMs > WALL_MS_MAX) {
    throw damagedBackup("its date is out of range");
  }
  return { frame: frame.value, parts: [length, payload, checksum] };
}

function word(value: number): Bytes {
  const bytes = new Uint8Array(WORD_BYTES);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

function valueOf(bytes: Bytes): number {
  return new DataView(bytes.buffer, bytes.byteOffset, WORD_BYTES).getUint32(0);
}

export type Pieces = AsyncIterable<Bytes> | Iterable<Bytes>;

/** Pulls exact numbers of bytes from pieces of any size. */
class Input {
  offset = 0;
  readonly #pieces: AsyncIterator<Bytes> | Iterator<Bytes>;
  #rest: Bytes = EMPTY_BYTES;

  constructor(pieces: Pieces) {
    this.#pieces =
      Symbol.asyncIterator in pieces ? pieces[Symbol.asyncIterator]() : pieces[Symbol.iterator]();
  }

  /** Returns fewer bytes only at the end of the input. */
  async take(count: number): Promise<Bytes> {
    const parts: Bytes[] = [];
    for (let missing = count; missing > 0;) {
      if (this.#rest.length === 0) {
        const next = await this.#pieces.next();
        if (next.done === true) break;
        this.#rest = next.value;
      }
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.length);
      this.offset += part.length;
      missing -= part.length;
      parts.push(part);
    }
    return concatBytes(...parts);
  }

  async takeAll(count: number): Promise<Bytes> {
    const bytes = await this.take(count);
    if (bytes.length < count) throw damagedBackup(`it is cut short at byte ${this.offset}`);
    return bytes;
  }

  async close(): Promise<void> {
    await this.#pieces.return?.();
  }
}
