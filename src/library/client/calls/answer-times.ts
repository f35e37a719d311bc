/**
 * What a client has measured of its servers' answers, and the waits that follow from it (law 43).
 * When all servers are slow, it waits longer. A server that is slower than another is asked last.
 */

import type { Clock } from "../ports.ts";
import { LATE_MS, LOOK_MS } from "./own-time.ts";

/** While answers are fast, a server that swallows packets costs at most this much of a call. */
export const ATTEMPT_MS = 2_000;
/** Below the shortest election timeout, so that the hedge is waiting when a new leader is ready. */
export const HEDGE_MS = 500;
/** The longest that a measurement makes an attempt. */
const ATTEMPT_MS_MAX = 20_000;
/** Slower answers start a search for a faster server. One pause can count for as much. */
const SLOW_MS = LOOK_MS + LATE_MS;
/** How often one call finds out whether another server is faster than a slow one. */
const COMPARE_MS = 10_000;
/** A server that another has outrun is asked last for this long, and longer each time. */
const SHUN = { firstMs: 5_000, factor: 4, maxMs: 320_000, memoryMs: 60_000 };

/** Calls that take about the same time. */
export type CallKind = "read" | "mutation" | "lease";

export interface AnswerTime {
  /** Without this process's pauses. */
  readonly ownMs: number;
  readonly elapsedMs: number;
}

const AT_ONCE: AnswerTime = { ownMs: 0, elapsedMs: 0 };

export class AnswerTimes {
  readonly #clock: Clock;
  /** The last good answer of each kind. A kind that has had none goes by the last of all. */
  readonly #last: Partial<Record<CallKind | "any", AnswerTime>> = {};
  /** When an answer was last fast, or two servers were asked for one. */
  readonly #comparedAtMs: Partial<Record<CallKind, number>> = {};
  readonly #shunned = new Map<string, { untilMs: number; readonly forMs: number }>();
  #isTooShort = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Without the caller's pauses. */
  usualMs(kind: CallKind): number {
    return this.#lastOf(kind).ownMs;
  }

  /** A channel's timeout runs during pauses too, so here they count. */
  attemptMs(kind: CallKind): number {
    const leastMs = this.#isTooShort ? 2 * ATTEMPT_MS : ATTEMPT_MS;
    return Math.min(ATTEMPT_MS_MAX, Math.max(leastMs, 3 * this.#lastOf(kind).elapsedMs));
  }

  /** While answers are slow, one call now and then is hedged early. Returns after what time. */
  takeComparison(kind: CallKind): number | undefined {
    const usualMs = this.usualMs(kind);
    if (usualMs <= SLOW_MS) return undefined;
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#comparedAtMs[kind] ??= nowMs) < COMPARE_MS) return undefined;
    this.#comparedAtMs[kind] = nowMs;
    return usualMs / 2;
  }

  noteAnswer(kind: CallKind, address: string, time: AnswerTime): void {
    this.#last[kind] = this.#last.any = time;
    this.#isTooShort = false;
    if (time.ownMs > SLOW_MS) return;
    const nowMs = (this.#comparedAtMs[kind] = this.#clock.nowMs());
    const shunned = kind === "read" ? undefined : this.#shunned.get(address);
    if (shunned !== undefined) shunned.untilMs = Math.min(shunned.untilMs, nowMs);
  }

  /** Attempts run out of time, and no single server is the reason. */
  noteTooShort(): void {
    this.#isTooShort = true;
  }

  /** Another server has answered the same call in a fraction of the time. */
  noteOutrun(address: string): void {
    const nowMs = this.#clock.nowMs();
    for (const [other, { untilMs }] of this.#shunned) {
      if (nowMs - untilMs > SHUN.memoryMs) this.#shunned.delete(other);
    }
    const before = this.#shunned.get(address);
    if (before !== undefined && nowMs < before.untilMs) return;
    const forMs = before ? Math.min(SHUN.maxMs, SHUN.factor * before.forMs) : SHUN.firstMs;
    this.#shunned.set(address, { untilMs: nowMs + forMs, forMs });
  }

  /** These addresses, and those that are to be asked last. */
  withShunned(addresses: ReadonlySet<string>): ReadonlySet<string> {
    if (this.#shunned.size === 0) return addresses;
    const nowMs = this.#clock.nowMs();
    const all = new Set(addresses);
    for (const [address, { untilMs }] of this.#shunned) if (nowMs < untilMs) all.add(address);
    return all;
  }

  #lastOf(kind: CallKind): AnswerTime {
    return this.#last[kind] ?? this.#last.any ?? AT_ONCE;
  }
}
