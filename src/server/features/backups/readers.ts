/**
 * Backups that are being read from this server, a page at a time. The reader sets the pace, so the
 * server holds one page for it. A reader that goes away costs nothing after a short while.
 */

import { type Bytes, concatBytes, EMPTY_BYTES } from "../../../base/bytes.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import type { Timers } from "../../../replica/ports.ts";
import type { BackupPage, Refusal } from "../../../wire/api.ts";
import { refusal } from "../../../wire/refusal.ts";
import { BackupError } from "../../../backup/errors.ts";

export const BACKUP_READERS_MAX = 4;
export const BACKUP_IDLE_MS = 30_000;
const PAGE_BYTES = 256 * 1024;

const GONE: Refusal = refusal(
  "NOT_FOUND",
  "this server is not sending that backup any more; start the backup again",
  { field: "backup_id" },
);

/** The snapshots keep old values in memory until it is closed. */
export interface OpenBackup {
  readonly pieces: AsyncGenerator<Bytes, void>;
  close(): void;
}

type Limits = Readonly<Record<"readersMax" | "idleMs", number>>;

interface Reader {
  readonly backup: OpenBackup;
  /** What is left of a piece that did not fit the last page. */
  rest: Bytes;
  /** The page that was asked for last. It is kept for a reader that repeats its request. */
  last: { readonly number: number; readonly page: Promise<BackupPage> } | undefined;
  cancelTimer: () => void;
}

export class BackupReaders {
  readonly #timers: Timers;
  readonly #limits: Limits;
  readonly #freshId: () => string;
  readonly #readers = new Map<string, Reader>();

  constructor(
    timers: Timers,
    freshId: () => string,
    limits: Limits = { readersMax: BACKUP_READERS_MAX, idleMs: BACKUP_IDLE_MS },
  ) {
    this.#limits = limits;
    this.#timers = timers;
    this.#freshId = freshId;
  }

  /** Takes the backup over, and answers its page 0. */
  async begin(backup: OpenBackup): Promise<Result<BackupPage, Refusal>> {
    const { readersMax } = this.#limits;
    if (this.#readers.size >= readersMax) {
      backup.close();
      const message = `this server is sending ${readersMax} backups; try again later`;
      return failed(refusal("OVERLOADED", message, { retryAfterMs: 1_000 }));
    }
    const backupId = this.#freshId();
    this.#readers.set(backupId, { backup, rest: EMPTY_BYTES, last: undefined, cancelTimer() {} });
    return this.read(backupId, 0);
  }

  async read(backupId: string, number: number): Promise<Result<BackupPage, Refusal>> {
    const reader = this.#readers.get(backupId);
    if (reader === undefined) return failed(GONE);
    const { last } = reader;
    if (number === (last?.number ?? -1) + 1) {
      const page = Promise.resolve(last?.page).then(() => this.#nextPage(backupId, reader));
      reader.last = { number, page };
    }
    if (reader.last?.number !== number) {
      return failed(refusal("INVALID", "page: pages must be read in order", { field: "page" }));
    }
    reader.cancelTimer();
    reader.cancelTimer = this.#timers.after(this.#limits.idleMs, () => this.drop(backupId));
    const page = await reader.last.page.catch((error: unknown) => {
      if (error instanceof BackupError) return error;
      throw error;
    });
    if (page instanceof BackupError) {
      this.drop(backupId);
      return failed({ ...GONE, message: `${page.message}; ${page.remedy}` });
    }
    // A backup that is dropped meanwhile ends early, which must not pass for its last page.
    if (!this.#readers.has(backupId)) return failed(GONE);
    if (page.isLast) this.drop(backupId);
    return ok(page);
  }

  close(): void {
    for (const backupId of this.#readers.keys()) this.drop(backupId);
  }

  async #nextPage(backupId: string, reader: Reader): Promise<BackupPage> {
    const parts = [reader.rest];
    let length = reader.rest.length;
    while (length <= PAGE_BYTES) {
      const next = await reader.backup.pieces.next();
      if (next.done === true) break;
      parts.push(next.value);
      length += next.value.length;
    }
    const all = concatBytes(...parts);
    reader.rest = all.subarray(PAGE_BYTES);
    return { backupId, bytes: all.subarray(0, PAGE_BYTES), isLast: length <= PAGE_BYTES };
  }

  drop(backupId: string): void {
    const reader = this.#readers.get(backupId);
    this.#readers.delete(backupId);
    reader?.cancelTimer();
    reader?.backup.close();
  }
}
