/**
 * A RangeMover on LevelDB: all that the replicated key-value store needs to move and replicate its
 * data. A write and its record in the change log go into one synced batch.
 */

import type { Level } from "level";
import {
  type Change,
  ChangeLog,
  type ChangePage,
  type DataRange,
  type Entry,
  type LogEdit,
  type RangeMover,
  type Receipt,
  type SnapshotPage,
} from "../../index.ts";

/** In Node, `level` is `classic-level`, which can estimate sizes. */
type Db = Level & { approximateSize?(start: string, end: string): Promise<number> };

export class LevelStore implements RangeMover {
  readonly #db: Db;
  readonly #log: ChangeLog;
  /** Batches go one by one. After a failure all fail: LevelDB may have left a torn record. */
  #queue: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();

  private constructor(db: Db, log: ChangeLog) {
    this.#db = db;
    this.#log = log;
  }

  static async open(db: Db, log: ChangeLog = new ChangeLog()): Promise<LevelStore> {
    for await (const text of db.values({ gt: "log/", lt: "log0" })) log.load(fromText(text));
    return new LevelStore(db, log);
  }

  async get(namespace: string, key: Uint8Array): Promise<Uint8Array | undefined> {
    const text = await this.#db.get(valueKey(namespace, key));
    return text === undefined ? undefined : fromText(text);
  }

  write(change: Change): Promise<void> {
    return this.#write([change], () => this.#log.append([change]));
  }

  async snapshot(range: DataRange, maxBytes: number): Promise<SnapshotPage> {
    const entries: Entry[] = [];
    let bytes = 0;
    for await (const [name, text] of this.#db.iterator(boundsOf(range))) {
      const key = Buffer.from(name.slice(name.lastIndexOf("/") + 1), "hex");
      if (bytes >= maxBytes) return { entries, nextKey: key };
      entries.push({ key, value: fromText(text) });
      bytes += name.length + text.length;
    }
    return { entries, nextKey: undefined };
  }

  async changes(range: DataRange, after: number, maxBytes: number): Promise<ChangePage> {
    // Reads can see a batch a moment before the log does.
    await this.#writing;
    return this.#log.changes(range, after, maxBytes);
  }

  apply(changes: readonly Change[]): Promise<void> {
    return this.#write(changes, () => this.#log.appendReceipts(changes));
  }

  async drop(range: DataRange): Promise<void> {
    await this.#db.clear(boundsOf(range));
    // The batch must not be empty, or LevelDB would not sync the deletions before it.
    const entries = [{ key: range.span.startKey, value: undefined }];
    await this.#write([{ namespace: range.namespace, entries }], () => this.#log.drop(range));
  }

  async receipt(id: string): Promise<Receipt | undefined> {
    return this.#log.receipt(id);
  }

  async sizeBytes(range: DataRange): Promise<number> {
    const { gte, lt } = boundsOf(range);
    return 0.75 * ((await this.#db.approximateSize?.(gte, lt)) ?? 0);
  }

  #write(changes: readonly Change[], editLog: () => LogEdit): Promise<void> {
    const write = async (): Promise<void> => {
      const batch = this.#db.batch();
      for (const { entries, namespace } of changes) {
        for (const { key, value } of entries) {
          if (value === undefined) batch.del(valueKey(namespace, key));
          else batch.put(valueKey(namespace, key), toText(value));
        }
      }
      const edit = editLog();
      for (const [position, record] of edit.put) batch.put(logKey(position), toText(record));
      for (const position of edit.remove) batch.del(logKey(position));
      await batch.write({ sync: true });
      edit.commit();
    };
    this.#queue = this.#queue.then(() => (this.#writing = write()));
    return this.#queue;
  }
}

/** Hex keeps the order of the bytes. */
function valueKey(namespace: string, key: Uint8Array): string {
  return `value/${namespace}/${Buffer.from(key).toString("hex")}`;
}

function boundsOf({ namespace, span }: DataRange): { gte: string; lt: string } {
  const lt = span.endKey === undefined ? `value/${namespace}0` : valueKey(namespace, span.endKey);
  return { gte: valueKey(namespace, span.startKey), lt };
}

function logKey(position: number): string {
  return `log/${String(position).padStart(16, "0")}`;
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

function fromText(text: string): Uint8Array {
  return Buffer.from(text, "base64");
}
