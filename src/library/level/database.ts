/**
 * A LevelDB with its change log, and their recovery from a failed write. LevelDB would append later
 * writes behind a torn record and lose them there, so after a failure nothing is written until the
 * database has been reopened. The failed batch is then either complete or absent.
 *
 * Every row that is read here has been checked. Damage also leads to a reopening, which records it.
 */

import { readdir, stat, statfs } from "node:fs/promises";
import path from "node:path";
import { hasCode } from "../../common/disk/errors.ts";
import { freeBytesIn, freeBytesOf } from "../../common/disk/free-space.ts";
import { loadLevel } from "../../common/disk/level/load-level.ts";
import { LockedLevel } from "../../common/disk/level/locked-level.ts";
import { toError } from "../request/errors.ts";
import { Rejection } from "../request/context.ts";
import { defined } from "../../common/base/assert.ts";
import type { ChangeLog, LogEdit } from "../replication/change-log.ts";
import type { DamageRecord } from "./integrity/damage.ts";
import {
  BATCH_COUNT,
  type Bounds,
  checksumIn,
  countToRow,
  isUserName,
  knownName,
  logName,
  rowToCount,
  seal,
  toStored,
  unseal,
  witnessName,
} from "./layout.ts";
import { type Db, openChecked, type Opened, type Snapshot, visitRows } from "./opening.ts";
import { scrubRegularly } from "./integrity/scrubber.ts";
import type { UncheckedTables } from "./integrity/unchecked.ts";
import { isWitnessed, visitPairs } from "./integrity/witnesses.ts";
import { WrittenFile } from "./written.ts";
import { WriteBuffer } from "./write-buffer.ts";
import { keepPrivate } from "../../common/disk/private-directory.ts";

const REOPEN_INTERVAL_MS = 250;
const SPARE_BYTES = 1024 * 1024;
const WRITE_BUFFER_BYTES = 16 * 1024 * 1024;
const READ_TRIES = 3;
/** Checking so much takes about half a second. */
const EAGER_BYTES = 128 * 1024 * 1024;

/** Stored values by name. undefined deletes. */
export type Rows = Map<string, Buffer | undefined>;

/** What a read has found by name. An error stands for a row that is lost. */
export type ReadRows = ReadonlyMap<string, Buffer | undefined | Error>;

class RottenRow extends Error {}

export class Database {
  /** Rises when the database is about to be opened again, which ends its snapshots. */
  openCount = 0;
  readonly #dir: string;
  readonly #logBytes: number;
  readonly #level: LockedLevel<string, Buffer>;
  readonly #db: Db;
  readonly #closing = new AbortController();
  #opened: Opened | undefined;
  #written: WrittenFile | undefined;
  #checksFiles = true;
  readonly #rottenNames = new Set<string>();
  readonly #disputedNames = new Set<string>();
  readonly #buffer: WriteBuffer;
  #writing: { readonly rows: Rows; readonly done: Promise<void> } | undefined;
  #failure: Rejection | undefined;
  #reopening: Promise<void> | undefined;
  #reopenAtMs = 0;
  #isReadable = false;

  private constructor(level: LockedLevel<string, Buffer>, logBytes: number) {
    this.#dir = level.folder;
    this.#logBytes = logBytes;
    this.#buffer = new WriteBuffer(level.folder, WRITE_BUFFER_BYTES);
    this.#level = level;
    this.#db = level.db;
  }

  static async open(
    dir: string,
    logBytes: number,
    eagerBytes: number = EAGER_BYTES,
  ): Promise<Database> {
    const options = { valueEncoding: "buffer", writeBufferSize: WRITE_BUFFER_BYTES };
    // This failure has a remedy of its own, which is not about the directory.
    await loadLevel();
    let database: Database | undefined;
    try {
      database = new Database(await LockedLevel.lock(path.resolve(dir), options), logBytes);
      keepPrivate(dir);
      await database.#start(eagerBytes);
      return database;
    } catch (cause) {
      await database?.close();
      const remedy = "give it a writable directory that no other store has open";
      throw new Error(`cannot open the store in ${dir}: ${reasonOf(cause)}; ${remedy}`, { cause });
    }
  }

  /** Has only durable writes, and every write that a read has returned. */
  get log(): ChangeLog {
    return this.#state.log;
  }

  get damage(): DamageRecord {
    return this.#state.damage;
  }

  /** Rejects if the row is lost. */
  async get(name: string): Promise<Buffer | undefined> {
    const stored = (await this.getMany([name])).get(name);
    if (stored instanceof Error) throw stored;
    // LevelDB shows a batch a moment before we hear that it is written and can log it.
    if (this.#writing?.rows.has(name) === true) await this.#writing.done;
    return stored;
  }

  /** Unlike `get`, this can see a batch that is not in the log yet. */
  async getMany(names: string[], snapshot?: Snapshot): Promise<ReadRows> {
    const { unchecked } = this.#state;
    for (const name of unchecked.isDone ? [] : names) {
      await checkTables(unchecked, { gte: name, lt: `${name}\0` });
    }
    return this.read(async (db) => {
      // This comes first, because a write after the read must not vouch for what was read.
      const lost = new Set<string>();
      for (const name of this.damage.isEmpty ? [] : names) {
        if (await this.#isLost(db, name, snapshot)) lost.add(name);
      }
      const witnessed = names.filter((gte) => this.#hasWitnesses({ gte, lt: `${gte}\0` }));
      const values = await db.getMany([...names, ...witnessed.map(witnessName)], { snapshot });
      const witnesses = new Map(witnessed.map((name, at) => [name, values[names.length + at]]));
      const rows = new Map<string, Buffer | undefined | Error>();
      for (const [at, name] of names.entries()) {
        rows.set(name, lost.has(name) ? this.#lostError() : this.#checked(name, values[at]));
        if (witnesses.has(name))
          this.#checkWitness(name, rows.get(name) && values[at], witnesses.get(name));
      }
      return rows;
    });
  }

  /** Visits rows in order, until `visit` returns false. Rejects if it comes to lost ones. */
  async each(
    bounds: Bounds,
    visit: (name: string, stored: Buffer) => boolean,
    snapshot?: Snapshot,
  ): Promise<void> {
    const { unchecked } = this.#state;
    let last: string | undefined;
    let wantsMore = true;
    await this.read(async (db) => {
      const rest = { ...bounds, gte: last === undefined ? bounds.gte : `${last}\0`, snapshot };
      const lostFrom = this.damage.firstLost(rest);
      const hasWitnesses = this.#hasWitnesses(rest);
      const onRow = (name: string, stored: Buffer | undefined, witness?: Buffer): boolean => {
        const row = this.#checked(name, stored);
        if (hasWitnesses) this.#checkWitness(name, row && stored, witness);
        last = name;
        return row === undefined || (wantsMore = visit(name, row));
      };
      if (hasWitnesses) await visitPairs(db, rest, onRow);
      else await visitRows(db, { ...rest, lt: lostFrom ?? rest.lt }, onRow);
      if (wantsMore && lostFrom !== undefined) throw this.#lostError();
    });
    const lt = wantsMore ? bounds.lt : `${last}\0`;
    if (!unchecked.isDone) await checkTables(unchecked, { gte: bounds.gte, lt });
    await this.whenLogged(bounds);
  }

  /** Set while a batch with rows within the bounds can be read, and is not in the log yet. */
  whenLogged({ gte, lt }: Bounds): Promise<void> | undefined {
    for (const name of this.#writing?.rows.keys() ?? []) {
      if (name >= gte && name < lt) return this.#writing?.done;
    }
    return undefined;
  }

  async sizeBytes({ gte, lt }: Bounds): Promise<number> {
    const flushed = await this.read(async (db) => (await db.approximateSize?.(gte, lt)) ?? 0);
    return flushed + (await this.#buffer.sizeBytes({ gte, lt }));
  }

  freeBytes(): Promise<number> {
    return freeBytesIn(this.#dir);
  }

  /** Unlike `get` and `each`, this can see a batch that is not in the log yet. */
  async read<T>(work: (db: Db) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      if (!this.#isReadable) await this.recover();
      try {
        return await work(this.#db);
      } catch (error) {
        if (isDamage(error)) this.#fail(error);
        // Reopening interrupts reads, and their clients should try again.
        if (!isDamage(error) || tries === READ_TRIES) throw this.#failure ?? error;
      }
    }
  }

  /** One synced batch. Call `recover` before preparing it, and write one batch at a time. */
  async write(rows: Rows, edit: LogEdit): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    const [batch, state] = [this.#db.batch(), this.#state];
    const put = (name: string, row: Buffer | undefined): void => {
      const stored = row && seal(name, row);
      if (stored === undefined) batch.del(name);
      else batch.put(name, stored);
      this.#buffer.add(name, stored);
      if (!isUserName(name)) return;
      const [witness, checksum] = [witnessName(name), stored && checksumIn(stored)];
      if (checksum === undefined) batch.del(witness);
      else batch.put(witness, checksum);
      this.#buffer.add(witness, checksum);
    };
    for (const [name, stored] of rows) {
      put(name, stored);
      if (state.damage.lostAt(name) > 0) put(knownName(name), countToRow(state.damage.serial));
    }
    for (const [position, record] of edit.put) put(logName(position), toStored(record));
    for (const position of edit.remove) put(logName(position), undefined);
    if (batch.length > 0) put(BATCH_COUNT, countToRow(++state.batchCount));
    const done = batch.write({ sync: true }).then(
      () => {
        edit.commit();
        this.#written?.note(state.batchCount);
      },
      (error: unknown) => this.#fail(error),
    );
    this.#writing = { rows, done };
    await done;
    this.#writing = undefined;
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Reopens the database if a write has failed. Rejects if it still cannot be written. */
  async recover(): Promise<void> {
    if (this.#closing.signal.aborted) throw closedError();
    if (this.#failure === undefined) return;
    if (performance.now() >= this.#reopenAtMs) {
      this.#reopening ??= this.#reopen()
        .catch((error: unknown) => this.#fail(error))
        .finally(() => (this.#reopening = undefined));
      await this.#reopening;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#reopening;
    this.#isReadable = false;
    await this.#db.close();
    await this.#written?.close();
    await this.#level.close();
  }

  async #start(eagerBytes: number): Promise<void> {
    await this.#load(eagerBytes);
    this.#written = await WrittenFile.open(this.#dir, this.#state.batchCount);
    const onDamage = (what: string): void => {
      this.#fail(new RottenRow(what));
      this.recover().catch(() => {});
    };
    const [{ unchecked }, { signal }] = [this.#state, this.#closing];
    unchecked.onDamage = (what) => {
      if (this.#state.unchecked === unchecked) onDamage(what);
    };
    void unchecked.checkAll(signal).then(() => scrubRegularly(this.#dir, onDamage, signal));
  }

  get #state(): Opened {
    return defined(this.#opened, "the database has been opened");
  }

  /** undefined: there is no row, or only a rotten one that is accounted for. */
  #checked(name: string, stored: Buffer | undefined): Buffer | undefined {
    const row = stored && unseal(name, stored);
    if (stored === undefined || row !== undefined || this.damage.isIgnored(name, stored))
      return row;
    this.#rottenNames.add(name);
    throw new RottenRow("a row has a wrong checksum");
  }

  /** Ask before the read. Where there is damage, they are set right before it is forgotten. */
  #hasWitnesses(bounds: Bounds): boolean {
    const { damage } = this;
    return isUserName(bounds.gte) && (damage.isEmpty || damage.levelOf(bounds) === undefined);
  }

  #checkWitness(name: string, stored: Buffer | undefined, witness: Buffer | undefined): void {
    if (isWitnessed(stored, witness)) return;
    this.#disputedNames.add(name);
    throw new RottenRow("a value is missing or out of date");
  }

  async #isLost(db: Db, name: string, snapshot: Snapshot | undefined): Promise<boolean> {
    const [serial, known] = [this.damage.lostAt(name), knownName(name)];
    return (
      serial > 0 && rowToCount(this.#checked(known, await db.get(known, { snapshot }))) < serial
    );
  }

  #lostError(): Rejection {
    const remedy = "an in-sync copy takes over if there is one; otherwise see `cadastre status`";
    return new Rejection("UNCERTAIN", `the owner's store has lost this data to damage; ${remedy}`);
  }

  #fail(cause: unknown): void {
    const message = `the store cannot write: ${reasonOf(cause)}; free or replace the node's disk`;
    this.#failure = Object.assign(new Rejection("UNCERTAIN", message), { cause });
    this.#reopenAtMs = performance.now() + (isDamage(cause) ? 0 : REOPEN_INTERVAL_MS);
    if (isDamage(cause)) [this.#checksFiles, this.#isReadable] = [true, false];
  }

  async #reopen(): Promise<void> {
    // Until there is room to open it again, the open database can at least serve reads.
    await checkRoom(this.#dir);
    this.#isReadable = false;
    await this.#load();
    this.#failure = undefined;
  }

  async #load(eagerBytes = Infinity): Promise<void> {
    this.openCount++;
    await this.#db.close();
    this.#opened = await openChecked({
      level: this.#level,
      logBytes: this.#logBytes,
      eagerBytes,
      before: this.#opened,
      checksFiles: this.#checksFiles,
      rottenNames: [...this.#rottenNames],
      disputedNames: [...this.#disputedNames],
    });
    this.#rottenNames.clear();
    this.#disputedNames.clear();
    this.#buffer.clear();
    [this.#checksFiles, this.#isReadable] = [false, true];
  }
}

async function checkTables(unchecked: UncheckedTables, bounds: Bounds): Promise<void> {
  if (await unchecked.areSound(bounds)) return;
  throw new Rejection("UNCERTAIN", "the owner's store has found damage; repeat the operation");
}

function isDamage(error: unknown): boolean {
  return error instanceof RottenRow || hasCode(error, "LEVEL_CORRUPTION");
}

export function closedError(): Error {
  return new Error("the store is closed; close it only after the node has left");
}

/** When LevelDB opens, it rewrites its write-ahead logs as tables. */
async function checkRoom(dir: string): Promise<void> {
  let needed = SPARE_BYTES;
  for (const file of await readdir(dir)) {
    if (file.endsWith(".log")) needed += (await stat(path.join(dir, file))).size;
  }
  if ((freeBytesOf(await statfs(dir)) ?? Infinity) >= needed) return;
  throw new Error(`no space left on device (${Math.ceil(needed / 2 ** 20)} MiB must be free)`);
}

function reasonOf(thrown: unknown): string {
  const error = toError(thrown);
  return toError(error.cause ?? error).message;
}
