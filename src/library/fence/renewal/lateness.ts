/**
 * Whether a shard answers this node's renewals late, which the node measures by itself (law 51).
 * While it does, renewals go first: reports and watch restarts each keep to one in `shareMs`.
 */

import type { Clock, Timers } from "../../client/ports.ts";
import { sleep } from "../../client/wait.ts";

/** A third of the renewal interval is late, within these bounds. */
const LATE_MS = { min: 500, max: 1_100 };
/** Half of a lease, within these bounds. The upper one is half of a session. */
const SHARE_MS = { min: 2_000, max: 5_000 };

/** How often one who waits for its turn looks whether renewals are in time again. */
const LOOK_MS = 250;

export class Lateness {
  /** While renewals are late, each other kind of message is sent at most this often. */
  shareMs: number = SHARE_MS.max;
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** When the open call becomes late. Infinity: none is open. */
  #lateAtMs = Infinity;
  /** A call that was late counts until then, or until one is answered in time. */
  #lateUntilMs = -Infinity;

  constructor({ clock, timers }: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** The open renewal is late, or else the last one was. */
  get isLate(): boolean {
    const nowMs = this.#clock.nowMs();
    return nowMs < this.#lateUntilMs || nowMs >= this.#lateAtMs;
  }

  /** Another call has failed, so the next renewal will probably be late too. */
  expect(): void {
    this.#lateUntilMs = this.#clock.nowMs() + this.shareMs;
  }

  /** Waits until a message may follow the last of its kind, or `isUrgent` says that it must. */
  async untilTurn(lastAtMs: number, signal: AbortSignal, isUrgent?: () => boolean): Promise<void> {
    while (this.isLate && isUrgent?.() !== true && !signal.aborted) {
      const leftMs = lastAtMs + this.shareMs - this.#clock.nowMs();
      if (leftMs < 1) return;
      await sleep(this.#timers, Math.min(leftMs, LOOK_MS), signal);
    }
  }

  /** A renewal leaves, or the call that opens the session. */
  onSent({ intervalMs, leaseMs }: { readonly intervalMs: number; readonly leaseMs: number }): void {
    this.#lateAtMs = this.#clock.nowMs() + within(LATE_MS, intervalMs / 3);
    this.shareMs = within(SHARE_MS, leaseMs / 2);
  }

  onEnded(): void {
    if (this.#clock.nowMs() >= this.#lateAtMs) this.expect();
    else this.#lateUntilMs = -Infinity;
    this.#lateAtMs = Infinity;
  }
}

function within({ max, min }: typeof LATE_MS, ms: number): number {
  return Math.min(max, Math.max(min, ms));
}
