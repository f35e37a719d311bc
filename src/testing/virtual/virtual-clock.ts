/**
 * Time for tests and simulations: a clock that only moves when it is told to, and the timers that
 * hang on it. It implements Clock and Timers of replica/ports and of client/ports.
 *
 * Deterministic: timers run in order of their due time, then of their making; after each of them a
 * macrotask is crossed, so that promises settle exactly as far as they can without more time.
 */

import { assert } from "../../common/base/assert.ts";
import type { MonotonicMs } from "../../common/base/brands.ts";
import type { Clock, Timers } from "../../directory/replica/ports.ts";
import { EventHeap } from "./event-heap.ts";

const MACROTASKS_AT_A_TIME_MAX = 64;
/** Six of the longest leases. */
const RUN_MS_MAX = 3_600_000;

interface PendingTimer {
  readonly run: () => void;
  isCancelled: boolean;
}

export class VirtualClock implements Clock, Timers {
  #nowMs: number;
  #eventCount = 0;
  #pendingCount = 0;
  /** Cancelled timers leave it when due. */
  readonly #timers = new EventHeap<PendingTimer>();
  #soon: (() => void)[] = [];
  #afterReading: (() => void)[] = [];

  constructor(startMs = 0) {
    this.#nowMs = startMs;
  }

  nowMs(): MonotonicMs {
    return this.#nowMs as MonotonicMs;
  }

  /** Timers that were set and have neither run nor been cancelled. */
  get pendingCount(): number {
    return this.#pendingCount;
  }

  /** What has run so far: timers, and callbacks that were to run soon or after reading. */
  get eventCount(): number {
    return this.#eventCount;
  }

  after(delayMs: number, run: () => void): () => void {
    assert(delayMs >= 0, "a timer is never set in the past");
    const timer = { run, isCancelled: false };
    this.#timers.add(this.#nowMs + delayMs, timer);
    this.#pendingCount++;
    return () => {
      if (timer.isCancelled) return;
      timer.isCancelled = true;
      this.#pendingCount--;
    };
  }

  afterReading(run: () => void): void {
    this.#afterReading.push(run);
  }

  soon(run: () => void): void {
    this.#soon.push(run);
  }

  /** Runs everything that is ready without advancing time. */
  async settle(): Promise<void> {
    await nextMacrotask();
    while (this.#runWaiting()) await nextMacrotask();
  }

  /** Advances time, and runs each timer at its due time. */
  async advance(ms: number): Promise<void> {
    assert(ms >= 0, "time never goes back");
    await this.runUntil(this.#nowMs + ms, () => false);
  }

  /**
   * Runs due events one by one up to endMs, and calls `isEnough` after each once promises have
   * settled. Returns whether it became true; if not, time is at endMs.
   */
  async runUntil(endMs: number, isEnough: () => boolean): Promise<boolean> {
    let hasRun = false;
    return await inMacrotasks(() => {
      if (hasRun && isEnough()) return true;
      hasRun = this.#runWaiting() || this.#runTimer(endMs);
      if (hasRun) return undefined;
      this.#nowMs = Math.max(this.#nowMs, endMs);
      return false;
    });
  }

  /**
   * Advances time until the work has settled, and no further, and returns its result. Nothing else
   * moves this clock, so wrap every call that waits for a test cluster. Time does not wait for real
   * sockets or files. It throws if the work is not done after `limitMs` of virtual time.
   *
   * @example
   * const response = await clock.run(() => routes.fetch("apple"));
   */
  async run<Value>(work: () => Promise<Value>, limitMs: number = RUN_MS_MAX): Promise<Value> {
    const result = work();
    let isOver = false;
    const end = (): void => void (isOver = true);
    result.then(end, end);
    await this.settle();
    if (!isOver) await this.runUntil(this.#nowMs + limitMs, () => isOver);
    if (!isOver) throw new Error(`not finished after ${limitMs} virtual ms`);
    return result;
  }

  /** Advances time without running anything, as in a paused process. */
  freeze(ms: number): void {
    assert(ms >= 0, "time never goes back");
    this.#nowMs += ms;
  }

  /** Runs what was to run soon, else what was to run after reading. */
  #runWaiting(): boolean {
    let waiting = this.#soon;
    if (waiting.length > 0) {
      this.#soon = [];
    } else {
      waiting = this.#afterReading;
      if (waiting.length === 0) return false;
      this.#afterReading = [];
    }
    this.#eventCount += waiting.length;
    for (const run of waiting) run();
    return true;
  }

  #runTimer(endMs: number): boolean {
    for (;;) {
      const dueMs = this.#timers.nextMs;
      if (dueMs === undefined || dueMs > endMs) return false;
      const next = this.#timers.take();
      if (next.isCancelled) continue;
      next.isCancelled = true;
      this.#pendingCount--;
      this.#eventCount++;
      this.#nowMs = Math.max(this.#nowMs, dueMs);
      next.run();
      return true;
    }
  }
}

/** What promises have left to do runs before it. */
function nextMacrotask(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/**
 * Runs a step again and again, each in a macrotask of its own, until it answers or throws. They are
 * asked for many at a time: promises settle between two all the same, and Node does not ask the
 * system for input, which takes as long as a small step.
 */
function inMacrotasks<Answer>(step: () => Answer | undefined): Promise<Answer> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    let asked = 0;
    let left = 0;
    const askForMore = (): void => {
      asked = left = Math.min(2 * asked + 1, MACROTASKS_AT_A_TIME_MAX);
      for (let at = 0; at < asked; at++) setImmediate(run);
    };
    const run = (): void => {
      if (isOver) return;
      try {
        const answer = step();
        isOver = answer !== undefined;
        if (answer !== undefined) resolve(answer);
        else if (--left === 0) askForMore();
      } catch (error) {
        isOver = true;
        reject(error);
      }
    };
    askForMore();
  });
}
