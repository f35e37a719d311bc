/**
 * The tables of a large store that were not checked before it opened. They are checked in the
 * background, and no read returns before the tables with its keys have been.
 *
 * Each has a second name in a folder until then, because a compaction would copy its damage into
 * sound blocks and delete it. If the process ends sooner, the next opening checks everything.
 */

import { link, mkdir, readFile, rm } from "node:fs/promises";
import path from "node:path";
import { findTableDamage } from "../../../common/disk/level/table-check.ts";
import { syncPath } from "../../../common/disk/paths.ts";
import { type DeferredTable, UNCHECKED_FOLDER } from "./files.ts";
import { type Bounds, boundsOverlap } from "../layout.ts";

export class UncheckedTables {
  /** A table has failed its check. */
  onDamage: (what: string) => void = () => {};
  readonly #folder: string;
  readonly #tables: Set<DeferredTable>;
  readonly #checks = new Map<DeferredTable, Promise<boolean>>();

  constructor(dir: string, tables: readonly DeferredTable[] = []) {
    this.#folder = path.join(dir, UNCHECKED_FOLDER);
    this.#tables = new Set(tables);
  }

  /** Call it before LevelDB opens. Rejects if the file system has no hard links. */
  static async keep(dir: string, tables: readonly DeferredTable[]): Promise<UncheckedTables> {
    const folder = path.join(dir, UNCHECKED_FOLDER);
    await mkdir(folder, { recursive: true });
    for (const { name } of tables) await link(path.join(dir, name), path.join(folder, name));
    await Promise.all([syncPath(folder), syncPath(dir)]);
    return new UncheckedTables(dir, tables);
  }

  get isDone(): boolean {
    return this.#tables.size === 0;
  }

  /** Whether the tables with rows within the bounds are sound. */
  async areSound(bounds: Bounds): Promise<boolean> {
    for (const table of [...this.#tables].filter((one) => boundsOverlap(one, bounds))) {
      if (!(await this.#check(table))) return false;
    }
    return true;
  }

  async checkAll(closed: AbortSignal): Promise<void> {
    for (const table of this.#tables) if (closed.aborted || !(await this.#check(table))) return;
  }

  #check(table: DeferredTable): Promise<boolean> {
    const check = this.#checks.get(table) ?? this.#read(table);
    this.#checks.set(table, check);
    return check;
  }

  async #read(table: DeferredTable): Promise<boolean> {
    const file = path.join(this.#folder, table.name);
    const bytes = await readFile(file).catch(() => Buffer.alloc(0));
    const found = findTableDamage(bytes.subarray(0, table.sizeBytes));
    if (found !== undefined) {
      this.onDamage(`${found} of ${table.name}`);
      return false;
    }
    this.#tables.delete(table);
    await rm(file, { force: true }).catch(() => {});
    return true;
  }
}
