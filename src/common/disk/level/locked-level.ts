/**
 * The one way to open a LevelDB, for the Raft log, a node's data and the ready store (law 46): lock
 * the folder, read the logs, let the caller judge any damage, cut what is torn, and only then let
 * LevelDB rewrite the files.
 */

import { rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { DatabaseOptions, Level } from "level";
import { type DirectoryLock, lockDirectory } from "../directory-lock.ts";
import { codeOf, hasCode } from "../errors.ts";
import { createDirectory, syncPath } from "../paths.ts";
import { loadLevel } from "./load-level.ts";
import {
  cutLogs,
  type DamagedLogs,
  inspectLogs,
  type SyncRules,
  unfinishedCreation,
} from "./torn-logs.ts";

/** With these codes, the system or the process's rights do not let a folder be synced. */
const CANNOT_SYNC = new Set(["EACCES", "EPERM", "EISDIR", "EINVAL", "ERR_ACCESS_DENIED"]);

export interface LevelOpening extends SyncRules {
  readonly mayCreate: boolean;
  /** Checks the other files before any file changes. It rejects, or records the damage. */
  readonly check: (damagedLogs: DamagedLogs) => Promise<void>;
  /** Receives a line for each torn log. Default: `process.emitWarning`. */
  readonly onTorn?: ((warning: string) => void) | undefined;
}

export class LockedLevel<Key, Value> {
  /** It is closed until `open`. Closing it keeps the folder locked, so that it can be reopened. */
  readonly db: Level<Key, Value>;
  readonly folder: string;
  readonly lock: DirectoryLock;

  private constructor(db: Level<Key, Value>, folder: string, lock: DirectoryLock) {
    this.db = db;
    this.folder = folder;
    this.lock = lock;
  }

  /** Creates the folder unless `createIfMissing` is false. Rejects with a FolderInUseError. */
  static async lock<Key, Value>(
    folder: string,
    options: DatabaseOptions<Key, Value>,
  ): Promise<LockedLevel<Key, Value>> {
    const Store = await loadLevel();
    if (options.createIfMissing !== false) {
      await createDirectory(folder).catch(async (error: unknown) => {
        unlessCannotSync(error);
        await stat(folder).catch(() => Promise.reject(error));
      });
    }
    const lock = await lockDirectory(folder);
    const db = new Store<Key, Value>(folder, options);
    // A new database would begin to open by itself, before its files have been checked.
    await db.close();
    return new LockedLevel(db, folder, lock);
  }

  /** `db` must be closed. Call `close` if this rejects. */
  async open(opening: LevelOpening): Promise<{ readonly wasCut: boolean }> {
    const { check, mayCreate, onTorn = emitWarning } = opening;
    const { db, folder } = this;
    const unfinished = mayCreate ? await unfinishedCreation(folder) : [];
    if (unfinished.length > 0) await this.checkUnused();
    for (const name of unfinished) await rm(join(folder, name));
    const { damaged, torn } = await inspectLogs(folder, opening);
    await check(damaged);
    if (torn.length > 0) {
      await this.checkUnused();
      for (const warning of await cutLogs(folder, torn)) onTorn(warning);
    }
    await db.open({ createIfMissing: mayCreate });
    // LevelDB does not sync the rename that makes its new manifest count.
    await syncPath(folder).catch(unlessCannotSync);
    return { wasCut: torn.length > 0 };
  }

  /**
   * Call it before a file is changed. A process of an earlier release holds only LevelDB's lock.
   * LevelDB takes that first, and with these options it then fails before it reads any file.
   */
  async checkUnused(): Promise<void> {
    await this.db.open({ createIfMissing: false, errorIfExists: true }).catch((error: unknown) => {
      if (hasCode(error, "LEVEL_LOCKED")) throw error;
    });
  }

  /** Closes the database and frees the folder. Idempotent. */
  async close(): Promise<void> {
    await this.db.close();
    this.lock.release();
  }
}

function unlessCannotSync(error: unknown): void {
  if (!CANNOT_SYNC.has(codeOf(error) ?? "")) throw error;
}

function emitWarning(warning: string): void {
  process.emitWarning(warning, { code: "CADASTRE_TORN_LOG" });
}
