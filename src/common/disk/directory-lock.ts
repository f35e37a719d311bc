/**
 * An exclusive lock on a folder that only `release` or the end of the process can drop.
 *
 * LevelDB's own lock is an `fcntl` lock, which a process loses as soon as any of its code opens and
 * closes the lock file, as a backup does. An `flock` lock belongs to one open descriptor instead.
 * Node has no binding for it, so a short-lived `flock` child locks a descriptor that it shares with
 * this process. The lock stays on that descriptor after the child has exited.
 *
 * Where that fails on Linux, the process binds an abstract socket that is named after the lock
 * file. That excludes only processes in the same network namespace, so it proves no death (law 13).
 */

import { spawn } from "node:child_process";
import { closeSync, fstatSync, openSync } from "node:fs";
import { createServer, type Server } from "node:net";
import path from "node:path";
import { codeOf } from "./errors.ts";

const LOCK_FILE = "PROCESS.lock";
/** What `flock -n` exits with when another descriptor holds the lock. */
const EXIT_BUSY = 1;
/** Some versions of Node pad a socket's name to this length, and others do not. */
const SOCKET_NAME_CHARS = 108;

export interface DirectoryLock {
  /**
   * "device:inode" of the locked file. A copy of the folder has another. undefined: the `flock`
   * program cannot be run, or the file system does not keep its locks.
   */
  readonly fileId: string | undefined;
  /** Idempotent. */
  release(): void;
}

export class FolderInUseError extends Error {
  override readonly name = "FolderInUseError";
  /** The code of LevelDB's own refusal. */
  readonly code = "LEVEL_LOCKED";
  readonly holder: "this process" | "another process";

  constructor(holder: FolderInUseError["holder"]) {
    super(`its lock is held by ${holder}`);
    this.holder = holder;
  }
}

/** A second opening in this process must not reach LevelDB, which would then drop its lock. */
const heldFileIds = new Set<string>();
/** The devices that have passed `survivesClose`, which costs a second child. */
const soundDevices = new Set<bigint>();

/** Locks an existing folder without waiting. Rejects with a FolderInUseError if it is taken. */
export async function lockDirectory(folder: string): Promise<DirectoryLock> {
  const file = path.join(folder, LOCK_FILE);
  // A plain descriptor: the garbage collector would close a FileHandle.
  const descriptor = openSync(file, "a");
  const undo = [(): unknown => closeSync(descriptor)];
  const release = (): void => {
    for (const step of undo.splice(0)) step();
  };
  try {
    const { dev, ino } = fstatSync(descriptor, { bigint: true });
    const fileId = `${dev}:${ino}`;
    if (heldFileIds.has(fileId)) throw new FolderInUseError("this process");
    heldFileIds.add(fileId);
    undo.push(() => heldFileIds.delete(fileId));
    const exitCode = await flock(descriptor);
    if (exitCode === EXIT_BUSY) throw new FolderInUseError("another process");
    if (exitCode === 0 && (soundDevices.has(dev) || (await survivesClose(file)))) {
      soundDevices.add(dev);
      return { fileId, release };
    }
    const socket = process.platform === "linux" ? await bindSocket(fileId) : undefined;
    undo.push(() => socket?.close());
    return { fileId: undefined, release };
  } catch (error) {
    release();
    throw error;
  }
}

/** False under Node's permission model, unless it allows child processes. */
export function mayRunFlock(): boolean {
  const { permission } = process as Partial<NodeJS.Process>;
  return permission?.has("child") ?? true;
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
  return new Promise<number | undefined>((resolve, reject) => {
    spawn("flock", ["-n", "3"], { stdio: ["ignore", "ignore", "ignore", descriptor] })
      .once("error", reject)
      .once("exit", (code) => resolve(code ?? undefined));
  }).catch(() => undefined);
}

/** undefined: the process may not bind sockets. */
function bindSocket(fileId: string): Promise<Server | undefined> {
  const name = `\0cadastre-lock-${fileId}`.padEnd(SOCKET_NAME_CHARS, ".");
  return new Promise<Server>((resolve, reject) => {
    const server = createServer((connection) => connection.destroy()).on("error", reject);
    server.listen({ path: name, exclusive: true }, () => resolve(server.unref()));
  }).catch((error: unknown) => {
    if (codeOf(error) === "EADDRINUSE") throw new FolderInUseError("another process");
    return undefined;
  });
}
