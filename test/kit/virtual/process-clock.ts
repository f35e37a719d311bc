/**
 * The time of one simulated process: a clock that runs at a rate of its own, and a gate through
 * which everything reaches the process. While it is paused whatever comes (timers, answers, frames)
 * waits, in order; once it is killed nothing comes any more.
 *
 * It implements Clock and Timers over the true time of a VirtualClock.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { MonotonicMs } from "../../../src/common/base/brands.ts";
import { type OptionCheck, optionCheck } from "../../../src/common/base/text/unknown-options.ts";
import type { Clock, Timers } from "../../../src/directory/replica/ports.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

const warnOfUnknown: OptionCheck = optionCheck<
  NonNullable<ConstructorParameters<typeof ProcessClock>[1]>
>("ProcessClock", { rate: true, startMs: true, onRan: true });

/** Timers are never early by the process's own clock, whatever the rounding. */
const LATE_MS = 0.001;

/** One turn of Node's event loop runs these in this order. */
type Turn = Record<"timers" | "inputs" | "afterReading", (() => void)[]>;

export class ProcessClock implements Clock, Timers {
  readonly #world: VirtualClock;
  #rate: number;
  /** A moment at which both readings are known; the rate holds from there on. */
  #anchor: { readonly worldMs: number; readonly ownMs: number };
  /** Each sets a waiting timer anew, which a faster clock would let come late. */
  readonly #armed = new Set<() => void>();
  #state: "running" | "paused" | "suspended" | "killed" = "running";
  #held: (() => void)[] = [];
  /** What waits for the next turn of a blocked event loop, by its phase. */
  #turn: Turn | undefined;
  #runCount = 0;
  readonly #onRan: () => void;

  /**
   * A clock that shows `startMs` now and advances `rate` ms in each ms of true time. `onRan` is
   * called whenever something has run in the process; its promises may not have settled yet.
   */
  constructor(
    world: VirtualClock,
    options: {
      readonly rate?: number;
      readonly startMs?: number;
      readonly onRan?: () => void;
    } = {},
  ) {
    warnOfUnknown(options);
    this.#world = world;
    this.#onRan = options.onRan ?? ((): void => {});
    this.#rate = options.rate ?? 1;
    this.#anchor = { worldMs: world.nowMs(), ownMs: options.startMs ?? world.nowMs() };
  }

  /** How fast it runs against true time. */
  get rate(): number {
    return this.#rate;
  }

  /** Whether the process is paused, so that neither its callbacks nor its promises run. */
  get isPaused(): boolean {
    return this.#state === "paused" || this.#state === "suspended";
  }

  /** How many callbacks have run in the process. */
  get runCount(): number {
    return this.#runCount;
  }

  get isKilled(): boolean {
    return this.#state === "killed";
  }

  nowMs(): MonotonicMs {
    const { worldMs, ownMs } = this.#anchor;
    const elapsedMs = this.#state === "suspended" ? 0 : this.#world.nowMs() - worldMs;
    return (ownMs + elapsedMs * this.#rate) as MonotonicMs;
  }

  after(delayMs: number, run: () => void): () => void {
    const dueMs = this.nowMs() + delayMs;
    let isCancelled = false;
    let cancel: () => void = () => {};
    const arm = (waitMs: number): void => {
      this.#armed.add(hasten);
      cancel = this.#world.after(waitMs / this.#rate + LATE_MS, () => {
        this.#armed.delete(hasten);
        this.#enterAs("timers", fire);
      });
    };
    const hasten = (): void => {
      cancel();
      arm(Math.max(0, dueMs - this.nowMs()));
    };
    const fire = (): void => {
      if (isCancelled) return;
      const leftMs = dueMs - this.nowMs();
      // The clock has been slowed down or suspended meanwhile.
      if (leftMs > 0) arm(leftMs);
      else run();
    };
    arm(delayMs);
    return () => {
      isCancelled = true;
      this.#armed.delete(hasten);
      cancel();
    };
  }

  afterReading(run: () => void): void {
    this.#world.afterReading(() => this.#enterAs("afterReading", run));
  }

  soon(run: () => void): void {
    this.#world.soon(() => this.#enterAs("afterReading", run));
  }

  /** Resolves when so much time has passed for the process. */
  passing(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve));
  }

  /** Runs in the process: now, when it resumes, or never if it has ended. */
  enter(run: () => void): void {
    this.#enterAs("inputs", run);
  }

  /**
   * Blocks the event loop for so long, and then runs one turn of it as Node does: first the timers
   * that fell due, although answers may have come before them. Resolves after that turn. One call
   * at a time.
   */
  async block(ms: number): Promise<void> {
    assert(this.#turn === undefined, "the event loop is not blocked yet");
    const turn: Turn = { timers: [], inputs: [], afterReading: [] };
    const passing = (waitMs: number): Promise<void> =>
      new Promise((resolve) => void this.#world.after(waitMs, resolve));
    this.#turn = turn;
    await passing(ms);
    for (const phase of [turn.timers, turn.inputs, turn.afterReading]) {
      // Each is an event of its own, so that promises settle between two. The list may grow.
      for (const run of phase) {
        this.#run(run);
        await passing(0);
      }
      phase.length = 0;
    }
    this.#turn = undefined;
    for (const run of [...turn.timers, ...turn.inputs]) this.#world.after(0, () => this.enter(run));
  }

  #enterAs(phase: keyof Turn, run: () => void): void {
    if (this.#turn === undefined) this.#run(run);
    else this.#turn[phase].push(run);
  }

  #run(run: () => void): void {
    if (this.isPaused) {
      this.#held.push(run);
      return;
    }
    if (this.#state !== "running") return;
    this.#runCount++;
    run();
    this.#onRan();
  }

  /** Pauses the process while its clock keeps running, as SIGSTOP does. */
  pause(): void {
    if (this.#state === "running") this.#state = "paused";
  }

  /** Pauses the process and its clock, as a machine suspend does. */
  suspend(): void {
    if (this.#state !== "running") return;
    this.#moveAnchor(0);
    this.#state = "suspended";
  }

  /** Resumes the process. Held-back callbacks run one by one, in their original order. */
  resume(): void {
    if (!this.isPaused) return;
    const isSuspended = this.#state === "suspended";
    if (isSuspended) this.#anchor = { ...this.#anchor, worldMs: this.#world.nowMs() };
    this.#state = "running";
    for (const run of this.#held.splice(0)) this.#world.after(0, () => this.enter(run));
  }

  /** Changes the clock's rate from now on. */
  setRate(rate: number): void {
    assert(rate > 0, "clocks never run backwards");
    const isFaster = rate > this.#rate;
    this.#moveAnchor(0);
    this.#rate = rate;
    if (isFaster) for (const hasten of this.#armed) hasten();
  }

  /** Moves the clock forward by this much. */
  jump(forwardMs: number): void {
    assert(forwardMs >= 0, "a monotonic clock never goes back");
    this.#moveAnchor(forwardMs);
  }

  kill(): void {
    this.#state = "killed";
    this.#held = [];
  }

  #moveAnchor(forwardMs: number): void {
    this.#anchor = { worldMs: this.#world.nowMs(), ownMs: this.nowMs() + forwardMs };
  }
}
