/**
 * Opens a store's LevelDB so that nothing is lost unnoticed: it checks the files, records what is
 * damaged, and only then lets LevelDB rewrite them. It also loads the change log.
 */

import { rm } from "node:fs/promises";
import path from "node:path";
import type { IteratorOptions, Level } from "level";
import { loadLevel } from "../../common/disk/level/load-level.ts";
import type { LockedLevel } from "../../common/disk/level/locked-level.ts";
import { type DamagedLogs, discardTornBytes } from "../../common/disk/level/torn-logs.ts";
import { ChangeLog, emptyRecord } from "../replication/change-log.ts";
import { DamageRecord } from "./integrity/damage.ts";
import { type FileDamage, inspectFiles, mendFiles, UNCHECKED_FOLDER } from "./integrity/files.ts";
import {
  ALL_BOUNDS,
  BATCH_COUNT,
  type Bounds,
  countToRow,
  fromStored,
  knownName,
  LOG_BOUNDS,
  logName,
  rowToCount,
  seal,
  toStored,
  unseal,
  USER_BOUNDS,
  WITNESS_BOUNDS,
} from "./layout.ts";
import { UncheckedTables } from "./integrity/unchecked.ts";
import { isCounted, WrittenFile } from "./written.ts";

export const READ_ROWS = 1_000;
const READ_BYTES = 256 * 1024;
/** An iterator whose last rows were smaller than this is closed without a further read. */
const HELD_BYTES_MAX = 64 * 1024;
/** What the native copy of a row takes beside its name and value, roughly. */
const ROW_BYTES = 64;

/** In Node, `level` is `classic-level`, which has these methods too. */
export type Db = Level<string, Buffer> & {
  approximateSize?(start: string, end: string): Promise<number>;
  compactRange?(start: string, end: string): Promise<void>;
};
export type Snapshot = ReturnType<Db["snapshot"]>;
type Repairable = typeof Level & { repair(dir: string): Promise<void> };

export interface Opening {
  readonly level: LockedLevel<string, Buffer>;
  readonly logBytes: number;
  /** undefined: this is the first opening. Only that may create the store. */
  readonly before: Opened | undefined;
  readonly checksFiles: boolean;
  /** The tables beyond this are left to be checked later. */
  readonly eagerBytes: number;
  /** Rows that have failed their checksum since the last opening. */
  readonly rottenNames: readonly string[];
  /** Values that have disagreed with their witnesses. */
  readonly disputedNames: readonly string[];
}

export interface Opened {
  readonly log: ChangeLog;
  readonly damage: DamageRecord;
  readonly unchecked: UncheckedTables;
  batchCount: number;
}

interface CheckedFiles {
  readonly found?: FileDamage | undefined;
  readonly unchecked: UncheckedTables;
}

/** The database must be closed. */
export async function openChecked(opening: Opening): Promise<Opened> {
  const { before, level, logBytes, rottenNames } = opening;
  const { db, folder: dir } = level;
  const damage = before?.damage ?? (await DamageRecord.load(dir));
  const written = await WrittenFile.read(dir);
  const { found, unchecked, wasCut } = await openFiles(opening, damage, written);
  if (unchecked.isDone)
    await rm(path.join(dir, UNCHECKED_FOLDER), { recursive: true, force: true });
  const { serial } = damage;
  for (const name of rottenNames) await recordRotten(db, damage, name);
  // If the files show damage, they tell better whether the value or its witness is wrong.
  for (const gte of found === undefined ? opening.disputedNames : []) {
    damage.add("a value that is missing or out of date", [{ gte, lt: `${gte}\0` }]);
  }
  const writtenCount = written ?? 0;
  const storedCount = await db.get(BATCH_COUNT).then((row) => row && unseal(BATCH_COUNT, row));
  const isExplained = damage.isLogDamaged;
  const isShort = writtenCount > rowToCount(storedCount);
  // Other damage may have taken the count alone, but a cut has taken whole writes.
  if (isShort && (wasCut || !isExplained))
    damage.add("newest writes that are missing", [ALL_BOUNDS]);
  const loaded = isExplained ? undefined : await loadLog(db, damage, logBytes);
  const batchCount = Math.max(writtenCount, rowToCount(storedCount));
  if (damage.serial !== serial || damage.isLogDamaged) await damage.save();
  if (damage.isEmpty) await discardTornBytes(dir);
  if (loaded !== undefined && !damage.isLogDamaged)
    return { log: loaded, damage, unchecked, batchCount };
  const batch = db.batch();
  const put = (name: string, row: Buffer): void => void batch.put(name, seal(name, row));
  for (const name of isShort ? [] : (found?.laterNames ?? [])) {
    if (name >= USER_BOUNDS.gte) put(knownName(name), countToRow(serial));
  }
  put(BATCH_COUNT, countToRow(batchCount));
  // The new log skips a position, so every reader of the old one finds it truncated.
  let position = (before?.log.lastPosition ?? 0) + 2;
  await visitRows(db, LOG_BOUNDS, (name, stored) => {
    batch.del(name);
    if (unseal(name, stored) === undefined) damage.ignore(name, stored);
    else position = Math.max(position, (Number(name.slice(LOG_BOUNDS.gte.length)) || 0) + 2);
    return true;
  });
  put(logName(position), toStored(emptyRecord(position)));
  await batch.write({ sync: true });
  damage.onLogRestarted();
  await damage.save();
  const log = new ChangeLog({ maxBytes: logBytes });
  log.load(emptyRecord(position));
  return { log, damage, unchecked, batchCount };
}

export type Row = readonly [name: string, stored: Buffer];

export interface Rows {
  nextv(count: number): Promise<Row[]>;
  close(): Promise<void>;
}

/**
 * An iterator of `classic-level` keeps a native copy of its last rows until it is garbage
 * collected, even when closed. V8 does not count that memory, so a listing would pile up one copy
 * for each page. A read that finds nothing frees the copy.
 */
export function openRows(db: Db, options: Bounds & IteratorOptions<string, Buffer>): Rows {
  const iterator = db.iterator({ ...options, highWaterMarkBytes: READ_BYTES });
  let heldBytes = 0;
  return {
    async nextv(count) {
      const rows = await iterator.nextv(count);
      if (rows.length > 0) heldBytes = 0;
      for (const [name, stored] of rows) heldBytes += ROW_BYTES + name.length + stored.length;
      return rows;
    },
    async close() {
      try {
        if (heldBytes > HELD_BYTES_MAX) {
          iterator.seek(options.lt);
          await iterator.nextv(1);
        }
      } catch {
        // The caller has its rows, and an error of this read concerns none of them.
      }
      await iterator.close();
    },
  };
}

/** Visits stored rows in order, until `visit` returns false. */
export async function visitRows(
  db: Db,
  bounds: Bounds & { readonly reverse?: boolean; readonly snapshot?: Snapshot | undefined },
  visit: (name: string, stored: Buffer) => boolean,
): Promise<void> {
  const iterator = openRows(db, bounds);
  try {
    // The steps grow, so that a short scan does not pay for a long one.
    for (let count = 16; ; count = Math.min(4 * count, READ_ROWS)) {
      const rows = await iterator.nextv(count);
      if (rows.length === 0 || !rows.every(([name, stored]) => visit(name, stored))) return;
    }
  } finally {
    await iterator.close();
  }
}

async function openFiles(
  opening: Opening,
  damage: DamageRecord,
  written: number | undefined,
): Promise<CheckedFiles & { readonly wasCut: boolean }> {
  const { before, checksFiles, level } = opening;
  let checked: CheckedFiles = { unchecked: before?.unchecked ?? new UncheckedTables(level.folder) };
  const check = async (damagedLogs: DamagedLogs): Promise<void> => {
    if (!checksFiles && damagedLogs.size === 0) return;
    checked = await checkFiles(opening, damagedLogs);
    const { found } = checked;
    if (found === undefined) return;
    damage.add(found.what, found.lost);
    await damage.save();
    await mendFiles(level.folder, found);
    if (found.needsManifest) await ((await loadLevel()) as Repairable).repair(level.folder);
  };
  const mayCreate = before === undefined;
  const opened = await level.open({
    mayCreate,
    check,
    isSynced: (write) => isCounted(write, written),
  });
  return { ...checked, ...opened };
}

async function checkFiles(
  { eagerBytes, level }: Opening,
  logs: DamagedLogs,
): Promise<CheckedFiles> {
  const dir = level.folder;
  const { damage, deferred } = await inspectFiles(dir, eagerBytes, logs);
  const none = new UncheckedTables(dir);
  if (damage === undefined && deferred.length === 0) return { unchecked: none };
  // The files of a store that another process has open look damaged, and must not be touched.
  await level.checkUnused();
  const kept = damage
    ? undefined
    : await UncheckedTables.keep(dir, deferred).catch(() => undefined);
  if (kept !== undefined) return { unchecked: kept };
  return { found: (await inspectFiles(dir, Infinity, logs)).damage, unchecked: none };
}

/** The row's name may be what is rotten, so everything between its sound neighbours is lost. */
async function recordRotten(db: Db, damage: DamageRecord, rotten: string): Promise<void> {
  const neighbour = async (bounds: Bounds, reverse: boolean): Promise<string | undefined> => {
    let found: string | undefined;
    await visitRows(db, { ...bounds, reverse }, (name, stored) => {
      if (name < WITNESS_BOUNDS.gte && unseal(name, stored) === undefined)
        damage.ignore(name, stored);
      else if (name !== rotten) found = name;
      return found === undefined;
    });
    return found;
  };
  const previous = await neighbour({ ...ALL_BOUNDS, lt: rotten }, true);
  const lt = (await neighbour({ ...ALL_BOUNDS, gte: rotten }, false)) ?? ALL_BOUNDS.lt;
  const gte = previous === undefined ? ALL_BOUNDS.gte : `${previous}\0`;
  damage.add("a row with a wrong checksum", [{ gte, lt }]);
}

async function loadLog(db: Db, damage: DamageRecord, maxBytes: number): Promise<ChangeLog> {
  const log = new ChangeLog({ maxBytes });
  await visitRows(db, LOG_BOUNDS, (name, stored) => {
    const row = unseal(name, stored);
    if (row === undefined) {
      if (!damage.isIgnored(name, stored)) damage.add("a rotten record of its log", [LOG_BOUNDS]);
    } else if (log.lastPosition > 0 && name !== logName(log.lastPosition + 1)) {
      // The batches that had the missing records may have had any key.
      damage.add(`a gap in its log after position ${log.lastPosition}`, [ALL_BOUNDS]);
    } else log.load(fromStored(row));
    return !damage.isLogDamaged;
  });
  return log;
}
