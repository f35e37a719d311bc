// A tenant's SQLite file on this node, and its durable form in the shared folder:
//
//   FLOOR/TENANT/EPOCH/200.sqlite   a snapshot, which has the changes up to number 200
//   FLOOR/TENANT/EPOCH/201.json     a change: one SQL statement and its values
//
// FLOOR is the keyspace's `epochFloor`, so the data of a deleted keyspace is never served. A tenant
// has one EPOCH folder, and each new owner renames it. That is the fence: all paths that an earlier
// owner knows are then gone, so it can neither add a file nor remove one.
import { randomUUID } from "node:crypto";
import fs from "node:fs/promises";
import sqlite from "node-sqlite3-wasm";

const SNAPSHOT_EVERY = 100;
/** A tenant has files open only during a turn, five at most. Many systems allow 1,024 in all. */
const TURNS_MAX = 64;
// The local file need not survive a crash, so SQLite does not have to sync it.
const SETUP = `PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY;
  CREATE TABLE IF NOT EXISTS notes (number INTEGER PRIMARY KEY, operation TEXT UNIQUE, text TEXT)`;

export const isTenantName = (name) => /^[a-z0-9-]{1,64}$/.test(name);
export const tenantNames = async (shared, epochFloor) =>
  (await list(`${shared}/${epochFloor}`)).filter(isTenantName);

export class Tenant {
  #shared;
  #home;
  #file;
  #database;
  /** The number of changes that the local file has. */
  #count = 0;
  /** The epoch under which the local file is known to be complete. 0: it is not. */
  #epoch = 0;
  #queue = Promise.resolve();

  constructor({ name, epochFloor, shared, local }) {
    this.name = name;
    this.#shared = shared;
    this.#home = `${shared}/${epochFloor}/${name}`;
    // A preparation that was called off may still have its own copy of this tenant.
    this.#file = `${local}/${name}.${randomUUID()}.sqlite`;
  }

  /** Loads what is there so far. If the owner removes a file meanwhile, `own` loads the rest. */
  preload() {
    const load = async () => this.#catchUp(`${this.#home}/${highest(await list(this.#home))}`);
    return this.#inTurn(() => load().catch(ignoreMissing));
  }

  /** Runs `work` once earlier owners are fenced and the local file has all their changes. */
  own(epoch, work = () => {}) {
    return this.#inTurn(async () => {
      try {
        if (this.#epoch !== epoch) {
          await this.#fence(epoch); // This comes first, or a change could follow the catch-up.
          await this.#catchUp(`${this.#home}/${epoch}`);
          this.#epoch = epoch;
        }
        return await work(`${this.#home}/${epoch}`);
      } catch (error) {
        this.#epoch = 0; // A write that has failed may be in the shared folder all the same.
        if (this.#database?.inTransaction) this.#database.exec("ROLLBACK");
        throw error;
      }
    });
  }

  read(epoch, sql, values) {
    return this.own(epoch, () => this.#open().all(sql, values));
  }

  /** Resolves when the change is durable. Other nodes replay it, so it must be deterministic. */
  write(epoch, sql, values) {
    return this.own(epoch, async (folder) => {
      const change = JSON.stringify([sql, values]);
      this.#open().exec("BEGIN");
      this.#open().run(...JSON.parse(change)); // A statement that fails is never published.
      await publish(folder, `${this.#count + 1}.json`, (draft) => fs.writeFile(draft, change));
      this.#open().exec("COMMIT");
      if (++this.#count % SNAPSHOT_EVERY === 0) await this.#snapshot(folder).catch(console.error);
    });
  }

  drop() {
    return this.#inTurn(() => this.#removeFile()).catch(console.error);
  }

  #inTurn(work) {
    const result = this.#queue.then(async () => {
      await takeTurn();
      try {
        return await work();
      } finally {
        endTurn();
        this.#close();
      }
    });
    this.#queue = result.catch(() => {});
    return result;
  }

  async #fence(epoch) {
    const home = this.#home;
    const last = highest(await list(home));
    if (last > epoch) throw new Error(`epoch ${last} has replaced epoch ${epoch}`);
    // Either rename fails if another node has got there first.
    if (last > 0) await fs.rename(`${home}/${last}`, `${home}/${epoch}`);
    else {
      const draft = `${home}.${randomUUID()}`;
      await fs.mkdir(`${draft}/${epoch}`, { recursive: true });
      await fs.rename(draft, home).finally(() => fs.rm(draft, { recursive: true, force: true }));
    }
    await Promise.all([`${home}/${epoch}`, home, `${home}/..`, this.#shared].map(sync));
  }

  async #catchUp(folder) {
    const names = await fs.readdir(folder);
    const snapshot = highest(names.filter((name) => name.endsWith(".sqlite")));
    // A copy that is so far behind may need changes that have been trimmed.
    if (snapshot - this.#count >= SNAPSHOT_EVERY) {
      await this.#removeFile();
      await fs.copyFile(`${folder}/${snapshot}.sqlite`, `${this.#file}.part`);
      await fs.rename(`${this.#file}.part`, this.#file);
      this.#count = snapshot;
    }
    const last = highest(names.filter((name) => name.endsWith(".json")));
    for (; this.#count < last; this.#count++) {
      const change = await fs.readFile(`${folder}/${this.#count + 1}.json`, "utf8");
      this.#open().run(...JSON.parse(change));
    }
  }

  /** The latest changes stay, so that a prepared copy seldom needs the new snapshot. */
  async #snapshot(folder) {
    await publish(folder, `${this.#count}.sqlite`, (draft) => fs.copyFile(this.#file, draft));
    for (const name of await fs.readdir(folder)) {
      if (parseInt(name) <= this.#count - SNAPSHOT_EVERY) await fs.unlink(`${folder}/${name}`);
    }
  }

  #open() {
    if (this.#database !== undefined) return this.#database;
    const database = new sqlite.Database(this.#file);
    database.exec(SETUP);
    return (this.#database = database);
  }

  #close() {
    this.#database?.close();
    this.#database = undefined;
  }

  async #removeFile() {
    this.#close();
    this.#count = 0;
    for (const file of [this.#file, `${this.#file}.part`]) await fs.rm(file, { force: true });
  }
}

let turns = 0;
const waiting = [];

function takeTurn() {
  return ++turns <= TURNS_MAX ? undefined : new Promise((resolve) => waiting.push(resolve));
}

function endTurn() {
  turns--;
  waiting.shift()?.();
}

/** Adds a whole file durably, and never replaces one. */
async function publish(folder, name, fill) {
  const draft = `${folder}/${name}.${randomUUID()}`;
  await fill(draft);
  await sync(draft);
  await fs.link(draft, `${folder}/${name}`);
  await fs.unlink(draft);
  await sync(folder); // The folder still has its name, so its next owner will see the file.
}

async function sync(path) {
  const handle = await fs.open(path);
  await handle.sync().finally(() => handle.close());
}

const list = async (folder) => (await fs.readdir(folder).catch(ignoreMissing)) ?? [];
const highest = (names) => Math.max(0, ...names.map((name) => parseInt(name) || 0));

function ignoreMissing(error) {
  if (error.code !== "ENOENT") throw error;
}
