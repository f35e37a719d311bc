/**
 * What a power cut leaves in a LevelDB's log files, and its removal (law 46, decision 0094). A log
 * is cut before LevelDB opens it, because LevelDB would skip the torn write and apply later ones.
 * The caller then compares the opened store with its second record of what was synced.
 */

import { readdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Bytes } from "../../base/bytes.ts";
import { readBytesIfPresent, syncPath } from "../paths.ts";
import { findMissingFile, readManifest, TABLE_NAME, walsAmong } from "./level-files.ts";
import { liveFilesOf } from "./manifest.ts";
import { firstBrokenWrite, writesOf } from "./wal-check.ts";

/** Holds the bytes that were last cut off, in case the second record shows that they mattered. */
const TORN_FILE = "TORN";
/** LevelDB does not sync this manifest, and replaces it before the first write. */
const FIRST_MANIFEST = "MANIFEST-000001";

export interface SyncRules {
  /** Whether the second record shows that this write was synced, and so all before it. */
  readonly isSynced?: (write: Bytes) => boolean;
  /** LevelDB does not sync a log that it leaves, so such writes can be torn in an older log too. */
  readonly hasUnsyncedWrites?: boolean;
}

export interface TornLog {
  readonly name: string;
  readonly soundBytes: number;
  readonly tail: Bytes;
}

/** What is wrong with each damaged log file, by its name. */
export type DamagedLogs = ReadonlyMap<string, string>;

/** Changes nothing. */
export async function inspectLogs(
  folder: string,
  { hasUnsyncedWrites = false, isSynced }: SyncRules = {},
): Promise<{ readonly torn: readonly TornLog[]; readonly damaged: DamagedLogs }> {
  const [torn, damaged] = [[] as TornLog[], new Map<string, string>()];
  const judge = (name: string, file: Bytes, wasSynced: () => boolean): void => {
    const broken = firstBrokenWrite(file);
    if (broken === undefined) return;
    const { kind, soundBytes, what } = broken;
    if (kind === "damage" || wasSynced()) damaged.set(name, `${what} of ${name}`);
    else torn.push({ name, soundBytes, tail: file.subarray(soundBytes) });
  };
  const [names, manifest] = await Promise.all([readdir(folder), readManifest(folder)]);
  const live = manifest.bytes && liveFilesOf(manifest.bytes);
  if (manifest.name !== undefined && manifest.bytes !== undefined) {
    // LevelDB deletes files only after it has synced the write that makes them obsolete.
    judge(manifest.name, manifest.bytes, () => !live || findMissingFile(live, names) !== undefined);
  }
  let isFollowed = false;
  for (const name of walsAmong(names, live?.firstWal).toReversed()) {
    const file = (await readBytesIfPresent(join(folder, name))) ?? Buffer.alloc(0);
    judge(name, file, () => isFollowed || hasSyncedWriteAfterBreak(file, isSynced));
    isFollowed ||= file.length > 0 && !hasUnsyncedWrites;
  }
  // Beside damage, the write-ahead files keep every write that LevelDB can still read.
  return { torn: torn.filter(({ name }) => damaged.size === 0 || name === manifest.name), damaged };
}

/** Cuts the logs durably, and returns a warning for each. */
export async function cutLogs(folder: string, torn: readonly TornLog[]): Promise<string[]> {
  const warnings: string[] = [];
  await writeFile(join(folder, TORN_FILE), Buffer.concat(torn.map(({ tail }) => tail)));
  await syncPath(join(folder, TORN_FILE));
  for (const { name, soundBytes, tail } of torn) {
    const path = join(folder, name);
    // The repair of a damaged store may have replaced the file since it was read.
    if ((await readBytesIfPresent(path))?.length !== soundBytes + tail.length) continue;
    await truncate(path, soundBytes);
    await syncPath(path);
    warnings.push(
      `${path} ended in an unfinished write, as after a power cut, a crash or a full disk; ` +
        `its last ${tail.length} bytes were cut off`,
    );
  }
  return warnings;
}

/** The files of a creation that was interrupted before the first write, in the order of removal. */
export async function unfinishedCreation(folder: string): Promise<string[]> {
  if ((await readManifest(folder)).name !== FIRST_MANIFEST) return [];
  const names = await readdir(folder);
  if (names.some((name) => TABLE_NAME.test(name))) return [];
  const wals = walsAmong(names);
  for (const name of wals) if ((await stat(join(folder, name))).size > 0) return [];
  return [...wals, "CURRENT"];
}

/** Deletes the bytes that were cut off, once the store is known to be whole without them. */
export function discardTornBytes(folder: string): Promise<void> {
  return rm(join(folder, TORN_FILE), { force: true });
}

function hasSyncedWriteAfterBreak(file: Bytes, isSynced: SyncRules["isSynced"]): boolean {
  let isBroken = false;
  for (const write of writesOf(file)) {
    if (write.kind !== "write") isBroken = true;
    else if (isBroken) return isSynced?.(write.bytes) === true;
  }
  return false;
}
