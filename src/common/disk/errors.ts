/**
 * What can go wrong with a server's durable log: one error type, its codes, and the translation of
 * everything that LevelDB and the file system throw.
 *
 * The message is one line: what happened, where, and what to do about it. Codes decide, texts are
 * for people; LevelDB has one code for all system errors, so those are recognised by the system's
 * text at the end of its message.
 */

import { statfsSync } from "node:fs";
import { constants } from "node:os";
import { freeBytesOf } from "./free-space.ts";
import { isError } from "../base/result.ts";
import type { GroupId, LogIndex } from "../base/brands.ts";

export const STORAGE_ERROR_CODES = [
  /** No log store was ever completed here. */
  "notInitialised",
  /** A log store was asked to be created where one is. */
  "alreadyInitialised",
  /** Another process, or another part of this one, holds the store's lock. */
  "dataDirInUse",
  "clusterMismatch",
  "serverMismatch",
  /** The server runs elsewhere on the same store. */
  "copied",
  /** Stored data contradict themselves. The server takes no part (law 30), as with the next 5. */
  "damaged",
  /** The log store is sound and behind what was acknowledged from it. */
  "regressed",
  /** A server lives here, and its log store is gone. */
  "missing",
  /** The data directory is put together from parts of several. */
  "foreign",
  /** Other servers saw this one acknowledge more than it has, or know it with another store. */
  "disowned",
  /** Its state differs from that of a majority of the replicas. */
  "diverged",
  /** A snapshot from another server that is not what was asked for. It was dropped. */
  "badSnapshot",
  /** Written by another version of this program. */
  "formatUnknown",
  "notADirectory",
  "permissionDenied",
  "diskFull",
  /** The process or the system is out of file descriptors. */
  "tooManyFiles",
  "ioError",
] as const;

export type StorageErrorCode = (typeof STORAGE_ERROR_CODES)[number];

const KEEP =
  "this server is quarantined; to replace it while the others have a quorum, keep the directory " +
  "aside, start a server with a new id, an empty directory and cluster.join (with TLS, also a " +
  "certificate for that id), and run `cadastre cluster replace`";

const REMEDIES: Record<StorageErrorCode, string> = {
  notInitialised: "give the directory that the server was created with, or create the server first",
  alreadyInitialised: "start the server that it belongs to, or give an empty directory",
  dataDirInUse: "stop the process that uses it, or give this server a directory of its own",
  clusterMismatch:
    "give the data directory that belongs to this cluster, or, if this is the right one, set " +
    "cluster.id to its id",
  copied:
    "to move a server, stop it before you copy its directory; to clone a cluster, restore a backup",
  serverMismatch: "give each server its own data directory, and never copy one",
  damaged: `nothing was repaired; ${KEEP}`,
  regressed: `it is an older copy, or the disk lost writes that it confirmed; ${KEEP}`,
  missing: `an empty store in its place would forget what it promised; ${KEEP}`,
  foreign: `restore the files that belong together, and never copy them between servers; ${KEEP}`,
  disowned: `if its data still exists, mount that volume, but never an older copy; ${KEEP}`,
  diverged: `report this if its hardware is sound; ${KEEP}`,
  badSnapshot: "it was dropped and is fetched again; check the network and the sender's disk",
  formatUnknown: "start a version of cadastre that knows this format, or give another directory",
  notADirectory: "give a path that is a directory or does not exist yet",
  permissionDenied: "let the server's user read and write the directory and its files",
  diskFull: "free space on that file system, then start the server again",
  tooManyFiles: "raise the limit on open files (`ulimit -n`), then start the server again",
  ioError: "check the disk and the system log, then start the server again",
};

/**
 * Whether what is stored can no longer be trusted to hold what was promised from it: then the
 * server starts and takes no part. All other failures lie outside the data, in the configuration,
 * rights, the version or the disk: then it does not start, and can start when they are mended.
 */
export function isDistrust({ code }: StorageError): boolean {
  return DISTRUSTED.has(code);
}

const DISTRUSTED: ReadonlySet<StorageErrorCode> = new Set([
  "damaged",
  "regressed",
  "missing",
  "foreign",
  "disowned",
  "diverged",
]);

/** Where a damage was found; parts that do not apply are undefined. */
export interface DamagePlace {
  readonly group: GroupId | undefined;
  readonly index: LogIndex | undefined;
}

const NO_PLACE: DamagePlace = { group: undefined, index: undefined };

/** A failure of the disk, the directory or the data in it. The server cannot go on. */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code: StorageErrorCode;
  /** The data directory or the store's folder in it. */
  readonly dir: string;
  readonly place: DamagePlace;
  /** What happened: the message without its remedy. */
  readonly what: string;

  constructor(
    code: StorageErrorCode,
    details: {
      readonly dir: string;
      readonly what: string;
      readonly place?: DamagePlace;
      readonly cause?: unknown;
    },
  ) {
    super(`${oneLine(details.what)}: ${REMEDIES[code]}`, { cause: details.cause });
    this.code = code;
    this.dir = details.dir;
    this.what = oneLine(details.what);
    this.place = details.place ?? NO_PLACE;
  }
}

/** The error for data that contradict themselves. `found` says what, in a few words. */
export function damaged(
  dir: string,
  found: string,
  place: DamagePlace = NO_PLACE,
  cause?: unknown,
): StorageError {
  const group = place.group === undefined ? "" : `group ${place.group}, `;
  const index = place.index === undefined ? "" : `index ${place.index}, `;
  const what = `the log store in ${dir} is damaged (${group}${index}found: ${found})`;
  return new StorageError("damaged", { dir, what, place, cause });
}

/** The error for a data directory that a server lived in, and that lost a part. */
export function missing(dir: string, what: string): StorageError {
  return new StorageError("missing", {
    dir,
    what: `a server was created in ${dir}, and lost ${what}`,
  });
}

/** Whatever LevelDB or the file system threw, as a storage error. Total over unknown. */
export function fromLevelError(error: unknown, dir: string): StorageError {
  if (error instanceof StorageError) return error;
  const cause = causeOf(error);
  const code = codeOf(error);
  // A failed open arrives as "not open", with the reason as its cause.
  if (code === "LEVEL_DATABASE_NOT_OPEN" && cause !== undefined) return fromLevelError(cause, dir);
  if (isOutOfDescriptors(error)) {
    const what = `too many files are open to use ${dir}`;
    return new StorageError("tooManyFiles", { dir, what, cause: error });
  }
  switch (code ?? "") {
    case "LEVEL_LOCKED":
      return new StorageError("dataDirInUse", { dir, what: `${dir} is in use`, cause: error });
    case "LEVEL_CORRUPTION":
      return damaged(dir, textOf(error), NO_PLACE, error);
    case "ENOSPC":
    case "EDQUOT":
      return diskFull(error, dir);
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return new StorageError("permissionDenied", {
        dir,
        what: `no access to ${dir} (${code})`,
        cause: error,
      });
    case "ENOTDIR":
    case "EEXIST":
      return new StorageError("notADirectory", {
        dir,
        what: `${dir} is not a directory`,
        cause: error,
      });
    default:
      if (ranOutOfSpace(error) || isFileSystemFull(dir)) return diskFull(error, dir);
      return new StorageError("ioError", {
        dir,
        what: `reading or writing ${dir} failed (${textOf(error)})`,
        cause: error,
      });
  }
}

/** LevelDB passes on only the system's text, and by now descriptors may be free again. */
function isOutOfDescriptors(error: unknown): boolean {
  const code = codeOf(error) ?? "";
  if (code === "EMFILE" || code === "ENFILE") return true;
  return code.startsWith("LEVEL_") && /Too many open files( in system)?$/.test(textOf(error));
}

/** LevelDB deletes a table that did not fit, so the file system may have room again by now. */
function ranOutOfSpace(error: unknown): boolean {
  if (codeOf(error) !== "LEVEL_IO_ERROR") return false;
  return /(No space left on device|quota exceeded)$/i.test(textOf(error));
}

function diskFull(cause: unknown, dir: string): StorageError {
  return new StorageError("diskFull", { dir, what: `no space is left for ${dir}`, cause });
}

function isFileSystemFull(dir: string): boolean {
  try {
    return freeBytesOf(statfsSync(dir)) === 0;
  } catch {
    return false;
  }
}

/** The `code` of an error, if it has one. */
export function codeOf(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  // libuv has no name for this error, so Node's code for it is "Unknown system error -122".
  if ("errno" in error && error.errno === -constants.errno.EDQUOT) return "EDQUOT";
  return typeof error.code === "string" ? error.code : undefined;
}

/** LevelDB's reason stands in the cause of the error that `level` throws. */
export function hasCode(error: unknown, code: string): boolean {
  return isError(error) && (codeOf(error) === code || hasCode(error.cause, code));
}

function causeOf(error: unknown): unknown {
  return isError(error) ? error.cause : undefined;
}

function textOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").trim();
}
