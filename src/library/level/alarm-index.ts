/**
 * The index of a store's alarms by time (law 60). It is made from the alarms' entries, in the batch
 * that writes or deletes them, and is never copied. After damage to the store it is made anew.
 */

import { ALARM_ENDING, indexed, type IndexedAlarm, valueToStamp } from "../node/state/entries.ts";
import type { AlarmListener } from "../node/state/state-store.ts";
import type { Database } from "./database.ts";
import type { Batch, GroupCommit } from "./group-commit.ts";
import {
  ALARM_BOUNDS,
  ALARM_SERIAL,
  alarmName,
  type Bounds,
  countToRow,
  fromStored,
  isUserName,
  rowToCount,
  unseal,
  USER_BOUNDS,
} from "./layout.ts";

const PAGE_NAMES = 2_000;

export class AlarmIndex {
  onAlarm: AlarmListener = () => {};
  readonly #database: Database;
  readonly #commits: GroupCommit;
  /** By batch: the entries that it does not change, and whose index rows it is to write again. */
  readonly #restored = new WeakMap<Batch, readonly string[]>();
  /** The last damage to the store that the index accounts for. */
  #damageSerial: number | undefined;
  #checking: Promise<void> | undefined;

  constructor(database: Database, commits: GroupCommit) {
    this.#database = database;
    this.#commits = commits;
    commits.index = (batch) => {
      const names = [...(this.#restored.get(batch) ?? [])];
      for (const name of batch.rows.keys()) if (isAlarm(name)) names.push(name);
      return names.length === 0 ? undefined : this.#update(batch, names);
    };
  }

  async from(namespace: string, mark: string, limit: number): Promise<IndexedAlarm[]> {
    const database = this.#database;
    // A write that has failed may still turn up when the database reopens.
    await database.recover();
    if (this.#damageSerial !== database.damage.serial)
      await (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
    const first = alarmName(namespace, "");
    const alarms: IndexedAlarm[] = [];
    await database.each({ gte: first + mark, lt: alarmName(namespace, "~") }, (name, stored) => {
      const stamp = valueToStamp(fromStored(stored));
      if (stamp !== undefined) alarms.push({ ...stamp, mark: name.slice(first.length) });
      return alarms.length < limit;
    });
    if (this.#damageSerial === database.damage.serial) return alarms;
    return this.from(namespace, mark, limit);
  }

  /** Damaged entries are read as they are. A wrong index row costs one run that finds no alarm. */
  async #update(batch: Batch, names: string[]): Promise<void> {
    const olds = await this.#database.read((db) => db.getMany(names));
    names.forEach((name, at) => {
      const old = olds[at] && unseal(name, olds[at]);
      const stored = batch.rows.has(name) ? batch.rows.get(name) : old;
      const [, namespace = "", hexKey = ""] = name.split("/");
      const before = indexed(hexKey, old && fromStored(old));
      const after = indexed(hexKey, stored && fromStored(stored));
      if (before !== undefined) batch.set(alarmName(namespace, before.mark), undefined);
      if (after !== undefined) batch.set(alarmName(namespace, after.mark), stored);
      void batch.ended.then(() => {
        // If the batch has failed, either of the two may be the stored one.
        if (!batch.isWritten) this.onAlarm(namespace, undefined, before);
        this.onAlarm(namespace, before, after);
      });
    });
  }

  async #check(): Promise<void> {
    const { serial } = this.#database.damage;
    if (rowToCount(await this.#database.get(ALARM_SERIAL)) !== serial) {
      await this.#eachPage(ALARM_BOUNDS, (batch, names) => {
        for (const name of names) batch.set(name, undefined);
      });
      await this.#eachPage(USER_BOUNDS, (batch, names) => {
        this.#restored.set(batch, names.filter(isAlarm));
      });
      const addTo = (batch: Batch): void => batch.set(ALARM_SERIAL, countToRow(serial));
      await this.#commits.submit({ names: [ALARM_SERIAL], addTo });
    }
    this.#damageSerial = serial;
  }

  async #eachPage(bounds: Bounds, add: (batch: Batch, names: string[]) => void): Promise<void> {
    for (let gte: string | undefined = bounds.gte; gte !== undefined;) {
      const page = { ...bounds, gte, limit: PAGE_NAMES + 1 };
      const names: string[] = await this.#database.read((db) => db.keys(page).all());
      gte = names.length > PAGE_NAMES ? names.pop() : undefined;
      await this.#commits.submit({ names: [], isBulk: true, addTo: (batch) => add(batch, names) });
    }
  }
}

function isAlarm(name: string): boolean {
  return name.endsWith(ALARM_ENDING) && isUserName(name);
}
