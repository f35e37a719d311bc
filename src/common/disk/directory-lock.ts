/**
 * An exclusive lock on a data directory that only `release` or the end of the process can drop.
 *
 * LevelDB's own lock is an `fcntl` lock, which a process loses as soon as any of its code opens and
 * closes the lock file, as a backup does. An `flock` lock belongs to one open descriptor instead.
 * Node has no binding for it, so a short-lived `flock` child locks a descriptor that it shares with
 * this process. The lock stays on that descriptor after the child has exited.
 */

import { spawn } from "node:child_process";
import { closeSync, fstatSync, openSync } from "node:fs";
import path from "node:path";

const LOCK_FILE = "PROCESS.lock";
/** What `flock -n` exits with when somebody else holds the lock. */
const EXIT_BUSY = 1;

export interface DirectoryLock {
  readonly kind: "held";
  /** "device:inode" of the locked file. A copy of the directory has another. */
  readonly fileId: string;
  /** Idempotent. */
  release(): void;
}

/** "unsupported": there is no `flock` program, or the file system does not keep such locks. */
export type LockAttempt = DirectoryLock | { readonly kind: "busy" | "unsupported" };

/** Locks an existing folder without waiting. Throws if the lock file cannot be opened. */
export async function lockDirectory(folder: string): Promise<LockAttempt> {
  const file = path.join(folder, LOCK_FILE);
  // A plain descriptor: the garbage collector would close a FileHandle.
  let descriptor: number | undefined = openSync(file, "a");
  const release = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  try {
    const { dev, ino } = fstatSync(descriptor, { bigint: true });
    const exitCode = await flock(descriptor);
    if (exitCode === 0 && (await survivesClose(file))) {
      return { kind: "held", fileId: `${dev}:${ino}`, release };
    }
    release();
    return { kind: exitCode === EXIT_BUSY ? "busy" : "unsupported" };
  } catch (error) {
    release();
    throw error;
  }
}

/** Some file systems emulate `flock` with `fcntl`, or ignore it. Act like a backup, and check. */
async function survivesClose(file: string): Promise<boolean> {
  closeSync(openSync(file, "r"));
  const other = openSync(file, "a");
  try {
    return (await flock(other)) === EXIT_BUSY;
  } finally {
    closeSync(other);
  }
}

/** The child's exit code; undefined if it could not run or was killed. */
function flock(descriptor: number): Promise<number | undefined> {
  return new Promise((resolve) => {
    const child = spawn("flock", ["-n", "3"], {
      stdio: ["ignore", "ignore", "ignore", descriptor],
    });
    child.once("error", () => resolve(undefined));
    child.once("exit", (code) => resolve(code ?? undefined));
  });
}
