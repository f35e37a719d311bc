/**
 * Closes a data directory to other users (decision 0139). Files keep the modes that the umask gives
 * them, because nobody can reach them through a closed directory.
 */

import { chmodSync, mkdirSync, realpathSync, type Stats, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve, sep } from "node:path";

const SETGID = 0o2000;
const STICKY = 0o1000;
const GROUP = 0o070;
const OTHERS = 0o007;

export interface Privacy {
  /** This process has just created the directory, so nobody has chosen its mode or its group. */
  readonly isNew?: boolean;
  /** Our folders in it. They are closed instead, if the directory is not ours to change. */
  readonly folders?: readonly string[];
}

/**
 * Never throws. Some file systems have no modes, and the caller's next step reports a directory
 * that is missing or unusable.
 */
export function keepPrivate(dir: string, { folders = [], isNew = false }: Privacy = {}): void {
  if (process.geteuid === undefined) return;
  try {
    const stats = statSync(dir);
    if (!stats.isDirectory() || isInGroupDirectory(dir)) return;
    if (stats.uid !== process.geteuid() || hasOtherUses(dir, stats)) {
      for (const name of folders) keepPrivate(join(dir, name));
      return;
    }
    const closed = isSharedWithGroup(stats, isNew) ? OTHERS : GROUP | OTHERS;
    if ((stats.mode & closed) !== 0) chmodSync(dir, stats.mode & 0o7777 & ~closed);
  } catch {}
}

/** Creates a closed directory, with its parents. One that exists is left as it is. */
export function createPrivate(dir: string): void {
  const firstMade = mkdirSync(dir, { recursive: true });
  if (firstMade !== undefined) keepNewPrivate(dir, firstMade);
}

/** The parents that were made for it come first, or their group would seem to have been chosen. */
export function keepNewPrivate(dir: string, firstMade: string): void {
  const own = resolve(dir);
  if (own.length > resolve(firstMade).length) keepNewPrivate(dirname(own), firstMade);
  keepPrivate(own, { isNew: true });
}

/** Such as /tmp, the home directory, the working directory, and those above them. */
function hasOtherUses(dir: string, { mode }: Stats): boolean {
  if ((mode & STICKY) !== 0) return true;
  return contains(dir, () => process.cwd()) || contains(dir, homedir);
}

function contains(dir: string, find: () => string): boolean {
  try {
    return join(realpathSync(find()), sep).startsWith(join(realpathSync(dir), sep));
  } catch {
    // A container's user may have no home.
    return false;
  }
}

/**
 * Whether the parent admits a group and nobody else, so that the group is meant to read what is in
 * it. Under a setgid parent, the directory has that group and that bit itself.
 */
function isInGroupDirectory(dir: string): boolean {
  const parent = dirname(realpathSync(dir));
  const stats = statSync(parent);
  const isForGroup = (stats.mode & GROUP) !== 0 && (stats.mode & (SETGID | OTHERS)) === 0;
  return isForGroup && !hasOtherUses(parent, stats);
}

/** Whether somebody has chosen to let the group in. The umasks 002 and 022 let everybody in. */
function isSharedWithGroup({ gid, mode }: Stats, isNew: boolean): boolean {
  // Kubernetes sets this bit for `fsGroup`, and new directories inherit it.
  if ((mode & SETGID) !== 0) return true;
  if (isNew) return false;
  // On macOS a directory has the group of its parent without anybody's choice.
  const hasChosenGroup = process.platform === "linux" && gid !== process.getegid?.();
  return hasChosenGroup || (mode & OTHERS) === 0;
}
