/**
 * Backups as files, read and written in small pieces. A file gets its name only when it is whole,
 * checked and on disk.
 */

import { randomBytes } from "node:crypto";
import { type FileHandle, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { Bytes } from "../../common/base/bytes.ts";
import { defined } from "../../common/base/assert.ts";
import { codeOf } from "../../common/disk/errors.ts";
import { openFile } from "../../common/disk/open-file.ts";
import { syncPath } from "../../common/disk/paths.ts";
import { whyNotReplaceable } from "../../common/disk/replaceable.ts";
import { BackupError } from "./errors.ts";
import { type BackupHeader, decodeBackup, type Pieces } from "./format.ts";

export const PARTIAL_SUFFIX = ".partial";
const READ_BYTES = 256 * 1024;
/** A backup lists every node and its addresses. */
const OWNER_ONLY = 0o600;

export interface SavedBackup {
  readonly header: BackupHeader;
  readonly bytes: number;
  readonly sha256: string;
}

/**
 * Writes the pieces to a file, and checks their checksums on the way. An existing file is replaced
 * only by a sound one, and a failure leaves nothing behind.
 */
export async function saveBackup(
  path: string,
  pieces: Pieces,
  onProgress: (bytes: number) => void = () => {},
): Promise<SavedBackup> {
  checkReplaceable(path);
  const partial = `${path}.${randomBytes(4).toString("hex")}${PARTIAL_SUFFIX}`;
  const file = await onDisk("write", path, () => openFile(partial, "wx", OWNER_ONLY));
  try {
    const write = (piece: Bytes): Promise<void> =>
      onDisk("write", path, () => file.writeFile(piece));
    const saved = await copyBackup(pieces, write, onProgress);
    await onDisk("write", path, async () => {
      await file.sync();
      checkReplaceable(path);
      await rename(partial, path);
      await syncPath(dirname(path));
    });
    return saved;
  } finally {
    await file.close();
    await rm(partial, { force: true });
  }
}

/** Hands each piece to `write`. Throws a BackupError unless they make a sound backup. */
export async function copyBackup(
  pieces: Pieces,
  write: (piece: Bytes) => Promise<void>,
  onProgress: (bytes: number) => void,
): Promise<SavedBackup> {
  let bytes = 0;
  async function* written(): AsyncGenerator<Bytes> {
    for await (const piece of pieces) {
      await write(piece);
      onProgress((bytes += piece.length));
      yield piece;
    }
  }
  let header: BackupHeader | undefined;
  let sha256 = "";
  for await (const frame of decodeBackup(written())) {
    if (frame.kind === "header") header = frame.header;
    if (frame.kind === "end") sha256 = frame.sha256;
  }
  return { header: defined(header, "a sound backup has a header"), bytes, sha256 };
}

export function checkReplaceable(path: string): void {
  const problem = whyNotReplaceable(path);
  if (problem === undefined) return;
  const remedy = "give the name of a file, or - for standard output";
  throw new BackupError(`cannot write ${path}: ${problem}`, remedy);
}

export async function* readBackupFile(path: string): AsyncGenerator<Bytes> {
  const file: FileHandle = await onDisk("read", path, () => openFile(path, "r"));
  try {
    for (;;) {
      const buffer = new Uint8Array(READ_BYTES);
      const { bytesRead } = await onDisk("read", path, () => file.read(buffer, 0, READ_BYTES));
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}

const PROBLEMS: Readonly<Record<string, readonly [string, string]>> = {
  ENOENT: ["no such file or folder", "check the path"],
  ENOTDIR: ["a part of the path is not a folder", "check the path"],
  EISDIR: ["it is a folder", "give the name of a file"],
  EACCES: ["permission denied", "check its owner and mode"],
  EROFS: ["the file system is read-only", "choose another folder"],
  ENOSPC: ["the disk is full", "free some space, or choose another folder"],
  EDQUOT: ["the disk quota is used up", "free some space, or choose another folder"],
};

async function onDisk<T>(verb: "read" | "write", path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const code = codeOf(error);
    if (code === undefined) throw error;
    const [problem, remedy] = PROBLEMS[code] ?? [code, "check the path and the disk"];
    throw new BackupError(`cannot ${verb} ${path}: ${problem}`, remedy, error);
  }
}
