/**
 * Takes checkpoints of one group: when the log has grown by as much as a snapshot costs, the
 * machine's state is fixed at the applied position and written to a file in short slices, while
 * entries go on being applied. The core hears of it when the file is durable, and shortens the log.
 *
 * A checkpoint that fails is tried again later, and the log is kept meanwhile. One that a snapshot
 * from the leader overtakes is given up.
 */

import { assert, InvariantError } from "../../../common/base/assert.ts";
import { type GroupId, REVISION_INDEX_LIMIT } from "../../../common/base/brands.ts";
import type { SnapshotCut } from "../../machine/group.ts";
import type { LogPosition } from "../../raft/types.ts";
import { Backoff } from "../../../common/base/time/backoff.ts";
import { APPLY_SLICE_MS } from "../apply/apply-slices.ts";
import { Pace } from "./pace.ts";
import type { Clock, Logger, SnapshotWriter, Timers } from "../ports.ts";
import type { SnapshotKeeper } from "./snapshot-keeper.ts";
import type { Turns } from "./turns.ts";

/** Short beside a heartbeat. With a rest as long as the work, half of the thread is left. */
const SLICE_MS = 3;
const REST_SHARE = 1;
/**
 * What is applied while a checkpoint is written is replayed, too. Once that is so much more than
 * the checkpoint has had of the thread, it goes on without rests until it has caught up.
 */
const BEHIND_MS_MAX = 250;

/**
 * What was applied since the last checkpoint takes a restart as long again. A small log can hold
 * much work: one entry grants a thousand ranges.
 */
const REPLAY_MS_MAX = 1_000;
/** A large state takes too long to write for that, so its log may hold this many times as much. */
const REPLAY_PER_WRITE = 2;
/** About how fast states are encoded, until this process has measured it. */
const ENCODED_BYTES_PER_MS = 20_000;
/** A piece that took longer to encode has met a pause of the process, which does not count. */
const PIECE_MS_MAX = 100;

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 60_000;

/** What it took to apply some entries. */
export interface AppliedWork {
  readonly bytes: number;
  readonly ms: number;
}

const NO_WORK: AppliedWork = { bytes: 0, ms: 0 };

export interface CheckpointerOptions {
  readonly group: GroupId;
  readonly machine: { openCut(): SnapshotCut };
  readonly files: SnapshotKeeper;
  /** Shared by the groups of a server. */
  readonly turns: Turns;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /**
   * Bytes of applied entries between two checkpoints, or those of the last file if it is larger;
   * fewer when they took long to apply.
   */
  readonly bytesMin: number;
  /** Of the last applied entry, where the machine stands. */
  readonly position: () => LogPosition;
  /** A restart replays the log up to here, and no checkpoint takes the thread from that. */
  readonly replayedIndex?: number;
  /** The file is durable, and held until the core has judged it. */
  readonly onTaken: (position: LogPosition) => void;
}

/** For metrics and status. */
export interface CheckpointStats {
  taken: number;
  failed: number;
  /** Of all that were taken, from their cuts to their publication. */
  durationMs: number;
  /** Of the last one that was taken by this process. */
  lastFileBytes: number | undefined;
}

export class Checkpointer {
  readonly stats: CheckpointStats = {
    taken: 0,
    failed: 0,
    durationMs: 0,
    lastFileBytes: undefined,
  };
  readonly #options: CheckpointerOptions;
  /** Of the entries applied since the state of the present snapshot. */
  #work: AppliedWork = NO_WORK;
  /** Of the present snapshot, about. */
  #fileBytes = 0;
  /** How long this thread took to encode it, or would take. */
  #encodedMs = 0;
  #run: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();
  readonly #backoff = new Backoff({ firstMs: RETRY_MS_MIN, maxMs: RETRY_MS_MAX });
  #cancelRetry: (() => void) | undefined;
  #isHeldBack = false;
  #isStopped = false;

  constructor(options: CheckpointerOptions) {
    this.#options = options;
  }

  applied({ bytes, ms }: AppliedWork): void {
    this.#work = { bytes: this.#work.bytes + bytes, ms: this.#work.ms + ms };
    this.#startIfDue();
  }

  /** The machine's state was replaced by a snapshot of this size. */
  replaced(fileBytes: number): void {
    this.#work = NO_WORK;
    this.#encodedMs = fileBytes / ENCODED_BYTES_PER_MS;
    this.#fileBytes = fileBytes;
  }

  /** The machine's state is about to be replaced: what is under way ends, nothing begins. */
  holdBack(): void {
    this.#isHeldBack = true;
    this.#run?.abort();
  }

  goOn(): void {
    this.#isHeldBack = false;
    this.#startIfDue();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#run?.abort();
  }

  /** Resolves when nothing is under way any more. */
  async settled(): Promise<void> {
    await this.#running;
  }

  #startIfDue(): void {
    if (this.#isStopped || this.#isHeldBack || this.#run !== undefined) return;
    if (this.#cancelRetry !== undefined) return;
    const { position, replayedIndex = 0 } = this.#options;
    if (!this.#isDue() || position().index < replayedIndex) return;
    const run = new AbortController();
    this.#run = run;
    this.#running = this.#take(run.signal).finally(() => {
      this.#run = undefined;
      this.#startIfDue();
    });
  }

  /** Writing states costs no more than writing the log does, or than half of applying it. */
  #isDue(): boolean {
    const { bytes, ms } = this.#work;
    if (bytes >= Math.max(this.#options.bytesMin, this.#fileBytes)) return true;
    return ms >= Math.max(REPLAY_MS_MAX, REPLAY_PER_WRITE * this.#encodedMs);
  }

  async #take(signal: AbortSignal): Promise<void> {
    const giveBack = await this.#options.turns.take(signal);
    if (giveBack === undefined) return;
    try {
      // The turn of the loop that has applied entries has had its slice already.
      await this.#pace(signal).rest();
      if (!signal.aborted) await this.#write(signal);
    } finally {
      giveBack();
    }
  }

  async #write(signal: AbortSignal): Promise<void> {
    const { group, machine, files, clock, onTaken, logger } = this.#options;
    const startedAtMs = clock.nowMs();
    // Nothing may come between these three: they describe one moment.
    const position = { ...this.#options.position() };
    const atCut = this.#work;
    const cut = machine.openCut();
    assert(cut.revision % REVISION_INDEX_LIMIT === position.index, "a cut is where the log says");
    const closeCut = (): void => cut.close();
    signal.addEventListener("abort", closeCut, { once: true });
    const file: { writer: SnapshotWriter | undefined } = { writer: undefined };
    try {
      await files.hold(position);
      file.writer = files.store.create(files.nameOf(position));
      const encodedMs = await this.#writePieces(cut, atCut, file.writer, signal);
      const fileBytes = encodedMs === undefined ? undefined : await file.writer.publish();
      if (fileBytes === undefined) await abandon(file.writer);
      if (fileBytes === undefined || signal.aborted) {
        files.release(position);
        return;
      }
      const durationMs = Math.round(clock.nowMs() - startedAtMs);
      this.#work = { bytes: this.#work.bytes - atCut.bytes, ms: this.#work.ms - atCut.ms };
      this.#fileBytes = fileBytes;
      this.#encodedMs = encodedMs ?? 0;
      this.#backoff.reset();
      this.stats.taken++;
      this.stats.durationMs += durationMs;
      this.stats.lastFileBytes = fileBytes;
      logger.info("checkpointTaken", { group, index: position.index, fileBytes, durationMs });
      onTaken(position);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      await abandon(file.writer);
      files.release(position);
      this.#onFailed(error);
    } finally {
      signal.removeEventListener("abort", closeCut);
      cut.close();
    }
  }

  /** Returns how long it held the thread. undefined: it was given up. */
  async #writePieces(
    cut: SnapshotCut,
    atCut: AppliedWork,
    writer: SnapshotWriter,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const { clock, timers } = this.#options;
    const calm = this.#pace(signal);
    const hurried = new Pace({ clock, timers, sliceMs: APPLY_SLICE_MS, restShare: 0, signal });
    let encodedMs = 0;
    while (!signal.aborted) {
      const startMs = clock.nowMs();
      const piece = cut.next();
      if (piece === undefined) return encodedMs;
      const appended = writer.append(piece);
      encodedMs += Math.min(clock.nowMs() - startMs, PIECE_MS_MAX);
      await appended;
      const pace = this.#work.ms - atCut.ms > encodedMs + BEHIND_MS_MAX ? hurried : calm;
      if (pace.isSliceOver) await pace.rest();
    }
    return undefined;
  }

  #pace(signal: AbortSignal): Pace {
    const { clock, timers } = this.#options;
    return new Pace({ clock, timers, sliceMs: SLICE_MS, restShare: REST_SHARE, signal });
  }

  #onFailed(error: unknown): void {
    const { group, timers, logger } = this.#options;
    if (this.#isStopped) return;
    this.stats.failed++;
    const isFirst = this.#backoff.isFresh;
    const retryMs = this.#backoff.nextMs();
    if (isFirst) logger.warn("checkpointFailed", { group, error, retryMs });
    else logger.debug("checkpointFailed", { group, error, retryMs });
    this.#cancelRetry = timers.after(retryMs, () => {
      this.#cancelRetry = undefined;
      this.#startIfDue();
    });
  }
}

/** Drops an unfinished file; a failure leaves a draft, which the next removal takes. */
async function abandon(writer: SnapshotWriter | undefined): Promise<void> {
  try {
    await writer?.abort();
  } catch (error) {
    if (error instanceof InvariantError) throw error;
  }
}
