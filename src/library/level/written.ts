/**
 * The file WRITTEN, the store's second record (law 46). It counts the batches that are durable, and
 * is itself durable within a second. No write waits for it. If it is ahead of LevelDB, synced
 * writes are lost, and what looks like a torn or shortened log is damage.
 */

import { constants, type FileHandle } from "node:fs/promises";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Bytes } from "../../common/base/bytes.ts";
import { entriesOf } from "../../common/disk/level/wal-check.ts";
import { openFile } from "../../common/disk/open-file.ts";
import { readBytesIfPresent } from "../../common/disk/paths.ts";
import { BATCH_COUNT, countToRow, rowToCount, seal, unseal } from "./layout.ts";

const FILE = "WRITTEN";
const REST_MS = 250;

export class WrittenFile {
  readonly #file: FileHandle;
  readonly #closing = new AbortController();
  #count = 0;
  #noting: Promise<void> | undefined;

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  static async open(dir: string, count: number): Promise<WrittenFile> {
    const file = await openFile(path.join(dir, FILE), constants.O_CREAT | constants.O_RDWR);
    const written = new WrittenFile(file);
    await written.#write(count);
    return written;
  }

  /** undefined: the file is missing or unreadable, as in a store of release 0.3.0. */
  static async read(dir: string): Promise<number | undefined> {
    const stored = await readBytesIfPresent(path.join(dir, FILE));
    const row = stored && unseal(FILE, stored);
    return row === undefined || row === stored ? undefined : rowToCount(row);
  }

  note(count: number): void {
    this.#count = count;
    this.#noting ??= this.#run();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#noting;
    await this.#file.close();
  }

  async #run(): Promise<void> {
    // The first round always runs, so `#noting` is set before it is cleared.
    for (let noted = -1; noted !== this.#count;) {
      noted = this.#count;
      await this.#write(noted);
      await delay(REST_MS, undefined, { signal: this.#closing.signal }).catch(() => {});
    }
    this.#noting = undefined;
  }

  async #write(count: number): Promise<void> {
    const bytes = seal(FILE, countToRow(count));
    try {
      await this.#file.write(bytes, 0, bytes.length, 0);
      await this.#file.datasync();
    } catch {
      // A failure only makes the file lag further.
    }
  }
}

/**
 * Whether a write in LevelDB's log is among the first `count` batches. Without a count in the file
 * or the write, it is taken to be, so that no whole write is cut off unchecked.
 */
export function isCounted(write: Bytes, count: number = Infinity): boolean {
  const name = Buffer.from(BATCH_COUNT);
  const [, stored] = [...entriesOf(write)].findLast(([key]) => name.equals(key)) ?? [];
  return rowToCount(stored && unseal(BATCH_COUNT, Buffer.from(stored))) <= count;
}
