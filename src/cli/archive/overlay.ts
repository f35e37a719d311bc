/**
 * The writes that were made to a range during its export, to be laid over its pages. They are kept
 * in sorted temporary files, which are merged in pairs, so memory grows with their logarithm only.
 */

import { bytesToHex, compareBytes } from "../../common/base/bytes.ts";
import { type Entry, entryBytes } from "../../library/replication/range-mover.ts";
import { type FileFacts, readEntries, writeEntries } from "./blocks.ts";
import type { Folder } from "./ports.ts";

const HELD_BYTES_MAX = 4 * 1024 * 1024;
/** The heap that an entry takes beside its key and value, roughly. */
const SLOT_BYTES = 300;

type Entries = AsyncIterable<Entry> | Iterable<Entry>;

interface Run {
  readonly file: string;
  readonly facts: FileFacts;
  /** How often its entries have been merged. */
  readonly level: number;
}

export class Overlay {
  readonly #folder: Folder;
  readonly #prefix: string;
  readonly #held = new Map<string, Entry>();
  #heldBytes = 0;
  /** Oldest first. */
  readonly #runs: Run[] = [];
  #fileCount = 0;

  constructor(folder: Folder, prefix: string) {
    this.#folder = folder;
    this.#prefix = prefix;
  }

  get isEmpty(): boolean {
    return this.#held.size + this.#runs.length === 0;
  }

  /** The entries are later than all that were added before. */
  async add(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      this.#held.set(bytesToHex(entry.key), entry);
      this.#heldBytes += SLOT_BYTES + entryBytes(entry);
    }
    if (this.#heldBytes < HELD_BYTES_MAX) return;
    await this.#push(this.#takeHeld(), 0);
    for (;;) {
      const [older, newer] = this.#runs.slice(-2);
      if (older === undefined || older.level !== newer?.level) return;
      await this.#push(merged(this.#read(older), this.#read(newer)), older.level + 1);
      for (const { file } of this.#runs.splice(-3, 2)) await this.#folder.remove(file);
    }
  }

  /** The pages with the writes applied. */
  async *over(pages: Entries): AsyncGenerator<Entry> {
    const writes = this.#runs.reduceRight<Entries>(
      (newer, run) => merged(this.#read(run), newer),
      this.#takeHeld(),
    );
    for await (const entry of merged(pages, writes)) if (entry.value !== undefined) yield entry;
  }

  async remove(): Promise<void> {
    for (const { file } of this.#runs.splice(0)) await this.#folder.remove(file);
  }

  #takeHeld(): Entry[] {
    const sorted = [...this.#held.values()].toSorted((a, b) => compareBytes(a.key, b.key));
    this.#held.clear();
    this.#heldBytes = 0;
    return sorted;
  }

  async #push(entries: Entries, level: number): Promise<void> {
    const file = `${this.#prefix}.${++this.#fileCount}`;
    this.#runs.push({ file, level, facts: await writeEntries(this.#folder, file, entries) });
  }

  #read({ facts, file }: Run): Entries {
    return readEntries(this.#folder, file, facts);
  }
}

/** Both are in key order. Of two entries with one key, the newer stays. */
async function* merged(older: Entries, newer: Entries): AsyncGenerator<Entry> {
  const rest =
    Symbol.asyncIterator in newer ? newer[Symbol.asyncIterator]() : newer[Symbol.iterator]();
  let next = await rest.next();
  for await (const entry of older) {
    let order = 1;
    while (next.done !== true && (order = compareBytes(next.value.key, entry.key)) <= 0) {
      yield next.value;
      next = await rest.next();
      if (order === 0) break;
    }
    if (order !== 0) yield entry;
  }
  for (; next.done !== true; next = await rest.next()) yield next.value;
}
