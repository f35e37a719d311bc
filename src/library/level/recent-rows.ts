/**
 * The small entries that requests for state have lately written. A key's next request then needs no
 * read, which costs as much as all else that the request does. Only written batches put rows here,
 * so a row is always the stored one.
 */

import type { Database } from "./database.ts";
import type { Batch } from "./group-commit.ts";

/** For each of the two generations. */
const BYTES_MAX = 8 * 1024 * 1024;
const ROW_BYTES_MAX = 4 * 1024;
/** What a row costs beside its name and contents, roughly. */
const ROW_BYTES = 128;
const DELETED = "";

export class RecentRows {
  readonly #database: Database;
  /** A stored row is never empty. Text takes less memory than a Buffer, and cannot be modified. */
  #young = new Map<string, string>();
  #old = new Map<string, string>();
  #bytes = 0;
  /** Only a reopening finds damage, or shows what has become of a failed batch. */
  #openCount = 0;

  constructor(database: Database) {
    this.#database = database;
  }

  /** The stored rows. undefined: not all of them are known. */
  get(names: readonly string[]): (Buffer | undefined)[] | undefined {
    if (this.#openCount !== this.#database.openCount) return undefined;
    const rows = names.map((name) => this.#young.get(name) ?? this.#old.get(name));
    if (!rows.every((row) => row !== undefined)) return undefined;
    return rows.map((row) => (row === DELETED ? undefined : Buffer.from(row, "latin1")));
  }

  /** Called for every batch that has been written, before its jobs hear of that. */
  onWritten({ rows, stateNames }: Batch): void {
    if (this.#openCount !== this.#database.openCount) {
      this.#openCount = this.#database.openCount;
      this.#young.clear();
      this.#old.clear();
      this.#bytes = 0;
    }
    if (this.#young.size + this.#old.size > 0) for (const name of rows.keys()) this.#forget(name);
    for (const name of stateNames) this.#add(name, rows.get(name));
  }

  #forget(name: string): void {
    const row = this.#young.get(name);
    if (row === undefined) return void this.#old.delete(name);
    this.#young.delete(name);
    this.#bytes -= ROW_BYTES + name.length + row.length;
  }

  #add(name: string, stored: Buffer | undefined): void {
    if (stored !== undefined && stored.length > ROW_BYTES_MAX) return;
    if (this.#bytes > BYTES_MAX) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#bytes = 0;
    }
    this.#forget(name);
    const row = stored?.toString("latin1") ?? DELETED;
    this.#young.set(name, row);
    this.#bytes += ROW_BYTES + name.length + row.length;
  }
}
