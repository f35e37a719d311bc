/**
 * The file WRITTEN, which counts a store's batches a moment after each is durable. It is never
 * synced, so it can only lag behind. If it is ahead, LevelDB has lost its newest writes, which a
 * file that was cut short would not show otherwise.
 */

import { constants, type FileHandle, open } from "node:fs/promises";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { readBytesIfPresent } from "../../common/disk/paths.ts";
import { countToRow, rowToCount, seal, unseal } from "./layout.ts";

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

  static async open(dir: string): Promise<WrittenFile> {
    return new WrittenFile(await open(path.join(dir, FILE), constants.O_CREAT | constants.O_RDWR));
  }

  /** 0: the file is missing or torn, and proves nothing. */
  static async read(dir: string): Promise<number> {
    const stored = await readBytesIfPresent(path.join(dir, FILE));
    return rowToCount(stored && unseal(FILE, stored));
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
      const bytes = seal(FILE, countToRow(noted));
      // A failure only makes the file lag further.
      await this.#file.write(bytes, 0, bytes.length, 0).catch(() => {});
      await delay(REST_MS, undefined, { signal: this.#closing.signal }).catch(() => {});
    }
    this.#noting = undefined;
  }
}
