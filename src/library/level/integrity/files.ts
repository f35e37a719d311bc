/**
 * The check of a closed store's files, and what makes damaged ones safe to open. LevelDB verifies
 * no checksum of its tables, and drops the writes that it cannot read without an error.
 */

import { mkdir, readdir, rename } from "node:fs/promises";
import path from "node:path";
import type { Bytes } from "../../../common/base/bytes.ts";
import {
  numberOf,
  readManifest,
  TABLE_NAME,
  tableName,
  walsAmong,
} from "../../../common/disk/level/level-files.ts";
import {
  type LiveFiles,
  type LiveTable,
  liveFilesOf,
} from "../../../common/disk/level/manifest.ts";
import {
  findTableDamage,
  type KeyStretch,
  mendTable,
} from "../../../common/disk/level/table-check.ts";
import type { DamagedLogs } from "../../../common/disk/level/torn-logs.ts";
import { entriesOf, writesOf } from "../../../common/disk/level/wal-check.ts";
import { openFile } from "../../../common/disk/open-file.ts";
import { readBytesIfPresent, syncPath } from "../../../common/disk/paths.ts";
import { ALL_BOUNDS, type Bounds, USER_BOUNDS } from "../layout.ts";

/** The originals of damaged files stay here until a person deletes them. */
const KEPT_FOLDER = "damaged";
export const UNCHECKED_FOLDER = "unchecked";
/** Less than any table that LevelDB writes, and enough for an empty one. */
const TABLE_BYTES_MIN = 64;

export interface FileDamage {
  readonly what: string;
  /** Rows within these bounds may be missing, or older than the last write. */
  readonly lost: readonly Bounds[];
  /** These were written after everything that is lost. */
  readonly laterNames: readonly string[];
  /** The damaged files, with the size that each table should have. */
  readonly files: ReadonlyMap<string, number | undefined>;
  /** The manifest does not tell which files count, so LevelDB has to rebuild it from all. */
  readonly needsManifest: boolean;
}

/** A table that is left to be checked later, with the bounds of its rows. */
export interface DeferredTable extends Bounds {
  readonly name: string;
  readonly sizeBytes: number;
}

export interface Inspection {
  /** undefined: nothing is wrong, or there is no store yet. */
  readonly damage: FileDamage | undefined;
  readonly deferred: readonly DeferredTable[];
}

/** Reads the files. Beyond `eagerBytes` of tables, it defers those that have only users' values. */
export async function inspectFiles(
  dir: string,
  eagerBytes: number,
  damagedLogs: DamagedLogs,
): Promise<Inspection> {
  const [names, left] = await Promise.all([namesIn(dir), namesIn(dir, UNCHECKED_FOLDER)]);
  const wals = walsAmong(names);
  const present = names.filter((name) => TABLE_NAME.test(name));
  const deferred: DeferredTable[] = [];
  if (wals.length + present.length === 0) return { damage: undefined, deferred };
  const live = await readLiveFiles(dir);
  const damagedWals = walsAmong([...damagedLogs.keys()]);
  const isManifestDamaged = damagedLogs.size > damagedWals.length;
  const needsManifest = live === undefined || isManifestDamaged || !fitsFiles(live, wals, present);
  const whats = needsManifest ? ["a manifest that is damaged or does not match the files"] : [];
  const lost = needsManifest ? [ALL_BOUNDS] : [];
  const files = new Map<string, number | undefined>();
  const tables = new Map<string, LiveTable | undefined>(
    needsManifest
      ? present.map((name) => [name, undefined])
      : [...live.tables].map(([number, table]) => [tableName(number), table]),
  );
  let roomBytes = left.length > 0 ? Infinity : eagerBytes;
  for (const [name, table] of tables) {
    const bounds = table ? boundsOf(table, { first: undefined, last: undefined }) : ALL_BOUNDS;
    if (table !== undefined && roomBytes <= 0 && bounds.gte >= USER_BOUNDS.gte) {
      deferred.push({ ...bounds, name, sizeBytes: table.sizeBytes });
      continue;
    }
    const file = await bytesOf(dir, name);
    roomBytes -= file.length;
    const sizeBytes = table?.sizeBytes ?? Math.max(file.length, TABLE_BYTES_MIN);
    const found = mendTable(file.subarray(0, sizeBytes), sizeBytes);
    if (found === undefined) continue;
    whats.push(`${found.what} of ${name}`);
    files.set(name, sizeBytes);
    if (table !== undefined) lost.push(...found.lost.map((keys) => boundsOf(table, keys)));
  }
  // These have been compacted unchecked, and no manifest tells their keys any more.
  for (const name of left.filter((one) => !tables.has(one))) {
    const found = findTableDamage(await bytesOf(dir, path.join(UNCHECKED_FOLDER, name)));
    if (found === undefined) continue;
    whats.push(`${found} of ${name}`);
    lost.push(USER_BOUNDS);
  }
  const mayVouch = lost.length === 0 && damagedWals.length > 0;
  const laterNames = mayVouch ? await namesAfterDamage(dir, walsAmong(names, live?.firstWal)) : [];
  for (const name of damagedWals) files.set(name, undefined);
  if (damagedWals.length > 0) lost.push(ALL_BOUNDS);
  const [what] = [...whats, ...damagedLogs.values()];
  const rest = { lost, laterNames, files, needsManifest };
  return { damage: what === undefined ? undefined : { what, ...rest }, deferred };
}

/** Keeps the damaged files, and empties their rotten blocks. Record the damage first. */
export async function mendFiles(dir: string, { files }: FileDamage): Promise<void> {
  await mkdir(path.join(dir, KEPT_FOLDER), { recursive: true });
  for (const [name, sizeBytes] of files) {
    const file = await bytesOf(dir, name);
    if (file.length > 0) await replaceFile(path.join(dir, KEPT_FOLDER), name, file);
    const table = sizeBytes ? mendTable(file.subarray(0, sizeBytes), sizeBytes) : undefined;
    if (table !== undefined) await replaceFile(dir, name, table.mended);
  }
}

/** undefined: the manifest is missing, or cannot be read. */
export async function readLiveFiles(dir: string): Promise<LiveFiles | undefined> {
  const { bytes, name } = await readManifest(dir);
  // LevelDB insists on the exact line.
  if (bytes === undefined || String(await bytesOf(dir, "CURRENT")) !== `${name}\n`)
    return undefined;
  return liveFilesOf(bytes);
}

/** Durably, and all or nothing. */
export async function replaceFile(dir: string, name: string, bytes: Bytes): Promise<void> {
  const draft = path.join(dir, `${name}.new`);
  const file = await openFile(draft, "w");
  try {
    await file.writeFile(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(draft, path.join(dir, name));
  await syncPath(dir);
}

/** The rows that were written after the last broken write, unless that is only a torn end. */
async function namesAfterDamage(dir: string, wals: readonly string[]): Promise<string[]> {
  let [names, isAfterTear]: [string[], boolean] = [[], false];
  for (const wal of wals) {
    for (const write of writesOf(await bytesOf(dir, wal))) {
      if (write.kind === "damage" || (write.kind === "write" && isAfterTear)) names = [];
      isAfterTear = write.kind === "tear";
      if (write.kind === "write")
        for (const [key] of entriesOf(write.bytes)) names.push(toName(key));
    }
  }
  return names;
}

/** A manifest that has lost its end names files that are gone, and not those that replaced them. */
function fitsFiles(
  { firstWal, tables }: LiveFiles,
  wals: readonly string[],
  present: readonly string[],
): boolean {
  // Until the one before it is deleted, a crash may take the name of a new and empty one.
  if (!wals.some((name) => numberOf(name) <= firstWal)) return firstWal === 0;
  const listed = present.filter((name) => tables.has(numberOf(name))).length;
  return listed === tables.size || listed === present.length;
}

function boundsOf({ firstKey, lastKey }: LiveTable, { first, last }: KeyStretch): Bounds {
  const [ofBlock, ofTable] = [toName(last ?? lastKey), toName(lastKey)];
  return { gte: toName(first ?? firstKey), lt: `${ofBlock < ofTable ? ofBlock : ofTable}\0` };
}

function namesIn(...parts: string[]): Promise<string[]> {
  return readdir(path.join(...parts)).catch(() => []);
}

async function bytesOf(dir: string, name: string): Promise<Buffer> {
  return (await readBytesIfPresent(path.join(dir, name))) ?? Buffer.alloc(0);
}

function toName(key: Bytes): string {
  return Buffer.from(key).toString();
}
