// Backups on the standard streams, which the name "-" stands for. They pass through in pieces, so
// a pipe needs no room on disk.
import { fstatSync, fsyncSync, write } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isatty } from "node:tty";
import { promisify } from "node:util";
import type { Bytes } from "../../../common/base/bytes.ts";
import { codeOf } from "../../../common/disk/errors.ts";
import { BackupError } from "../../../directory/backup/errors.ts";
import { copyBackup, type SavedBackup } from "../../../directory/backup/file.ts";
import type { Pieces } from "../../../directory/backup/format.ts";
import type { CliContext } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { readInput } from "../import/read-input.ts";

export const STANDARD_STREAM = "-";
const [INPUT, OUTPUT] = [0, 1];
const RETRY_MS = 5;

/** The path of a backup file, or the bytes of the standard input. */
export function sourceOf(context: CliContext, name: string): string | Pieces {
  if (name !== STANDARD_STREAM) return path.resolve(context.cwd, name);
  if (isatty(INPUT))
    throw usageError("the input is a terminal", "pipe a backup in, or name a file");
  return readInput(name, context);
}

/**
 * This bypasses `process.stdout`, whose failure ends a command quietly if the reader has gone. A
 * backup that nobody has read must fail.
 */
export async function saveToOutput(
  pieces: Pieces,
  onProgress: (bytes: number) => void,
): Promise<SavedBackup> {
  const saved = await copyBackup(pieces, writeOutput, onProgress);
  try {
    if (fstatSync(OUTPUT).isFile()) fsyncSync(OUTPUT);
  } catch (error) {
    throw unwritten(error);
  }
  return saved;
}

async function writeOutput(piece: Bytes): Promise<void> {
  for (let at = 0; at < piece.length;) {
    try {
      at += (await promisify(write)(OUTPUT, piece, at)).bytesWritten;
    } catch (error) {
      // An inherited pipe may be non-blocking, and full.
      if (codeOf(error) !== "EAGAIN") throw unwritten(error);
      await sleep(RETRY_MS);
    }
  }
}

function unwritten(error: unknown): BackupError {
  return new BackupError(
    `cannot write the backup to standard output (${codeOf(error) ?? String(error)})`,
    "check the program or file that it goes to",
    error,
  );
}
