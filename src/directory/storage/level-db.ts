/**
 * The little that the log store needs of LevelDB, as an interface (the seam at which tests inject
 * failing disks), and its implementation on the `level` package.
 *
 * Facts it relies on (classic-level 3.0.0 on LevelDB 1.20, read in their source): a chained batch
 * copies keys and values at once and is one atomic record of the write-ahead file; `sync: true` is
 * an fdatasync of that file; keys come back in byte order. The chained form is used because the
 * array form costs ten times as much on the main thread.
 *
 * LevelDB forgets a failed append and puts the next write behind the torn record, where no open
 * finds it. So it is given one write at a time, and none after one that it rejected.
 */

import type { Level } from "level";
import type { Bytes } from "../../common/base/bytes.ts";
import { damaged, fromLevelError } from "../../common/disk/errors.ts";
import { checkFilesBeforeOpen } from "../../common/disk/level/level-files.ts";
import { LockedLevel } from "../../common/disk/level/locked-level.ts";
import type { DamagedLogs } from "../../common/disk/level/torn-logs.ts";

export interface KeyValue {
  readonly key: Bytes;
  readonly value: Bytes;
}

/** Changes that become durable together or not at all; a later change of a key wins. */
export interface SyncedBatch {
  put(key: Bytes, value: Bytes): void;
  delete(key: Bytes): void;
  /** Resolves when all of it is on disk. After a rejection nothing is known. */
  write(): Promise<void>;
}

export interface KeyValueStore {
  openBatch(): SyncedBatch;
  /**
   * Deletes records that nothing needs any more, without waiting for the disk: a crash may bring
   * any of them back. A rejection is that of a write, as serious as one of a synced batch.
   */
  deleteUnsynced(keys: readonly Bytes[]): Promise<void>;
  /**
   * Gives back the disk space of what was deleted from firstKey to lastKey, both included. Changes
   * nothing that is read. May take seconds; writes go on meanwhile.
   */
  compact(firstKey: Bytes, lastKey: Bytes): Promise<void>;
  /** All records in key order, in portions. */
  scan(): AsyncIterable<readonly KeyValue[]>;
  /** Waits for what is under way. */
  close(): Promise<void>;
}

/**
 * A larger buffer means fewer flushes, but stays resident several times over: two may exist at
 * once, and the allocator keeps what they took in the arena of each thread that wrote.
 */
const WRITE_BUFFER_BYTES = 8 * 2 ** 20;
const SCAN_PORTION_ENTRIES = 1000;
const SCAN_PORTION_BYTES = 2 ** 20;

/** `level` is typed for browsers as well; under Node it is classic-level, which has this method. */
type NativeLevel = Level<Bytes, Bytes> & {
  compactRange(start: Bytes, end: Bytes): Promise<void>;
};

/**
 * Opens LevelDB in a folder. "openUnchecked" is for the remains of a creation, whose files need
 * not be complete. Rejects with a StorageError.
 */
export async function openLevelDb(
  location: string,
  mode: "createNew" | "openExisting" | "openUnchecked",
  onTorn?: (warning: string) => void,
): Promise<KeyValueStore> {
  const mayCreate = mode === "createNew";
  const check = async (damagedLogs: DamagedLogs): Promise<void> => {
    if (mode !== "openExisting") return;
    await checkFilesBeforeOpen(location);
    const [found] = damagedLogs.values();
    if (found !== undefined) throw damaged(location, found);
  };
  let level: LockedLevel<Bytes, Bytes> | undefined;
  try {
    level = await LockedLevel.lock<Bytes, Bytes>(location, {
      keyEncoding: "view",
      valueEncoding: "view",
      compression: false,
      writeBufferSize: WRITE_BUFFER_BYTES,
      createIfMissing: mayCreate,
      errorIfExists: mayCreate,
    });
    await level.open({ mayCreate, hasUnsyncedWrites: true, check, onTorn });
    return new LevelKeyValueStore(level);
  } catch (error) {
    await level?.close();
    throw fromLevelError(error, location);
  }
}

class LevelKeyValueStore implements KeyValueStore {
  readonly #db: NativeLevel;
  readonly #level: LockedLevel<Bytes, Bytes>;
  /** Once rejected, so is every later one. */
  #lastWrite = Promise.resolve();
  /** Writes that wait, are under way, or were rejected. */
  #unwrittenCount = 0;

  constructor(level: LockedLevel<Bytes, Bytes>) {
    this.#db = level.db as NativeLevel;
    this.#level = level;
  }

  openBatch(): SyncedBatch {
    const batch = this.#db.batch();
    return {
      put: (key, value) => void batch.put(key, value),
      delete: (key) => void batch.del(key),
      write: () => this.#inTurn(() => batch.write({ sync: true })),
    };
  }

  async deleteUnsynced(keys: readonly Bytes[]): Promise<void> {
    const batch = this.#db.batch();
    for (const key of keys) batch.del(key);
    await this.#inTurn(() => batch.write({ sync: false }));
  }

  compact(firstKey: Bytes, lastKey: Bytes): Promise<void> {
    return this.#db.compactRange(firstKey, lastKey);
  }

  async *scan(): AsyncGenerator<readonly KeyValue[]> {
    const iterator = this.#db.iterator({
      fillCache: false,
      highWaterMarkBytes: SCAN_PORTION_BYTES,
    });
    try {
      for (;;) {
        const portion = await iterator.nextv(SCAN_PORTION_ENTRIES);
        if (portion.length === 0) return;
        yield portion.map(([key, value]) => ({ key: plain(key), value: plain(value) }));
      }
    } finally {
      await iterator.close();
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#lastWrite]);
    await this.#level.close();
  }

  /** Begins at once if it can: the disk then works while the caller goes on. */
  #inTurn(write: () => Promise<void>): Promise<void> {
    const written = this.#unwrittenCount++ === 0 ? write() : this.#lastWrite.then(write);
    this.#lastWrite = written.then(() => void this.#unwrittenCount--);
    return this.#lastWrite;
  }
}

/** LevelDB answers Buffers, whose slice() shares memory unlike that of the type they claim. */
function plain(bytes: Bytes): Bytes {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
