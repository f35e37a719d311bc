/**
 * Pauses V8's optimizing compiler while a CPU limit stops this process (law 51). A failover runs
 * code that was cold, and compiling it in the background would take half of the limit just when the
 * renewals need all of it. The pause is bounded, because compiling pays off under lasting load.
 */

import { setFlagsFromString } from "node:v8";

/** A tick this late, with so small a share of the time spent working, shows a stop. */
const STOPPED = { lateMsMin: 60, cpuShareMax: 0.3 };
/** A pause lasts for so long after the last stop. */
const AFTER_MS = 4_000;
export const PAUSE_MS_MAX = 20_000;
/** It takes so many times as long to earn a pause back. */
const EARNING_FACTOR = 2;

export interface CompileHost {
  readonly nowMs: () => number;
  /** Of all threads, since the start of the process. */
  readonly cpuMs: () => number;
  readonly setCompiling: (isOn: boolean) => void;
}

const V8: CompileHost = {
  nowMs: () => performance.now(),
  cpuMs: () => {
    const { system, user } = process.cpuUsage();
    return (system + user) / 1_000;
  },
  setCompiling: (isOn) => {
    // Measured on Node 20 only. Later versions of V8 have a second compiler.
    if (process.versions.v8.startsWith("11.3."))
      setFlagsFromString(isOn ? "--turbofan" : "--no-turbofan");
  },
};

export class CompilePause {
  readonly #host: CompileHost;
  #last: { readonly atMs: number; readonly cpuMs: number };
  #untilMs = -Infinity;
  #leftMs = PAUSE_MS_MAX;
  #isPaused = false;

  constructor(host: CompileHost = V8) {
    this.#host = host;
    this.#last = { atMs: host.nowMs(), cpuMs: host.cpuMs() };
  }

  /** `plannedMs` is how long after the last tick this one was due. */
  tick(plannedMs: number): void {
    const now = { atMs: this.#host.nowMs(), cpuMs: this.#host.cpuMs() };
    const passedMs = now.atMs - this.#last.atMs;
    const usedMs = now.cpuMs - this.#last.cpuMs;
    this.#last = now;
    const gainedMs = this.#isPaused ? -passedMs : passedMs / EARNING_FACTOR;
    this.#leftMs = Math.min(PAUSE_MS_MAX, this.#leftMs + gainedMs);
    const wasStopped =
      passedMs - plannedMs >= STOPPED.lateMsMin && usedMs < STOPPED.cpuShareMax * passedMs;
    if (wasStopped && (this.#isPaused || this.#leftMs >= AFTER_MS))
      this.#untilMs = now.atMs + Math.min(AFTER_MS, this.#leftMs);
    const isPaused = now.atMs < this.#untilMs;
    if (isPaused !== this.#isPaused) this.#host.setCompiling(!isPaused);
    this.#isPaused = isPaused;
  }
}
