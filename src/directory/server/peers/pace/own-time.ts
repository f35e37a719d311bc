/**
 * The time for which this process was running, and the pauses that are left out of it. Disks and
 * peers are timed by it, so that a server does not count its own pause against them (law 43).
 */

import type { Clock } from "../../../replica/ports.ts";
import { Delays } from "./delays.ts";

/** A tick that is later than this shows a pause. */
const PAUSE_MS = 50;
/** So many requests within a second make a server busy, and it stays so for a while. */
const BUSY_REQUESTS = 100;
const BUSY_MS = 3_000;
/** So many pauses, of so much time together, make a suspect, if the last one is recent. */
const SUSPECT = { count: 3, ms: 3_000, lastWithinMs: 1_000 };

export interface Load {
  /** Counts what this server has been asked to do since its start. */
  readonly requests: number;
  /** Each is read once a second even when nobody asks. */
  readonly groups: number;
}

export class OwnTime {
  readonly #clock: Clock;
  readonly #tickMs: number;
  readonly #pauses = new Delays();
  /** The pauses that load does not explain. */
  readonly #idlePauses = new Delays();
  #tickedAtMs: number;
  #ranMs = 0;
  #sleepTicks = 1;
  #counted = { atMs: 0, requests: 0 };
  #busyAtMs = -Infinity;
  #lateAtMs = -Infinity;

  constructor(clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#tickMs = tickMs;
    this.#tickedAtMs = clock.nowMs();
  }

  /** From one tick to the next, it advances by at most one tick interval more than was planned. */
  nowMs(): number {
    const advanceMaxMs = (this.#sleepTicks + 1) * this.#tickMs;
    return this.#ranMs + Math.min(this.#clock.nowMs() - this.#tickedAtMs, advanceMaxMs);
  }

  /** The next tick may come only after this many intervals. */
  sleep(ticks: number): void {
    this.#sleepTicks = ticks;
  }

  /** A sleep could hide a short pause, so a server that is busy or has paused takes none. */
  get maySleep(): boolean {
    return this.#tickedAtMs - this.#busyAtMs >= BUSY_MS && this.pausedMs === 0;
  }

  tick({ groups, requests }: Load, plannedMs: number): void {
    const atMs = this.#clock.nowMs();
    const lateMs = atMs - this.#tickedAtMs - plannedMs;
    this.#ranMs = this.nowMs();
    this.#tickedAtMs = atMs;
    this.#sleepTicks = 1;
    if (requests - this.#counted.requests >= BUSY_REQUESTS + 2 * groups) this.#busyAtMs = atMs;
    if (atMs - this.#counted.atMs >= 1_000) this.#counted = { atMs, requests };
    if (lateMs >= this.#tickMs / 2) this.#lateAtMs = atMs;
    if (lateMs < PAUSE_MS) return;
    this.#pauses.add(atMs, lateMs);
    if (!this.isOverloaded) this.#idlePauses.add(atMs, lateMs);
  }

  /** Its ticks are late because of its load, which would only follow its groups elsewhere. */
  get isOverloaded(): boolean {
    return this.#tickedAtMs - Math.min(this.#busyAtMs, this.#lateAtMs) < BUSY_MS;
  }

  /** The sum of the remembered pauses. */
  get pausedMs(): number {
    return this.#pauses.total(this.#tickedAtMs).ms;
  }

  /** The same, if the process keeps pausing without a load that explains it. */
  get suspectMs(): number | undefined {
    const sinceMs = this.#tickedAtMs - (this.#idlePauses.last?.endedMs ?? -Infinity);
    if (sinceMs > SUSPECT.lastWithinMs || this.isOverloaded) return undefined;
    const { count, ms } = this.#idlePauses.total(this.#tickedAtMs);
    return count >= SUSPECT.count && ms >= SUSPECT.ms ? ms : undefined;
  }
}
