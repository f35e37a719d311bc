/**
 * Checks of LevelDB's own files around an open. LevelDB opens a store from which it dropped data;
 * these checks make that an error, and one that stays.
 *
 * Its text files LOG and LOG.old are both read, before and after the open: every open moves LOG to
 * LOG.old, so the note of a drop would be gone two starts later. As the check before the open
 * refuses to open, a note once written is never moved away by us; LOG.old covers one open by
 * another tool.
 */

import { access, constants, readdir } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { codeOf, damaged, fromLevelError } from "../errors.ts";
import { type LiveFiles, liveFilesOf } from "./manifest.ts";
import { readBytesIfPresent, readIfPresent, syncPath } from "../paths.ts";
import { findTableDamage } from "./table-check.ts";

const TEXT_LOGS = ["LOG", "LOG.old"];
/** What db_impl.cc notes: "(ignoring error) F: dropping N bytes; ..." and "Ignoring error ...". */
const DROP_NOTE = /: dropping \d+ bytes; |Ignoring error /;
export const WAL_NAME: RegExp = /^\d+\.log$/;
export const TABLE_NAME: RegExp = /^\d+\.ldb$/;

/**
 * Checks a closed log store's files, apart from its logs' records. Throws StorageError. LOCK is
 * asked about and never opened: closing it would drop a lock that this process holds (law 13).
 */
export async function checkFilesBeforeOpen(raftDir: string): Promise<void> {
  const named = await findManifestDamage(raftDir);
  if (named !== undefined) throw damaged(raftDir, named);
  await checkTextLogs(raftDir);
  for (const name of await readdir(raftDir)) {
    await assertUsable(join(raftDir, name), constants.R_OK | constants.W_OK);
  }
}

/** What is wrong with a store's manifest, or with the files that it names; undefined: nothing. */
export async function findManifestDamage(folder: string): Promise<string | undefined> {
  const before = await readManifest(folder);
  if (before.name === undefined) return "no file CURRENT";
  const { bytes } = before;
  const found = bytes
    ? await findLiveDamage(folder, bytes)
    : "a file CURRENT that names no manifest";
  // A manifest that changed meanwhile belongs to a store in use, as its lock is going to say.
  return found !== undefined && isDeepStrictEqual(before, await readManifest(folder))
    ? found
    : undefined;
}

/** Throws when LevelDB noted that it dropped something. */
export async function checkTextLogs(raftDir: string): Promise<void> {
  for (const name of TEXT_LOGS) {
    const path = join(raftDir, name);
    const text = await readIfPresent(path);
    const note = text?.split("\n").find((line) => DROP_NOTE.test(line));
    if (note === undefined) continue;
    // The next start relies on this note, so it must not be lost in a power failure.
    await syncPath(path);
    throw damaged(raftDir, `LevelDB dropped data, says ${name}: ${note}`);
  }
}

/** The one that CURRENT names, which is there in every store that was ever opened. */
export async function readManifest(
  folder: string,
): Promise<{ readonly name: string | undefined; readonly bytes: Buffer | undefined }> {
  const name = (await readIfPresent(join(folder, "CURRENT")))?.trim();
  const isNamed = name !== undefined && /^MANIFEST-\d+$/.test(name);
  return { name, bytes: isNamed ? await readBytesIfPresent(join(folder, name)) : undefined };
}

export function tableName(number: number): string {
  return `${String(number).padStart(6, "0")}.ldb`;
}

/** The write-ahead files from a number on, oldest first. */
export function walsAmong(names: readonly string[], firstWal = 0): string[] {
  const wals = names.filter((name) => WAL_NAME.test(name) && numberOf(name) >= firstWal);
  return wals.toSorted((a, b) => numberOf(a) - numberOf(b));
}

export function numberOf(name: string): number {
  return Number.parseInt(name, 10);
}

/** Names a file that the manifest needs and the folder lacks; undefined: there is none. */
export function findMissingFile(live: LiveFiles, names: readonly string[]): string | undefined {
  // Until the one before it is deleted, a crash may take the name of a new and empty one.
  const hasWal = walsAmong(names).some((name) => numberOf(name) <= live.firstWal);
  if (!hasWal) return `no write-ahead file number ${live.firstWal}`;
  const present = new Set(names);
  const table = [...live.tables.keys()].map(tableName).find((name) => !present.has(name));
  return table && `no table ${table}`;
}

/** What is wrong with the files that a manifest names; undefined when nothing is. */
async function findLiveDamage(raftDir: string, manifest: Buffer): Promise<string | undefined> {
  const live = liveFilesOf(manifest);
  if (live === undefined) return "a manifest that cannot be read";
  const missing = findMissingFile(live, await readdir(raftDir));
  if (missing !== undefined) return missing;
  for (const number of live.tables.keys()) {
    const name = tableName(number);
    const table = await readBytesIfPresent(join(raftDir, name));
    if (table === undefined) return `no table ${name}`;
    const found = findTableDamage(table);
    if (found !== undefined) return `${found} of ${name}`;
  }
  return undefined;
}

/** A process that uses the store may delete a file between its listing and this. */
async function assertUsable(path: string, mode: number): Promise<void> {
  try {
    await access(path, mode);
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw fromLevelError(error, path);
  }
}
