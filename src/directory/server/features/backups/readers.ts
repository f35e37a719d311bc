/**
 * Backups as cursors: their limits, and how their bytes are cut into pages.
 */

import { randomUUID } from "node:crypto";
import { BackupError } from "../../../backup/errors.ts";
import { type Bytes, concatBytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { CursorPage, CursorRules, Cursors, PageSource } from "../../peers/cursors.ts";
import type { Answered } from "../../peers/methods.ts";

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

export function backupRules(openMax: number, idleMs: number): CursorRules {
  const message = `this server is sending ${openMax} backups; try again later`;
  const full = refusal("OVERLOADED", message, { retryAfterMs: 1_000 });
  return { freshId: randomUUID, openMax, idleMs, errors: { full, gone: GONE } };
}

/** Opens a cursor on the backup, and returns its page 0. */
export function firstPage(cursors: Cursors, backup: OpenBackup): Answered<Required<CursorPage>> {
  let rest: Bytes = EMPTY_BYTES;
  const next: PageSource["next"] = async () => {
    const parts = [rest];
    try {
      for (let length = rest.length; length <= PAGE_BYTES;) {
        const piece = await backup.pieces.next();
        if (piece.done === true) break;
        parts.push(piece.value);
        length += piece.value.length;
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      return failed({ ...GONE, message: `${error.message}; ${error.remedy}` });
    }
    const all = concatBytes(...parts);
    rest = all.subarray(PAGE_BYTES);
    return ok({ bytes: all.subarray(0, PAGE_BYTES), isLast: rest.length === 0 });
  };
  return cursors.open({ next, close: () => backup.close() }, { number: 0 });
}
