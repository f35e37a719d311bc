/**
 * The files of an export (docs/reference/recovery.md): blocks of entries in key order. Each block
 * has a checksum of its own, so no entry is used unchecked, even if the file changes after its
 * verification.
 */

import { createHash } from "node:crypto";
import type { Bytes } from "../../common/base/bytes.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import { keyToText } from "../../common/keys/text.ts";
import { type Entry, entryBytes } from "../../library/replication/range-mover.ts";
import { ArchiveError, damaged, type Folder } from "./ports.ts";

/** Twice the limit of the ready store. */
const ENTRY_BYTES_MAX = 16 * 1024 * 1024;
const SHOWN_KEY_BYTES = 200;
const BLOCK_BYTES = 256 * 1024;
/** Of a block: its length and its CRC-32C. Of an entry: the lengths of its key and its value. */
const HEAD_BYTES = 8;
/** In place of a value's length. Only the temporary files of a running export have deletions. */
const DELETED = 0xffff_ffff;

export interface FileFacts {
  readonly entries: number;
  readonly bytes: number;
  readonly sha256: string;
}

export async function writeEntries(
  folder: Folder,
  file: string,
  source: AsyncIterable<Entry> | Iterable<Entry>,
): Promise<FileFacts> {
  const hash = createHash("sha256");
  let [entries, bytes] = [0, 0];
  const seal = (held: readonly Entry[]): Bytes => {
    const block = toBlock(held);
    hash.update(block);
    entries += held.length;
    bytes += block.length;
    return block;
  };
  async function* blocks(): AsyncGenerator<Bytes> {
    let held: Entry[] = [];
    let heldBytes = 0;
    for await (const entry of source) {
      if (entryBytes(entry) > ENTRY_BYTES_MAX) {
        const key = keyToText(entry.key.subarray(0, SHOWN_KEY_BYTES));
        const message = `the entry whose key begins with ${key} has ${entryBytes(entry)} bytes`;
        throw new ArchiveError("unsupported", message, "keep each within 16 MiB to export it");
      }
      held.push(entry);
      heldBytes += entryBytes(entry);
      if (heldBytes < BLOCK_BYTES) continue;
      yield seal(held);
      [held, heldBytes] = [[], 0];
    }
    if (held.length > 0) yield seal(held);
  }
  await folder.write(file, blocks());
  return { entries, bytes, sha256: hash.digest("hex") };
}

/** Throws at a damaged block, and at the end unless the file is the one that `facts` describe. */
export async function* readEntries(
  folder: Folder,
  file: string,
  facts: FileFacts,
): AsyncGenerator<Entry> {
  const hash = createHash("sha256");
  let [offset, count] = [0, 0];
  const take = async (length: number): Promise<Buffer> => {
    const bytes = await folder.read(file, offset, length);
    if (bytes === undefined) throw damaged(folder, file, "is missing");
    if (bytes.length < length) throw damaged(folder, file, "is cut short or damaged");
    offset += length;
    hash.update(bytes);
    return Buffer.from(bytes.buffer, bytes.byteOffset, length);
  };
  while (offset < facts.bytes) {
    const what = `is damaged in the block at byte ${offset}`;
    const head = await take(HEAD_BYTES);
    const length = head.readUInt32BE(0);
    const body = length <= BLOCK_BYTES + ENTRY_BYTES_MAX ? await take(length) : undefined;
    const entries = body && crc32c(body) === head.readUInt32BE(4) ? fromBlock(body) : undefined;
    if (entries === undefined) throw damaged(folder, file, what);
    count += entries.length;
    yield* entries;
  }
  const isWhole = count === facts.entries && (await folder.read(file, offset, 1))?.length === 0;
  if (!isWhole || hash.digest("hex") !== facts.sha256) {
    throw damaged(folder, file, "is not the file that the manifest describes");
  }
}

function toBlock(entries: readonly Entry[]): Bytes {
  const length = entries.reduce(
    (sum, { key, value }) => sum + HEAD_BYTES + key.length + (value?.length ?? 0),
    0,
  );
  const block = Buffer.allocUnsafe(HEAD_BYTES + length);
  let at = HEAD_BYTES;
  for (const { key, value } of entries) {
    at = block.writeUInt32BE(value?.length ?? DELETED, block.writeUInt32BE(key.length, at));
    block.set(key, at);
    if (value !== undefined) block.set(value, at + key.length);
    at += key.length + (value?.length ?? 0);
  }
  block.writeUInt32BE(crc32c(block.subarray(HEAD_BYTES)), block.writeUInt32BE(length));
  return block;
}

/** undefined: the lengths do not add up. */
function fromBlock(body: Buffer): Entry[] | undefined {
  const entries: Entry[] = [];
  let at = 0;
  while (at + HEAD_BYTES <= body.length) {
    const [valueAt, valueBytes] = [
      at + HEAD_BYTES + body.readUInt32BE(at),
      body.readUInt32BE(at + 4),
    ];
    const key = body.subarray(at + HEAD_BYTES, valueAt);
    at = valueAt + (valueBytes === DELETED ? 0 : valueBytes);
    entries.push({ key, value: valueBytes === DELETED ? undefined : body.subarray(valueAt, at) });
  }
  return at === body.length ? entries : undefined;
}
