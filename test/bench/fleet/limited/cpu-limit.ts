/**
 * A CPU limit like a container's, which needs no privileges: a process that has used up its share
 * is stopped until it has earned more. What it leaves unused is kept for one period only.
 */

import { cpuMsOf } from "../../../kit/processes/usage.ts";

/** The default of Linux's control groups. */
const PERIOD_MS = 100;
/** Linux reports CPU time in such steps, and a single step must not stop a process by itself. */
const STEP_MS = 10;
const CHECK_MS = 5;

export class CpuLimit {
  /** Of one core. It may be changed at any time. */
  share: number;
  readonly #pid: number;
  readonly #timer = setInterval(() => this.#check(), CHECK_MS);
  #checkedAtMs = performance.now();
  /** The reading of its CPU time above which the process is stopped. */
  #allowedMs = Infinity;
  #isStopped = false;

  constructor(pid: number, share: number) {
    this.#pid = pid;
    this.share = share;
  }

  lift(): void {
    clearInterval(this.#timer);
    this.#setStopped(false);
  }

  #check(): void {
    const [usedMs, nowMs] = [cpuMsOf([this.#pid]), performance.now()];
    if (usedMs === undefined) return clearInterval(this.#timer);
    const earnedMs = this.share * (nowMs - this.#checkedAtMs);
    const savedMsMax = this.share * PERIOD_MS + STEP_MS;
    this.#allowedMs = Math.min(this.#allowedMs + earnedMs, usedMs + savedMsMax);
    this.#checkedAtMs = nowMs;
    this.#setStopped(usedMs > this.#allowedMs);
  }

  #setStopped(isStopped: boolean): void {
    if (isStopped === this.#isStopped || cpuMsOf([this.#pid]) === undefined) return;
    this.#isStopped = isStopped;
    process.kill(this.#pid, isStopped ? "SIGSTOP" : "SIGCONT");
  }
}
