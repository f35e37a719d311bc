/**
 * Scheduled backups into a folder, with retention. Each server that has `backup.dir` takes its own,
 * so that no backup depends on who leads. Servers may share a folder: file names hold the cluster's
 * and the server's ids, and a server deletes only files with its own. Servers that have started
 * without their data have the same ids, so a file must also be of the cluster's lineage (law 49).
 */

import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { BackupMetrics } from "../../../admin/port.ts";
import { BackupError } from "../../../backup/errors.ts";
import { PARTIAL_SUFFIX, readBackupFile, saveBackup } from "../../../backup/file.ts";
import { loadRoot } from "../../../backup/load.ts";
import { expectedLineage } from "../../../machine/root/lineage.ts";
import { InvariantError } from "../../../../common/base/assert.ts";
import { Backoff } from "../../../../common/base/time/backoff.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import type { Result } from "../../../../common/base/result.ts";
import { durationToText } from "../../../../common/base/text/duration-text.ts";
import { WHY_CHARS_MAX } from "../../../../common/wire/limits.ts";
import type { Clock, Logger } from "../../../replica/ports.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { BackupSettings } from "../../config/schema.ts";
import type { OpenBackup } from "./readers.ts";
import { createDirectory } from "../../../../common/disk/paths.ts";
import { keepPrivate } from "../../../../common/disk/private-directory.ts";

/** The wait after a failure doubles from here, up to the interval. */
const RETRY_MS = 2_000;
/** An operator who has removed the cause should see the problem end soon. */
const RETRY_MS_MAX = 60_000;
/** Fewer failures in a row are no problem, because an election can cause one. */
const FAILURES_REPORTED = 2;
/** A backup that takes this long hangs, as it does on a network volume that has gone away. */
const HUNG_MS = 600_000;
const STAMPED = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)\.(\d{3})Z\.backup$/;

export interface ScheduleOptions extends Required<BackupSettings> {
  /** What the names of this server's files begin with. */
  readonly prefix: string;
  /** False while the server is quarantined, or has not joined yet. */
  readonly isActive: () => boolean;
  readonly open: () => Promise<Result<OpenBackup, Refusal>>;
  readonly clock: Clock;
  readonly wallNowMs: () => number;
  readonly logger: Logger;
}

export class BackupSchedule {
  readonly #options: ScheduleOptions;
  #dueAtMs = 0;
  readonly #backoff: Backoff;
  #hasLooked = false;
  #running: Promise<void> | undefined;
  #open: OpenBackup | undefined;
  #isStopped = false;
  #startedAtMs = 0;
  #failures = 0;
  /** The failures since the last success, and the cause of the latest. */
  #streak: { readonly count: number; readonly cause: string } | undefined;
  /** By path, so that each file is read once. */
  #lineages = new Map<string, string>();
  #last: { readonly atMs: number; readonly bytes: number } | undefined;

  constructor(options: ScheduleOptions) {
    this.#options = options;
    const maxMs = Math.min(options.everyMs, RETRY_MS_MAX);
    this.#backoff = new Backoff({ firstMs: RETRY_MS, maxMs });
  }

  metrics(): BackupMetrics {
    return { everyMs: this.#options.everyMs, failures: this.#failures, last: this.#last };
  }

  /** Why backups keep failing. undefined: they do not. */
  failure(): string | undefined {
    const { clock } = this.#options;
    const runningMs = this.#running === undefined ? 0 : clock.nowMs() - this.#startedAtMs;
    if (runningMs >= HUNG_MS) {
      return `a backup has not ended after ${durationToText(Math.round(runningMs))}`;
    }
    if (this.#streak === undefined || this.#streak.count < FAILURES_REPORTED) return undefined;
    const { cause, count } = this.#streak;
    return `${cause.slice(0, WHY_CHARS_MAX)} (${count} attempts in a row)`;
  }

  tick(): void {
    if (this.#isStopped || this.#running || this.#options.clock.nowMs() < this.#dueAtMs) return;
    if (this.#hasLooked && !this.#options.isActive()) return;
    this.#startedAtMs = this.#options.clock.nowMs();
    this.#running = (this.#hasLooked ? this.#save() : this.#resume())
      .then(() => {
        this.#streak = undefined;
      })
      .catch((error: unknown) => this.#onFailed(error))
      .finally(() => (this.#running = undefined));
  }

  /** Resolves when no file is being written. */
  async settled(): Promise<void> {
    await this.#running;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#open?.close();
    return this.settled();
  }

  /** Keeps the rhythm over restarts, so that a crash loop cannot rotate the older backups away. */
  async #resume(): Promise<void> {
    const { clock, dir, everyMs, prefix, wallNowMs } = this.#options;
    await createDirectory(dir);
    const names = await readdir(dir);
    // A folder with other files is not ours to close, and each backup is private anyway.
    if (names.every((name) => name.includes(".backup"))) keepPrivate(dir);
    for (const name of names) {
      const isLeftOver = name.startsWith(prefix) && name.endsWith(PARTIAL_SUFFIX);
      if (isLeftOver) await rm(join(dir, name), { force: true });
    }
    const newest = (await this.#ownFiles()).findLast(({ atMs }) => atMs <= wallNowMs());
    if (newest !== undefined) {
      this.#last = { atMs: newest.atMs, bytes: (await stat(newest.path)).size };
      this.#dueAtMs = clock.nowMs() + newest.atMs + everyMs - wallNowMs();
    }
    this.#hasLooked = true;
  }

  async #save(): Promise<void> {
    const { clock, dir, everyMs, logger, prefix, wallNowMs } = this.#options;
    const startMs = clock.nowMs();
    const opened = await this.#options.open();
    if (!opened.ok) throw new Error(opened.error.message);
    const atMs = wallNowMs();
    const stamp = new Date(atMs).toISOString().replaceAll(/[-:]/g, "");
    const file = join(dir, `${prefix}${stamp}.backup`);
    this.#open = opened.value;
    try {
      await createDirectory(dir);
      if (this.#isStopped) return;
      const { bytes } = await saveBackup(file, opened.value.pieces);
      this.#last = { atMs, bytes };
      logger.info("backupSaved", { file, bytes, durationMs: Math.round(clock.nowMs() - startMs) });
    } finally {
      opened.value.close();
    }
    this.#dueAtMs = startMs + everyMs;
    this.#backoff.reset();
    await this.#rotate(file);
  }

  /** The new file stays even if the wall clock was set back, and its name is the oldest. */
  async #rotate(newest: string): Promise<void> {
    const lineages = new Map<string, string>();
    for (const { path } of await this.#ownFiles()) {
      const lineage = this.#lineages.get(path) ?? (await lineageOfFile(path));
      if (lineage !== undefined) lineages.set(path, lineage);
    }
    this.#lineages = lineages;
    const own = lineages.get(newest);
    const others = [...lineages.keys()].filter(
      (path) => path !== newest && lineages.get(path) === own,
    );
    for (const path of others.toReversed().slice(this.#options.keep - 1))
      await rm(path, { force: true });
  }

  #onFailed(error: unknown): void {
    if (error instanceof InvariantError) throw error;
    if (this.#isStopped) return;
    const { clock, logger } = this.#options;
    const retryMs = this.#backoff.nextMs();
    const cause = error instanceof Error ? error.message : String(error);
    this.#failures++;
    this.#streak = { count: (this.#streak?.count ?? 0) + 1, cause };
    // A backup that was saved before its clean-up failed is not due again yet.
    this.#dueAtMs = Math.max(this.#dueAtMs, clock.nowMs() + retryMs);
    logger.warn("backupFailed", { problem: cause, retryMs });
  }

  /** Oldest first. */
  async #ownFiles(): Promise<{ readonly path: string; readonly atMs: number }[]> {
    const { dir, prefix } = this.#options;
    return (await readdir(dir)).toSorted(compareStrings).flatMap((name) => {
      const rest = name.slice(prefix.length);
      if (!name.startsWith(prefix) || !STAMPED.test(rest)) return [];
      const atMs = Date.parse(rest.replace(STAMPED, "$1-$2-$3T$4:$5:$6.$7Z"));
      return [{ path: join(dir, name), atMs }];
    });
  }
}

/**
 * What tells the backups of one cluster from those of another; undefined: the file cannot be read,
 * and may be anybody's. A restored cluster that has no lineage yet goes by its generation.
 */
async function lineageOfFile(path: string): Promise<string | undefined> {
  try {
    const { state } = await loadRoot(readBackupFile(path));
    return expectedLineage(state) ?? `generation ${state.generation}`;
  } catch (error) {
    if (error instanceof BackupError) return undefined;
    throw error;
  }
}
