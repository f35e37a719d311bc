/**
 * Lets hand-overs go at the application's pace. If it states how many flushes it runs at a time,
 * the other ranges keep serving until their turn. Otherwise it may have a queue of its own, so a
 * range's time starts again whenever a flush that was called before its own succeeds.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { limited } from "../../client/wait.ts";

/** A range whose requests take longer than this gives its turn to the next range. */
const TURN_MS = 250;

interface HandOver {
  /** Set once the `releasing` listeners have been called. */
  readonly flush: Promise<boolean> | undefined;
  readonly ending: AbortController;
}

export class FlushPace {
  /** How many flushes the application runs at a time. undefined: it has not said. */
  atOnce: number | undefined;
  /** How long one flush may take. */
  limitMs: number;
  readonly #with: { readonly clock: Clock; readonly timers: Timers };
  /** The hand-overs that wait for their turn, each with the function that starts it. */
  readonly #waiting = new Map<HandOver, () => void>();
  readonly #turns = new Set<HandOver>();
  /** Recent successes, in the order of both their calls and their times. */
  readonly #successes: { readonly number: number; readonly atMs: number }[] = [];
  #lastNumber = 0;

  constructor(world: { readonly clock: Clock; readonly timers: Timers }, limitMs: number) {
    this.#with = world;
    this.limitMs = limitMs;
  }

  get hasQueue(): boolean {
    return this.#waiting.size > 0;
  }

  /** Calls `start` now, or when it is the hand-over's turn. */
  enqueue(handOver: HandOver, start: () => void): void {
    if ((this.atOnce ?? Infinity) === Infinity) return start();
    this.#waiting.set(handOver, start);
    this.#advance();
  }

  isWaiting(handOver: HandOver): boolean {
    return this.#waiting.has(handOver);
  }

  /** Starts a waiting hand-over now, even out of turn. */
  start(handOver: HandOver): void {
    const start = this.#waiting.get(handOver);
    if (start === undefined) return;
    this.#waiting.delete(handOver);
    this.#turns.add(handOver);
    this.#with.timers.after(TURN_MS, () => {
      if (handOver.flush === undefined) this.leave(handOver);
    });
    start();
  }

  /** Gives up the hand-over's place in the queue, or its turn. */
  leave(handOver: HandOver): void {
    this.#waiting.delete(handOver);
    this.#turns.delete(handOver);
    this.#advance();
  }

  /** Waits until the flush has succeeded or its hand-over has ended. False: time ran out. */
  async waitFor(handOver: HandOver, flush: Promise<boolean>): Promise<boolean> {
    const { clock, timers } = this.#with;
    const [{ limitMs }, number] = [this, ++this.#lastNumber];
    if (this.atOnce !== undefined) this.#turns.add(handOver);
    for (let restMs = limitMs; restMs > 0;) {
      const ended = await limited(flush, timers, restMs, handOver.ending.signal);
      if (ended.kind === "answered" && ended.value) this.#noteSuccess(number);
      if (ended.kind !== "timedOut") return true;
      const ahead = this.#successes.findLast((success) => success.number < number);
      restMs = (ahead?.atMs ?? -Infinity) + limitMs - clock.nowMs();
    }
    return false;
  }

  #noteSuccess(number: number): void {
    // Flushes that all run at once wait for none of the others.
    if (this.atOnce === Infinity) return;
    const atMs = this.#with.clock.nowMs();
    while ((this.#successes[0]?.atMs ?? atMs) < atMs - this.limitMs) this.#successes.shift();
    while ((this.#successes.at(-1)?.number ?? 0) > number) this.#successes.pop();
    this.#successes.push({ number, atMs });
  }

  #advance(): void {
    for (const handOver of this.#waiting.keys()) {
      if (this.#turns.size >= (this.atOnce ?? Infinity)) return;
      this.start(handOver);
    }
  }
}
