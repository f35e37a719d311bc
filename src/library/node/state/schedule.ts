/**
 * When the alarms of one keyspace run on this node. A cursor follows the store's index up to the
 * present, so only alarms that are due are ever read. The cursor goes back when the node gains a
 * range, when an alarm appears behind it, and for alarms that could not be started.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { Waker } from "../../client/wait.ts";
import type { WallClock } from "../../host/host.ts";
import type { IndexedAlarm } from "./entries.ts";

const PAGE_ALARMS = 256;
const RUNNING_MAX = 64;
/** A run that takes longer leaves its place to others, as long as fewer than `SLOW_MAX` have. */
export const SLOW_MS = 10_000;
const SLOW_MAX = 192;
/** Further failing alarms are found by reading the index again. */
export const FAILING_MAX = 10_000;
const RETRY_MS = { first: 1_000, max: 60_000 };
const UNREADY_MS = 250;
/** The wall clock may jump, which no timer notices. */
const LOOK_MS = 5_000;
/** The cursor rests so long for each alarm that it has passed over, which bounds their cost. */
const REST_MS = 0.5;

/** "over": it has committed, was replaced, or is not this node's. "unready": it could not start. */
export type RunEnd = "over" | "unready" | { readonly error: Error };

export interface Failing {
  readonly alarm: IndexedAlarm;
  readonly attempts: number;
  readonly delayMs: number;
  readonly error: Error;
  dueMs: number;
}

/** The alarms that were passed over since the cursor last went back. */
interface Passed {
  /** The first of them. */
  mark: string;
  dueMs: number;
  restMs: number;
  /** The wall clock's time when this began. */
  readonly atMs: number;
}

export interface ScheduleParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly wall: WallClock;
  readonly stopped: AbortSignal;
  /** undefined: no alarm may run now. */
  readonly read: (from: string, limit: number) => Promise<readonly IndexedAlarm[] | undefined>;
  readonly isOwn: (alarm: IndexedAlarm) => boolean;
  /** It never rejects. */
  readonly run: (alarm: IndexedAlarm, hasFailed: boolean) => Promise<RunEnd>;
  /** `failing` or `stuckCount` has changed, through this failure if there is one. */
  readonly onFailing: (failure: Failing | undefined) => void;
}

export class Schedule {
  /** By the alarm's version, as is `#running`. */
  readonly failing: Map<string, Failing> = new Map();
  readonly #parts: ScheduleParts;
  readonly #running = new Set<string>();
  #slowCount = 0;
  readonly #waker = new Waker();
  readonly #room = new Waker();
  #cursor = "";
  /** Where the cursor goes back to before the next read. */
  #rewind: string | undefined;
  /** By the wall clock: no alarm at or after the cursor is due sooner. */
  #nextAtMs = 0;
  /** The time of the last alarm that the cursor has passed. */
  #reachedMs = 0;
  #passed: Passed | undefined;
  #retryMs = Infinity;

  constructor(parts: ScheduleParts) {
    this.#parts = parts;
  }

  /** The number of slow runs, if they keep all other alarms from starting. */
  get stuckCount(): number {
    return this.#slowCount >= RUNNING_MAX + SLOW_MAX ? this.#slowCount : 0;
  }

  /** Reads again from the mark, once the wall clock has reached `atMs`. */
  goBack(mark: string, atMs: number): void {
    if (this.#rewind === undefined || mark < this.#rewind) this.#rewind = mark;
    if (atMs >= this.#nextAtMs) return;
    this.#nextAtMs = atMs;
    this.#waker.wake();
  }

  forget(version: string): void {
    if (this.failing.delete(version)) this.#parts.onFailing(undefined);
  }

  /** Runs until the signal. */
  async run(): Promise<void> {
    const { clock, stopped, timers, wall } = this.#parts;
    while (!stopped.aborted) {
      if (this.#retryMs <= clock.nowMs()) await this.#retry();
      if (this.#nextAtMs <= wall.nowMs()) await this.#step();
      const passed = this.#passed;
      const backMs = passed ? passed.dueMs + passed.restMs : Infinity;
      // Going back any sooner could keep the cursor from ever reaching the later alarms.
      const isThrough = this.#nextAtMs > wall.nowMs() || this.#reachedMs > (passed?.atMs ?? 0);
      if (passed !== undefined && isThrough && backMs <= clock.nowMs()) {
        this.#passed = undefined;
        this.goBack(passed.mark, 0);
      }
      const alarmMs = this.#nextAtMs - wall.nowMs();
      const ownMs = Math.min(this.#retryMs, backMs) - clock.nowMs();
      const waitMs = Math.max(0, Math.min(alarmMs, ownMs));
      const limitMs = waitMs === Infinity ? undefined : Math.ceil(Math.min(waitMs, LOOK_MS));
      if (limitMs === 0) await new Promise<void>((resolve) => timers.afterReading(resolve));
      else await this.#waker.pause(timers, limitMs, stopped);
    }
  }

  /** Starts the due alarms of one page. */
  async #step(): Promise<void> {
    const { isOwn, read, wall } = this.#parts;
    if (this.#rewind !== undefined && this.#rewind < this.#cursor) this.#cursor = this.#rewind;
    this.#rewind = undefined;
    this.#nextAtMs = Infinity;
    // The node reports a store that fails.
    const page = await read(this.#cursor, PAGE_ALARMS).catch(() => undefined);
    if (page === undefined) this.#passOver(this.#cursor, UNREADY_MS);
    let nextAtMs = page?.length === PAGE_ALARMS ? 0 : Infinity;
    for (const alarm of page ?? []) {
      if (alarm.amount > wall.nowMs()) {
        nextAtMs = alarm.amount;
        // The next read need not step over the rows of replaced alarms again.
        this.#cursor = alarm.mark;
        break;
      }
      this.#cursor = `${alarm.mark}\0`;
      this.#reachedMs = alarm.amount;
      if (isOwn(alarm) && !this.failing.has(alarm.version)) await this.#start(alarm);
    }
    this.#nextAtMs = Math.min(this.#nextAtMs, nextAtMs);
  }

  async #retry(): Promise<void> {
    const nowMs = this.#parts.clock.nowMs();
    const all = [...this.failing.values()];
    const due = all.filter(({ dueMs }) => dueMs <= nowMs).slice(0, PAGE_ALARMS);
    for (const one of due) one.dueMs = Infinity;
    this.#retryMs = all.reduce((first, { dueMs }) => Math.min(first, dueMs), Infinity);
    for (const { alarm } of due) await this.#start(alarm);
  }

  async #start(alarm: IndexedAlarm): Promise<void> {
    const { onFailing, run, stopped, timers } = this.#parts;
    const places = (): number => RUNNING_MAX + Math.min(this.#slowCount, SLOW_MAX);
    while (this.#running.size >= places() && !stopped.aborted)
      await this.#room.pause(timers, undefined, stopped);
    if (stopped.aborted) return;
    // The running attempt may be under a lease that has ended since.
    if (this.#running.has(alarm.version)) return this.#passOver(alarm.mark, UNREADY_MS);
    this.#running.add(alarm.version);
    let isSlow = false;
    const cancel = timers.after(SLOW_MS, () => {
      isSlow = true;
      this.#slowCount++;
      this.#room.wake();
      if (this.stuckCount > 0) onFailing(undefined);
    });
    void run(alarm, this.failing.has(alarm.version)).then((end) => {
      cancel();
      if (this.stuckCount > 0) onFailing(undefined);
      if (isSlow) this.#slowCount--;
      this.#running.delete(alarm.version);
      this.#room.wake();
      this.#onEnd(alarm, end);
    });
  }

  #onEnd(alarm: IndexedAlarm, end: RunEnd): void {
    const { clock, onFailing } = this.#parts;
    if (end === "over") return this.forget(alarm.version);
    let known = this.failing.get(alarm.version);
    if (end !== "unready") {
      const attempts = (known?.attempts ?? 0) + 1;
      const delayMs = Math.min(RETRY_MS.first * 2 ** (attempts - 1), RETRY_MS.max);
      const hasRoom = known !== undefined || this.failing.size < FAILING_MAX;
      if (!hasRoom) return this.#passOver(alarm.mark, RETRY_MS.max);
      known = { alarm, attempts, delayMs, error: end.error, dueMs: 0 };
      this.failing.set(alarm.version, known);
      onFailing(known);
    }
    if (known === undefined) return this.#passOver(alarm.mark, UNREADY_MS);
    known.dueMs = clock.nowMs() + known.delayMs;
    this.#retryMs = Math.min(this.#retryMs, known.dueMs);
    this.#waker.wake();
  }

  #passOver(mark: string, delayMs: number): void {
    const { clock, wall } = this.#parts;
    const dueMs = clock.nowMs() + delayMs;
    const passed = (this.#passed ??= { mark, dueMs, restMs: 0, atMs: wall.nowMs() });
    if (mark < passed.mark) passed.mark = mark;
    passed.dueMs = Math.min(dueMs, passed.dueMs);
    passed.restMs = Math.min(passed.restMs + REST_MS, RETRY_MS.max);
    this.#waker.wake();
  }
}
