/**
 * Compaction after drops, in the background. LevelDB compacts only as new writes arrive. Until
 * then, dropped data would keep its disk space, and every scan near it would step over its keys.
 */

import { setTimeout as delay } from "node:timers/promises";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import type { Database } from "./database.ts";
import type { GroupCommit } from "./group-commit.ts";
import { LOG_BOUNDS } from "./layout.ts";

/** Drops come in bursts, and those of one burst are compacted together. */
const GATHER_MS = 1_000;
/** During a long series of moves, compaction takes at most a fifth of the time. */
const REST_FACTOR = 4;
/** Rewriting so much between two dropped ranges is cheaper than compacting them separately. */
const GAP_BYTES = 4 * 1024 * 1024;

interface Deleted {
  readonly first: string;
  last: string;
}

export class Compactor {
  readonly #database: Database;
  readonly #commits: GroupCommit;
  readonly #pending: Deleted[] = [];
  #isBusy = false;

  constructor(database: Database, commits: GroupCommit) {
    this.#database = database;
    this.#commits = commits;
  }

  /** Takes names that were deleted, in order. */
  add(names: readonly string[]): void {
    const [first, last] = [names[0], names.at(-1)];
    if (first === undefined || last === undefined) return;
    this.#pending.push({ first, last });
    if (!this.#isBusy) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isBusy = true;
    while (this.#pending.length > 0) {
      await delay(GATHER_MS, undefined, { ref: false });
      const startMs = performance.now();
      // If the store is closed or failing, the space is left to LevelDB's own compactions.
      await this.#compact().catch(() => {});
      const restMs = REST_FACTOR * (performance.now() - startMs);
      await delay(restMs, undefined, { ref: false });
    }
    this.#isBusy = false;
  }

  async #compact(): Promise<void> {
    const database = this.#database;
    // The change log had copies of the recent values.
    const log = { first: LOG_BOUNDS.gte, last: LOG_BOUNDS.lt };
    const pending = [log, ...this.#pending.splice(0)];
    pending.sort((a, b) => compareStrings(a.first, b.first));
    await database.recover();
    // This range is empty, so it only turns the write buffer into a table.
    await database.read(async (db) => db.compactRange?.("!", "!"));
    for (const { first, last } of await this.#join(pending)) {
      // LevelDB rewrites its deepest tables only where a newer one overlaps them. Deleting two
      // impossible names, one on either side, makes such a table.
      const names = [`${first.slice(0, -1)}!`, `${last}!`] as const;
      await this.#commits.submit({
        names,
        addTo: (batch) => names.forEach((name) => batch.set(name, undefined)),
      });
      await database.read(async (db) => db.compactRange?.(...names));
    }
  }

  async #join(sorted: readonly Deleted[]): Promise<Deleted[]> {
    const joined: Deleted[] = [];
    for (const next of sorted) {
      const open = joined.at(-1);
      const gap = open && (await this.#database.sizeBytes({ gte: open.last, lt: next.first }));
      if (open === undefined || (gap ?? 0) > GAP_BYTES) joined.push(next);
      else if (next.last > open.last) open.last = next.last;
    }
    return joined;
  }
}
