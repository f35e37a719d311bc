/**
 * A LevelDB with its change log, and their recovery from a failed write. LevelDB would append later
 * writes behind a torn record and lose them there, so after a failure nothing is written until the
 * database has been reopened. The failed batch is then either complete or absent.
 */

import { readdir, stat, statfs } from "node:fs/promises";
import path from "node:path";
import { Level } from "level";
import { toError } from "../api/errors.ts";
import { Rejection } from "../api/node/request.ts";
import { ChangeLog, type LogEdit } from "../mover/change-log.ts";
import { type Bounds, fromStored, LOG_BOUNDS, logName, toStored } from "./layout.ts";
import { WriteBuffer } from "./write-buffer.ts";

const REOPEN_INTERVAL_MS = 250;
const SPARE_BYTES = 1024 * 1024;
const WRITE_BUFFER_BYTES = 16 * 1024 * 1024;
const READ_ROWS = 1_000;
const READ_BYTES = 256 * 1024;

/** In Node, `level` is `classic-level`, which has these methods too. */
type Db = Level<string, Buffer> & {
  approximateSize?(start: string, end: string): Promise<number>;
  compactRange?(start: string, end: string): Promise<void>;
};

/** Stored values by name. undefined deletes. */
export type Rows = Map<string, Buffer | undefined>;

export class Database {
  readonly #dir: string;
  readonly #logBytes: number;
  readonly #db: Db;
  readonly #buffer: WriteBuffer;
  #log = new ChangeLog();
  #writing: { readonly rows: Rows; readonly done: Promise<void> } | undefined;
  #failure: Rejection | undefined;
  #reopening: Promise<void> | undefined;
  #reopenAtMs = 0;
  #isReadable = false;
  #isClosed = false;

  private constructor(dir: string, logBytes: number) {
    this.#dir = dir;
    this.#logBytes = logBytes;
    this.#buffer = new WriteBuffer(dir, WRITE_BUFFER_BYTES);
    this.#db = new Level(dir, { valueEncoding: "buffer", writeBufferSize: WRITE_BUFFER_BYTES });
  }

  static async open(dir: string, logBytes: number): Promise<Database> {
    const database = new Database(path.resolve(dir), logBytes);
    try {
      await database.#load({ createIfMissing: true });
      return database;
    } catch (cause) {
      await database.close();
      const remedy = "give it a writable directory that no other store has open";
      throw new Error(`cannot open the store in ${dir}: ${reasonOf(cause)}; ${remedy}`, { cause });
    }
  }

  /** Has only durable writes, and every write that a read has returned. */
  get log(): ChangeLog {
    return this.#log;
  }

  async get(name: string): Promise<Buffer | undefined> {
    const stored = await this.read((db) => db.get(name));
    // LevelDB shows a batch a moment before we hear that it is written and can log it.
    if (this.#writing?.rows.has(name) === true) await this.#writing.done;
    return stored;
  }

  /** Visits rows in order, until `visit` returns false. */
  async each(bounds: Bounds, visit: (name: string, stored: Buffer) => boolean): Promise<void> {
    await this.read((db) => visitRows(db, bounds, visit));
    for (const name of this.#writing?.rows.keys() ?? []) {
      if (name >= bounds.gte && name < bounds.lt) return this.#writing?.done;
    }
  }

  async sizeBytes({ gte, lt }: Bounds): Promise<number> {
    const flushed = await this.read(async (db) => (await db.approximateSize?.(gte, lt)) ?? 0);
    return flushed + (await this.#buffer.sizeBytes({ gte, lt }));
  }

  /** Unlike `get` and `each`, this can see a batch that is not in the log yet. */
  async read<T>(work: (db: Db) => Promise<T>): Promise<T> {
    if (!this.#isReadable) await this.recover();
    try {
      return await work(this.#db);
    } catch (error) {
      // Reopening interrupts reads, and their clients should try again.
      throw this.#failure ?? error;
    }
  }

  /** One synced batch. Call `recover` before preparing it, and write one batch at a time. */
  async write(rows: Rows, edit: LogEdit): Promise<void> {
    const batch = this.#db.batch();
    for (const [name, stored] of rows) {
      if (stored === undefined) batch.del(name);
      else batch.put(name, stored);
      this.#buffer.add(name, stored);
    }
    for (const [position, record] of edit.put) this.#buffer.add(logName(position), record);
    for (const position of edit.remove) this.#buffer.add(logName(position), undefined);
    for (const [position, record] of edit.put) batch.put(logName(position), toStored(record));
    for (const position of edit.remove) batch.del(logName(position));
    const done = batch.write({ sync: true }).then(
      () => edit.commit(),
      (error: unknown) => this.#fail(error),
    );
    this.#writing = { rows, done };
    await done;
    this.#writing = undefined;
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Reopens the database if a write has failed. Rejects if it still cannot be written. */
  async recover(): Promise<void> {
    if (this.#isClosed) throw closedError();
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
    this.#isClosed = true;
    await this.#reopening;
    this.#isReadable = false;
    await this.#db.close();
  }

  #fail(cause: unknown): void {
    const message = `the store cannot write: ${reasonOf(cause)}; free or replace the node's disk`;
    this.#failure = Object.assign(new Rejection("UNCERTAIN", message), { cause });
    this.#reopenAtMs = performance.now() + REOPEN_INTERVAL_MS;
  }

  async #reopen(): Promise<void> {
    // Until there is room to open it again, the open database can at least serve reads.
    await checkRoom(this.#dir);
    this.#isReadable = false;
    await this.#db.close();
    // A directory that has vanished must not come back as an empty store under a running node.
    await this.#load({ createIfMissing: false });
    this.#failure = undefined;
  }

  async #load(options: { readonly createIfMissing: boolean }): Promise<void> {
    await this.#db.open(options);
    this.#buffer.clear();
    const log = new ChangeLog({ maxBytes: this.#logBytes });
    await visitRows(this.#db, LOG_BOUNDS, (_name, stored) => {
      log.load(fromStored(stored));
      return true;
    });
    this.#log = log;
    this.#isReadable = true;
  }
}

export function closedError(): Error {
  return new Error("the store is closed; close it only after the node has left");
}

async function visitRows(
  db: Db,
  bounds: Bounds,
  visit: (name: string, stored: Buffer) => boolean,
): Promise<void> {
  const iterator = db.iterator({ ...bounds, highWaterMarkBytes: READ_BYTES });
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

/** When LevelDB opens, it rewrites its write-ahead logs as tables. */
async function checkRoom(dir: string): Promise<void> {
  let needed = SPARE_BYTES;
  for (const file of await readdir(dir)) {
    if (file.endsWith(".log")) needed += (await stat(path.join(dir, file))).size;
  }
  const { bavail, bsize } = await statfs(dir);
  if (bavail * bsize >= needed) return;
  throw new Error(`no space left on device (${Math.ceil(needed / 2 ** 20)} MiB must be free)`);
}

function reasonOf(thrown: unknown): string {
  const error = toError(thrown);
  return toError(error.cause ?? error).message;
}
