/**
 * Lets hand-overs go at the application's pace. If it states how many flushes it runs at a time,
 * the other ranges keep serving until their turn. Otherwise it may have a queue of its own, so a
 * range's time starts again whenever a flush that was called before its own succeeds.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { type Limited, limited } from "../../client/wait.ts";

/** A range whose requests take longer than this gives its turn to the next range. */
const TURN_MS = 250;
/** Such ranges stay closed, so only as many are started as can be flushed in this time. */
const BACKLOG_MS = 5_000;
/** How long ranges wait behind hung flushes. A sidecar's hooks time out before that by default. */
const HUNG_MS = 30_000;

interface HandOver {
  /** Set once the `releasing` listeners have been called. */
  readonly flush: Promise<boolean> | undefined;
  /** The flush's place in the order of all calls. */
  readonly callNumber: number;
  /** The range fails its health check, so it serves nothing while it waits. */
  readonly isSick: boolean;
  readonly ending: AbortController;
}

export class FlushPace {
  /** How many flushes the application runs at a time. undefined: it has not said. */
  atOnce: number | undefined;
  /** How long one flush may take. */
  limitMs: number;
  callCount = 0;
  readonly #with: { readonly clock: Clock; readonly timers: Timers };
  /** The hand-overs that wait for their turn, each with the function that starts it. */
  readonly #waiting = new Map<HandOver, () => void>();
  /** The started hand-overs, those of them that have a turn, and those whose flush is overdue. */
  readonly #started = new Set<HandOver>();
  readonly #turns = new Set<HandOver>();
  readonly #hung = new Set<HandOver>();
  /** Recent successes, in the order of both their calls and their times. */
  readonly #successes: { readonly number: number; readonly atMs: number }[] = [];
  /** When each of the flushes that are being waited for began, oldest first. */
  readonly #running = new Map<HandOver, number>();
  /** How long the slower of the recent flushes took. undefined: none has succeeded yet. */
  #flushMs: number | undefined;
  /** How many flushes in a row have failed for good. */
  #failedCount = 0;
  #cancelHungTimer: (() => void) | undefined;

  constructor(world: { readonly clock: Clock; readonly timers: Timers }, limitMs: number) {
    this.#with = world;
    this.limitMs = limitMs;
  }

  get hasQueue(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * How long so many flushes would take, judged by the recent and the running ones. An application
   * that has not stated its concurrency may run them one at a time.
   */
  expectedMs(count: number): number {
    const nowMs = this.#with.clock.nowMs();
    const [oldestMs = nowMs] = this.#running.values();
    const roundCount = Math.max(1, Math.ceil(count / (this.atOnce ?? 1)));
    return roundCount * Math.max(this.#flushMs ?? 0, nowMs - oldestMs);
  }

  /** Calls `start` now, or when it is the hand-over's turn. */
  enqueue(handOver: HandOver, start: () => void): void {
    if ((this.atOnce ?? Infinity) === Infinity) return start();
    this.#waiting.set(handOver, start);
    this.#advance();
  }

  isWaiting(handOver: HandOver | undefined): boolean {
    return handOver !== undefined && this.#waiting.has(handOver);
  }

  /** Starts a waiting hand-over now, even out of turn. */
  start(handOver: HandOver): void {
    const start = this.#waiting.get(handOver);
    if (start === undefined) return;
    this.#waiting.delete(handOver);
    this.#started.add(handOver);
    this.#turns.add(handOver);
    this.#with.timers.after(TURN_MS, () => {
      if (handOver.flush === undefined && this.#turns.delete(handOver)) this.#advance();
    });
    start();
  }

  /** Gives up the hand-over's place in the queue, or its turn. */
  leave(handOver: HandOver): void {
    for (const set of [this.#waiting, this.#started, this.#turns, this.#hung]) set.delete(handOver);
    this.#advance();
  }

  /** Waits until the flush or its hand-over has ended, or until its time has run out. */
  async waitFor(handOver: HandOver, flush: Promise<boolean>): Promise<Limited<boolean>> {
    const { clock, timers } = this.#with;
    const [{ limitMs }, startMs] = [this, clock.nowMs()];
    // A hand-over that has skipped the queue occupies the application too.
    if (this.atOnce !== undefined && !this.#started.has(handOver)) this.#turns.add(handOver);
    this.#running.set(handOver, startMs);
    for (let restMs = limitMs; restMs > 0;) {
      const ended = await limited(flush, timers, restMs, handOver.ending.signal);
      if (ended.kind === "answered" && ended.value) this.#noteSuccess(handOver.callNumber, startMs);
      if (ended.kind !== "timedOut") {
        this.#running.delete(handOver);
        return ended;
      }
      const ahead = this.#successes.findLast(({ number }) => number < handOver.callNumber);
      restMs = (ahead?.atMs ?? -Infinity) + limitMs - clock.nowMs();
    }
    this.#running.delete(handOver);
    void flush.then((hasFlushed) => {
      if (!hasFlushed && ++this.#failedCount >= (this.atOnce ?? Infinity)) this.#startAll();
    });
    return { kind: "timedOut" };
  }

  /** The hand-over is over, but a listener still occupies the application and keeps the turn. */
  noteHung(handOver: HandOver): void {
    if (this.#turns.has(handOver) || this.#started.has(handOver)) this.#hung.add(handOver);
    this.#advance();
  }

  #noteSuccess(number: number, startMs: number): void {
    const atMs = this.#with.clock.nowMs();
    this.#flushMs = Math.max(atMs - startMs, (this.#flushMs ?? 0) / 2);
    // Flushes that all run at once wait for none of the others.
    if (this.atOnce === Infinity) return;
    this.#failedCount = 0;
    this.#stopHungTimer();
    while ((this.#successes[0]?.atMs ?? atMs) < atMs - this.limitMs) this.#successes.shift();
    while ((this.#successes.at(-1)?.number ?? 0) > number) this.#successes.pop();
    this.#successes.push({ number, atMs });
  }

  #advance(): void {
    const { atOnce = Infinity } = this;
    const startedMax = atOnce * Math.max(2, BACKLOG_MS / (this.#flushMs ?? Infinity));
    const areAllHung = this.#hung.size >= atOnce;
    for (const handOver of this.#waiting.keys()) {
      const hasRoom = this.#turns.size < atOnce && this.#started.size < startedMax;
      if (hasRoom || (areAllHung && handOver.isSick)) this.start(handOver);
      else if (!areAllHung) break;
    }
    if (!this.hasQueue) this.#stopHungTimer();
    else if (areAllHung) this.#cancelHungTimer ??= this.#with.timers.after(HUNG_MS, this.#startAll);
  }

  /** No flush succeeds in time, so the ranges use up their times together and not in turn. */
  readonly #startAll = (): void => {
    this.#stopHungTimer();
    for (const handOver of this.#waiting.keys()) this.start(handOver);
    for (const handOver of this.#hung) this.leave(handOver);
  };

  #stopHungTimer(): void {
    this.#cancelHungTimer?.();
    this.#cancelHungTimer = undefined;
  }
}
