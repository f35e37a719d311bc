/**
 * Applies committed entries to the machine of one replica, in log order, each once, and answers
 * those who wait for an index.
 *
 * In slices: a long log after a restart must not make this server deaf, so what does not fit in a
 * turn follows after the sockets were read, and nobody is answered before his index is applied.
 */

import { assert } from "../../../common/base/assert.ts";
import {
  type LogIndex,
  type MonotonicMs,
  REVISION_INDEX_LIMIT,
  type Term,
} from "../../../common/base/brands.ts";
import type { AppliedEntry, GroupMachine } from "../../machine/group.ts";
import { type Entry, entryBytes, LOG_START, type LogPosition } from "../../raft/types.ts";
import { APPLY_SLICE_MS, type ApplySlices } from "./apply-slices.ts";
import type { AppliedWork } from "../snapshots/checkpointer.ts";
import type { Clock } from "../ports.ts";

export interface ApplierOptions<Request, Answer, Event> {
  readonly machine: GroupMachine<Request, Answer, Event>;
  readonly clock: Clock;
  /** Shared by the groups of a server. */
  readonly slices: ApplySlices;
  readonly onApplied: (applied: AppliedEntry<Answer, Event>, request: Request | undefined) => void;
  readonly onAnswer: (index: LogIndex, term: Term, answer: Answer | undefined) => void;
  /** An entry that this version cannot read, in one line. Nothing is applied from there on. */
  readonly onUnreadable: (reason: string) => void;
  /** Time for the next slice: a turn is to be begun. */
  readonly onSliceDue: () => void;
}

export class Applier<Request, Answer, Event> {
  readonly #options: ApplierOptions<Request, Answer, Event>;
  readonly #committed = new ApplyQueue();
  readonly #waiters = new AppliedWaiters();
  #position: LogPosition = LOG_START;
  /** When the present turn has applied enough. */
  #sliceEndMs = 0;
  #isSlicePlanned = false;
  /** A slice was waited for, and is this replica's. */
  #hasSlice = false;
  #isStopped = false;

  constructor(options: ApplierOptions<Request, Answer, Event>) {
    this.#options = options;
  }

  /** Of the last applied entry, or of the snapshot that the machine was restored from. */
  get position(): LogPosition {
    return this.#position;
  }

  get hasWaiters(): boolean {
    return !this.#waiters.isEmpty;
  }

  beginTurn(): void {
    this.#sliceEndMs = this.#options.clock.nowMs() + APPLY_SLICE_MS;
  }

  /** Entries wait, and no slice is planned for them. */
  get hasWork(): boolean {
    return !this.#isStopped && !this.#isSlicePlanned && !this.#committed.isEmpty;
  }

  add(committed: readonly Entry[]): void {
    this.#committed.push(committed);
  }

  /** Applies what the turn has time for. Returns what that took; undefined: nothing was applied. */
  apply(): AppliedWork | undefined {
    if (!this.hasWork) return undefined;
    if (this.#options.slices.hasLine && !this.#hasSlice) {
      this.#planSlice();
      return undefined;
    }
    const startMs = this.#options.clock.nowMs();
    let [nowMs, bytes] = [startMs, 0];
    while (!this.#isStopped && !this.#isSlicePlanned) {
      const entry = this.#committed.take();
      if (entry === undefined) break;
      this.#apply(entry);
      bytes += entryBytes(entry);
      nowMs = this.#options.clock.nowMs();
      if (nowMs >= this.#sliceEndMs && !this.#committed.isEmpty) this.#planSlice();
    }
    return { bytes, ms: nowMs - startMs };
  }

  /**
   * The machine's state is a snapshot's now. What still waited to be applied is in it; who waits
   * for an index that it covers is answered.
   */
  replaced(position: LogPosition): void {
    assert(position.index > this.#position.index, "a snapshot is ahead of what was applied");
    const machineIndex = this.#options.machine.revision % REVISION_INDEX_LIMIT;
    assert(machineIndex === position.index, "a snapshot holds the state of its position");
    this.#committed.dropThrough(position.index);
    this.#position = position;
    this.#waiters.applied(position.index);
  }

  whenApplied(
    index: LogIndex,
    deadlineMs: MonotonicMs,
    settle: (outcome: "ready" | "notLeader" | "deadlineExceeded") => void,
  ): void {
    if (index <= this.#position.index) settle("ready");
    else if (this.#isStopped) settle("notLeader");
    else {
      const end = (isApplied: boolean): void => settle(isApplied ? "ready" : "deadlineExceeded");
      this.#waiters.add({ index, deadlineMs, settle: end });
    }
  }

  expire(nowMs: MonotonicMs): void {
    this.#waiters.expire(nowMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#waiters.failAll();
  }

  #planSlice(): void {
    this.#isSlicePlanned = true;
    this.#options.slices.join(() => {
      this.#isSlicePlanned = false;
      this.#hasSlice = true;
      this.#options.onSliceDue();
      this.#hasSlice = false;
    });
  }

  #apply(entry: Entry): void {
    const { machine, onApplied, onAnswer, onUnreadable } = this.#options;
    const { index, term, timeMs } = entry;
    const isSuccession = entry.kind === "succession";
    let request: Request | undefined;
    if (entry.kind === "command") {
      const decoded = machine.decodeRequest(entry.payload);
      if (!decoded.ok) {
        this.stop();
        const problem = `the command at index ${index} is unknown: ${decoded.error}`;
        const cause = "a newer release wrote it, and a cluster version cannot be rolled back";
        onUnreadable(`${problem}; ${cause}; install a version that knows it`);
        return;
      }
      request = decoded.value;
    } else if (entry.kind === "configuration") {
      // To a machine it is an entry of no effect: what is due at its time has ended (law 9).
      request = machine.expireRequest();
    }
    const applied = machine.apply({ index, term, timeMs, isSuccession }, request);
    this.#position = { index, term, timeMs };
    onApplied(applied, request);
    onAnswer(index, term, applied.answer);
    this.#waiters.applied(index);
  }
}

// Committed entries that wait to be applied, in log order, each exactly once. The core hands them
// out in whole arrays (after a restart the whole log is one); they are kept as they come.

export class ApplyQueue {
  #portions: (readonly Entry[])[] = [];
  /** Taken already of the first portion. */
  #taken = 0;

  get isEmpty(): boolean {
    return this.#portions.length === 0;
  }

  push(entries: readonly Entry[]): void {
    if (entries.length > 0) this.#portions.push(entries);
  }

  /** Forgets all, which a snapshot covers up to this index. */
  dropThrough(index: LogIndex): void {
    const last = this.#portions.at(-1)?.at(-1);
    assert(last === undefined || last.index <= index, "what waits is covered by the snapshot");
    this.#portions = [];
    this.#taken = 0;
  }

  /** The oldest entry, removed; undefined when nothing waits. */
  take(): Entry | undefined {
    const portion = this.#portions[0];
    const entry = portion?.[this.#taken];
    if (portion === undefined) return undefined;
    this.#taken++;
    if (this.#taken === portion.length) {
      this.#portions.shift();
      this.#taken = 0;
    }
    return entry;
  }
}

// Readers that wait for an index to be applied. Every waiter has a deadline and gets exactly one
// answer. Deadlines are checked on ticks, so an answer may be up to a tick late.

interface IndexWaiter {
  readonly index: LogIndex;
  readonly deadlineMs: MonotonicMs;
  readonly settle: (isApplied: boolean) => void;
}

/** Waits for an index to be applied here. */
export class AppliedWaiters {
  #waiters: IndexWaiter[] = [];
  /** At most the lowest index that is waited for: most entries are nobody's, and cost nothing. */
  #lowestIndex = Number.POSITIVE_INFINITY;

  get isEmpty(): boolean {
    return this.#waiters.length === 0;
  }

  add(waiter: IndexWaiter): void {
    this.#waiters.push(waiter);
    this.#lowestIndex = Math.min(this.#lowestIndex, waiter.index);
  }

  applied(appliedIndex: LogIndex): void {
    if (appliedIndex < this.#lowestIndex) return;
    const ready = this.#waiters.filter(({ index }) => index <= appliedIndex);
    this.#waiters = this.#waiters.filter(({ index }) => index > appliedIndex);
    this.#lowestIndex = Number.POSITIVE_INFINITY;
    for (const { index } of this.#waiters) {
      this.#lowestIndex = Math.min(this.#lowestIndex, index);
    }
    for (const { settle } of ready) settle(true);
  }

  expire(nowMs: MonotonicMs): void {
    this.#fail(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  failAll(): void {
    this.#fail(() => true);
  }

  #fail(isOver: (waiter: IndexWaiter) => boolean): void {
    const over = this.#waiters.filter(isOver);
    if (over.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => !isOver(waiter));
    for (const { settle } of over) settle(false);
  }
}
