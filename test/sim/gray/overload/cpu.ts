/**
 * The one thread of a server, under a CPU limit. Everything that reaches the process waits for it,
 * in the order of a real server's event loop: due timers, what peers and the disk have sent, a
 * slice of calls with lease traffic first, the newest handshake, and what was to run after reading.
 * As under Linux's scheduler, the process runs at full speed until its quota is spent, and then
 * stands still until a later period.
 */

import type { MonotonicMs } from "../../../../src/common/base/brands.ts";
import type { Clock, Timers } from "../../../../src/directory/replica/ports.ts";
import {
  SLICE_MS,
  SLICE_MS_MAX,
} from "../../../../src/directory/server/transport/grpc/call-slices.ts";
import type { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";

export interface Job {
  /** Is asked when the job's turn has come. */
  readonly costMs: () => number;
  readonly run: () => void;
  /** Set for lease traffic: when it arrived. */
  readonly leaseCallAtMs?: number | undefined;
}

const PHASES = ["timers", "inputs", "calls", "handshakes", "afterReading"] as const;
const FREE = (): number => 0;

export class Cpu implements Clock, Timers {
  /** The share of a core that the process may use. */
  share = 1;
  usedMs = 0;
  readonly #world: VirtualClock;
  readonly #periodMs: number;
  readonly #waiting: Record<(typeof PHASES)[number], Job[]> = {
    timers: [],
    inputs: [],
    calls: [],
    handshakes: [],
    afterReading: [],
  };
  #phase = 0;
  #sliceEndMs = 0;
  /** When the last slice ended, if it left calls waiting. */
  #leftWaitingAtMs: number | undefined;
  /** What is left of the present phase. */
  #batch: Job[] = [];
  /** Work that has been done, and has not yet taken its time. */
  #owedMs = 0;
  #quota = { leftMs: 0, period: 0 };
  #isBusy = false;
  #state: "running" | "frozen" | "killed" = "running";

  constructor(world: VirtualClock, periodMs: number) {
    this.#world = world;
    this.#periodMs = periodMs;
  }

  get isKilled(): boolean {
    return this.#state === "killed";
  }

  get leaseDelayMs(): number {
    const oldest = this.#waiting.calls.find((one) => one.leaseCallAtMs !== undefined);
    return this.nowMs() - (oldest?.leaseCallAtMs ?? this.nowMs());
  }

  nowMs(): MonotonicMs {
    return this.#world.nowMs();
  }

  after(delayMs: number, run: () => void): () => void {
    let isCancelled = false;
    const job = { costMs: FREE, run: () => void (isCancelled || run()) };
    const cancel = this.#world.after(delayMs, () => this.#add("timers", job));
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  afterReading(run: () => void): void {
    this.#waiting.afterReading.push({ costMs: FREE, run });
    this.#wake();
  }

  soon(run: () => void): void {
    this.afterReading(run);
  }

  /** A peer or the disk has sent something. */
  receive(costMs: number, run: () => void): void {
    this.#add("inputs", { costMs: () => costMs, run });
  }

  call(call: Job, isLeaseTraffic: boolean): void {
    this.#add("calls", { ...call, leaseCallAtMs: isLeaseTraffic ? this.nowMs() : undefined });
  }

  accept(handshake: Job): void {
    this.#add("handshakes", handshake);
  }

  /** The running job has done so much more work. */
  spend(costMs: number): void {
    this.#owedMs += costMs;
  }

  freeze(): void {
    if (!this.isKilled) this.#state = "frozen";
  }

  thaw(): void {
    if (!this.isKilled) this.#state = "running";
    this.#wake();
  }

  kill(): void {
    this.#state = "killed";
  }

  /** The caller is in an event of its own, so an idle process can begin at once. */
  #add(phase: (typeof PHASES)[number], job: Job): void {
    if (this.isKilled) return;
    this.#waiting[phase].push(job);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#step();
  }

  #wake(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#world.after(0, () => this.#step());
  }

  /** Each job is an event of its own, so that promises settle between two. */
  #step(): void {
    const job = this.#state === "running" ? this.#next() : undefined;
    if (job === undefined) return void (this.#isBusy = false);
    const run = (): void => {
      if (this.#state === "running") job.run();
      else this.#batch.unshift({ costMs: FREE, run: job.run });
      if (this.#batch.length > 0 || PHASES.some((one) => this.#waiting[one].length > 0))
        this.#world.after(0, () => this.#step());
      else this.#isBusy = false;
    };
    const waitMs = this.#timeFor(this.#owedMs + job.costMs());
    this.#owedMs = 0;
    if (waitMs === 0) run();
    else this.#world.after(waitMs, run);
  }

  #next(): Job | undefined {
    const { calls } = this.#waiting;
    if (
      this.#batch.length === 0 &&
      PHASES[this.#phase] === "calls" &&
      this.nowMs() < this.#sliceEndMs
    )
      this.#batch = takeFirst(calls, true);
    for (let tries = 0; tries < PHASES.length && this.#batch.length === 0; tries++) {
      if (PHASES[this.#phase] === "calls")
        this.#leftWaitingAtMs = calls.length > 0 ? this.nowMs() : undefined;
      this.#phase = (this.#phase + 1) % PHASES.length;
      const phase = PHASES[this.#phase] ?? "timers";
      const restMs = this.nowMs() - (this.#leftWaitingAtMs ?? this.nowMs());
      this.#sliceEndMs = this.nowMs() + Math.min(Math.max(SLICE_MS, restMs), SLICE_MS_MAX);
      this.#batch =
        phase === "calls"
          ? [...takeFirst(calls, false), ...takeFirst(calls, true)]
          : this.#waiting[phase].splice(phase === "handshakes" ? -1 : 0);
    }
    return this.#batch.shift();
  }

  /** How long so much work takes from now on. */
  #timeFor(costMs: number): number {
    if (costMs === 0) return 0;
    this.usedMs += costMs;
    const [nowMs, quotaMs] = [this.nowMs(), this.share * this.#periodMs];
    const period = Math.floor(nowMs / this.#periodMs);
    const leftMs = (period > this.#quota.period ? quotaMs : this.#quota.leftMs) - costMs;
    const periods = Math.max(0, Math.ceil(-leftMs / quotaMs));
    this.#quota = { leftMs: leftMs + periods * quotaMs, period: period + periods };
    return Math.max(
      costMs,
      (period + periods) * this.#periodMs - nowMs + (periods > 0 ? 0.001 : 0),
    );
  }
}

/** Takes the oldest call of this kind, or else the oldest of the other. */
function takeFirst(calls: Job[], isLeaseTraffic: boolean): Job[] {
  const at = calls.findIndex((one) => (one.leaseCallAtMs !== undefined) === isLeaseTraffic);
  return calls.splice(Math.max(0, at), 1);
}
