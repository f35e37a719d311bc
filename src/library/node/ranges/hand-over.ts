/**
 * Carries out the effects of a hand-over (law 40): the running requests finish, and then the
 * `releasing` listeners run. The rules are in lifecycle.ts.
 */

import { DELAYS, Retry } from "../../client/retry.ts";
import { limited } from "../../client/wait.ts";
import type { HandOverProgress } from "../../fence/group/range-users.ts";
import type { ParticipantEntry } from "../../fence/participant.ts";
import { Drain, type DrainedEntry, type DrainParts } from "./drain.ts";
import type { FlushPace } from "./flush-pace.ts";
import { isInUse, type RangeInput, type RangeState } from "./lifecycle.ts";
import type { Participants } from "./participants.ts";

/** So many retries count as new calls, which may go to the back of the application's queue. */
const REQUEUES_MAX = 3;

export interface HandOverParts extends DrainParts {
  readonly stopped: AbortSignal;
  readonly participants: Participants;
  readonly pace: FlushPace;
  readonly warn: (error: unknown) => void;
}

type Entry = ParticipantEntry &
  DrainedEntry & {
    readonly state: RangeState;
    readonly status: { readonly preparation: Promise<unknown> | undefined };
  };

export class HandOver implements HandOverProgress {
  /** "putOff": the hand-over ended before the range was drained, and the range stays. */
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

  async startFlush(): Promise<void> {
    const { pace, warn } = this.#parts;
    const { rangeId } = this.#entry.range;
    this.#entry.requests.cutOff();
    this.callNumber = ++pace.callCount;
    this.flush = this.#callListeners();
    if (!(await pace.waitFor(this, this.flush))) {
      const what = `range ${rangeId} is handed over although its worker or releasing listener`;
      const remedy = "return sooner, or raise drainMs";
      warn(new Error(`${what} has not succeeded after ${pace.limitMs} ms; ${remedy}`));
    }
    this.settle("ready");
    if (!this.ending.signal.aborted) this.send({ kind: "flushed" });
  }

  /** Waits a limited time for the `releasing` listeners. undefined: they are not running. */
  runningFlush(): Promise<unknown> | undefined {
    const { pace, stopped, timers } = this.#parts;
    return this.flush && !this.isDone
      ? limited(this.flush, timers, pace.limitMs, stopped)
      : undefined;
  }

  settle(outcome: "ready" | "putOff"): void {
    if (this.#isCallingListeners) this.#parts.pace.noteHung(this);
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

  async #drain(earlier?: Promise<unknown>): Promise<void> {
    const [{ drain, ending }, entry] = [this, this.#entry];
    const { drainMs, participants, stopped } = this.#parts;
    drain.extend(drainMs);
    if (entry.state.handOver?.urgency !== "optional") drain.insist();
    if (earlier !== undefined) await earlier;
    const isIdle = await drain.untilIdle(ending.signal);
    if (ending.signal.aborted || stopped.aborted || !isInUse(entry.state))
      return this.settle("putOff");
    this.send({ kind: "drained", isIdle, canFlush: participants.canFlush });
  }

  async #callListeners(): Promise<boolean> {
    const { pace, participants } = this.#parts;
    const entry = this.#entry;
    const [{ range: subject }, done] = [entry, new Set()];
    // After a split or merge, the `reshaped` listeners come first.
    await entry.status.preparation;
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
      return error === undefined || undefined;
    });
    return hasFlushed === true;
  }
}
