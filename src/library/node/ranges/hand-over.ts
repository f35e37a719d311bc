/**
 * Carries out the effects of a hand-over (law 40): the running requests finish, and then the
 * `releasing` listeners run. The rules are in lifecycle.ts. A flush that fails is repeated until
 * its time is up if the range must leave, and otherwise puts the hand-over off (law 56).
 */

import { DELAYS, Retry } from "../../client/retry.ts";
import { limited, onAbort } from "../../client/wait.ts";
import type { HandOverProgress } from "../../fence/group/range-users.ts";
import type { ParticipantEntry } from "../../fence/participant.ts";
import { Drain, type DrainedEntry, type DrainParts } from "./drain.ts";
import { type FailedFlushes, FinalFlushError } from "./failed-flushes.ts";
import type { FlushPace } from "./flush-pace.ts";
import { isInUse, mayStay, type RangeInput, type RangeState } from "./lifecycle.ts";
import type { Participants } from "./participants.ts";

/** So many retries count as new calls, which may go to the back of the application's queue. */
const REQUEUES_MAX = 3;

export interface HandOverParts extends DrainParts {
  readonly stopped: AbortSignal;
  readonly participants: Participants;
  readonly pace: FlushPace;
  readonly failedFlushes: FailedFlushes;
  readonly warn: (error: unknown) => void;
}

type Entry = ParticipantEntry &
  DrainedEntry & {
    readonly state: RangeState;
    readonly signal: AbortSignal;
    readonly status: { readonly preparation: Promise<unknown> | undefined };
  };

export class HandOver implements HandOverProgress {
  /** "putOff": the hand-over ended before the range was drained or saved, and the range stays. */
  outcome: "waiting" | "ready" | "putOff" = "waiting";
  wasAsked = false;
  /** The `releasing` listeners, once they have been called. It tells whether they succeeded. */
  flush: Promise<boolean> | undefined;
  callNumber = 0;
  /** Passes an input to the range's state machine. */
  readonly send: (input: RangeInput) => void;
  readonly drain: Drain;
  /** Resolves when `outcome` is no longer "waiting". */
  readonly done: Promise<void>;
  readonly ending: AbortController = new AbortController();
  readonly #parts: HandOverParts;
  readonly #entry: Entry;
  readonly #wakes = new Set<() => void>();
  #isCallingListeners = false;
  /** Why the flush has not succeeded, and how long it has kept the range closed. */
  #failure: { readonly why: string; readonly closedMs: number } | undefined;
  #lastError: Error | undefined;

  constructor(parts: HandOverParts, entry: Entry, send: (input: RangeInput) => void) {
    this.send = send;
    this.#parts = parts;
    this.#entry = entry;
    this.drain = new Drain(parts, [entry]);
    this.done = new Promise((resolve) => this.#wakes.add(resolve));
  }

  get isDone(): boolean {
    return this.outcome !== "waiting";
  }

  get isSick(): boolean {
    return this.#entry.status.sickness !== undefined;
  }

  get requestsUntilMs(): number {
    return this.drain.untilMs;
  }

  whenDone(wake: () => void): void {
    if (!this.#wakes.has(wake) && this.isDone) queueMicrotask(wake);
    this.#wakes.add(wake);
  }

  /** `earlier`: the flushes of the ranges that this one was split or merged from. */
  begin(earlier?: Promise<unknown>): void {
    const canWait = earlier === undefined && this.#entry.state.handOver?.urgency !== "recorded";
    if (canWait) this.#parts.pace.enqueue(this, () => void this.#drain());
    else void this.#drain(earlier);
  }

  hurry(): void {
    const { pace } = this.#parts;
    if (this.#entry.state.handOver?.urgency === "recorded") pace.start(this);
    if (!pace.isWaiting(this)) this.drain.insist();
  }

  warnOfRequests(): void {
    const what = `requests on range ${this.#entry.range.rangeId} outlasted its drain`;
    const remedy = "raise drainMs, or a sidecar's --drain";
    this.#parts.warn(new Error(`${what}, so they are not acknowledged; ${remedy}`));
  }

  async startFlush(): Promise<void> {
    const { clock, failedFlushes, pace } = this.#parts;
    const startMs = clock.nowMs();
    this.#entry.requests.cutOff();
    this.callNumber = ++pace.callCount;
    const flush = this.#callListeners();
    this.flush = flush;
    const ended = await pace.waitFor(this, flush);
    if (this.ending.signal.aborted) return this.settle("ready");
    const isSaved = ended.kind === "answered" && ended.value;
    if (isSaved) failedFlushes.noteSaved(this.#entry.range);
    else this.#onFailed(flush, ended.kind === "timedOut", clock.nowMs() - startMs);
    if (!this.isDone) this.settle("ready");
    this.send({ kind: "flushed", isSaved });
  }

  /** The range is served again. The participants hear of that once no flush of it is running. */
  async resume(): Promise<void> {
    const { failedFlushes, participants, warn } = this.#parts;
    const entry = this.#entry;
    const { range } = entry;
    const { closedMs = 0, why = "" } = this.#failure ?? {};
    if (failedFlushes.noteKept(range, why, closedMs))
      warn(new Error(`range ${range.rangeId} stays on this node until it can be saved: ${why}`));
    await Promise.all(failedFlushes.running.overlapping(range));
    const isServed = isInUse(entry.state) && entry.state.handOver?.isFinal !== true;
    if (isServed && entry.range === range) participants.resume(entry);
  }

  /** Waits a limited time for the `releasing` listeners. undefined: they are not running. */
  runningFlush(): Promise<unknown> | undefined {
    const { pace, stopped, timers } = this.#parts;
    return this.flush && !this.isDone
      ? limited(this.flush, timers, pace.limitMs, stopped)
      : undefined;
  }

  settle(outcome: "ready" | "putOff"): void {
    if (this.#isCallingListeners && outcome === "ready") this.#parts.pace.noteHung(this);
    else this.#parts.pace.leave(this);
    if (this.isDone) return;
    this.outcome = outcome;
    for (const wake of this.#wakes) wake();
  }

  end(): void {
    this.ending.abort();
    this.drain.end();
    this.settle(this.flush === undefined ? "putOff" : "ready");
  }

  get #isTooSoon(): boolean {
    const { range, state } = this.#entry;
    return state.handOver?.urgency === "optional" && this.#parts.failedFlushes.isTooSoon(range);
  }

  /** `isOverdue`: the flush's time has run out. */
  #onFailed(flush: Promise<boolean>, isOverdue: boolean, closedMs: number): void {
    const { failedFlushes, pace, warn } = this.#parts;
    const { range, signal, state } = this.#entry;
    const overdue = `its worker or releasing listener has not succeeded after ${pace.limitMs} ms`;
    const why = this.#lastError?.message ?? overdue;
    this.#failure = { why, closedMs };
    if (this.#isCallingListeners) failedFlushes.running.add(range, endOf(flush, signal));
    if (mayStay(state)) return this.settle("putOff");
    // The ranges that have replaced this one have flushes of their own.
    if (!isInUse(state)) return;
    failedFlushes.noteGivenUp(range, why);
    const what = `range ${range.rangeId} is handed over without its unsaved state`;
    const remedy = isOverdue ? "; make the flush succeed sooner, or raise drainMs" : "";
    warn(new Error(`${what}: ${why}${remedy}`));
  }

  async #drain(earlier?: Promise<unknown>): Promise<void> {
    const [{ drain, ending }, entry] = [this, this.#entry];
    const { drainMs, participants, stopped } = this.#parts;
    drain.extend(drainMs);
    if (entry.state.handOver?.urgency !== "optional") drain.insist();
    if (earlier !== undefined) await earlier;
    // The state machine must not get an input while it is carrying out an effect.
    if (this.#isTooSoon) await Promise.resolve();
    const isIdle = !this.#isTooSoon && (await drain.untilIdle(ending.signal));
    if (ending.signal.aborted || stopped.aborted || !isInUse(entry.state))
      return this.settle("putOff");
    this.send({ kind: "drained", isIdle, canFlush: participants.canFlush });
  }

  async #callListeners(): Promise<boolean> {
    const { failedFlushes, pace, participants } = this.#parts;
    const entry = this.#entry;
    const [{ range: subject }, done] = [entry, new Set()];
    // After a split or merge, the `reshaped` listeners come first.
    await entry.status.preparation;
    // An earlier flush that is still running could store its older state over this one's.
    for (const earlier of failedFlushes.running.overlapping(subject)) await earlier;
    // Giving up at the first error would drop unsaved state in every short outage of a database.
    const retry = new Retry(DELAYS.patient, this.#parts, this.ending.signal);
    const hasFlushed = await retry.until(async () => {
      if (this.isDone) return false;
      if (retry.failures <= REQUEUES_MAX) this.callNumber = ++pace.callCount;
      this.#isCallingListeners = true;
      const error = await participants.call({ name: "releasing", subject, entry }, done);
      this.#isCallingListeners = false;
      // The turn is kept between attempts, or a short outage would start every range's time.
      if (this.isDone) pace.leave(this);
      this.#lastError = error;
      if (error === undefined) return true;
      return error instanceof FinalFlushError || mayStay(entry.state) ? false : undefined;
    });
    return hasFlushed === true;
  }
}

/** Resolves when the flush has ended, or its range is lost. */
function endOf(flush: Promise<unknown>, lost: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (lost.aborted) resolve();
    else void flush.then(onAbort(lost, resolve)).then(resolve);
  });
}
