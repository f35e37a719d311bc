/**
 * How often a client may check a silent connection (law 51). A check costs a slow server a status
 * read and perhaps a handshake, so all channels of a client share one budget: two checks in a row,
 * and then one in 10 s. A check that finds a forgotten connection, or a server with time for the
 * probe, is free. A storage node also waits as long as its lease allows before it begins one.
 */

import type { Clock } from "../ports.ts";

const CHECK_EVERY_MS = 10_000;
/** One check is enough to find forgotten connections, so the next waits until it has had time. */
const APART_MS = 2_500;
/** A renewal leaves when this share of the lease is left. */
const LEASE_SHARE = 2 / 3;
/** What a check and a second try may take of that, with the guard time. */
const CHECK_MS = 3_000;
/** A failover on little CPU is mostly over by then, and dials would only prolong it. */
const PATIENCE_MS_MAX = 3_500;
/** A lease counts for so many times its duration after its last renewal. */
const LEASES_REMEMBERED = 2;

/** After a dial that turns out to be needless, no check begins for so long. */
const NEEDLESS_PAUSE_MS = 20_000;

export class CheckBudget {
  readonly #clock: Clock;
  #fullAtMs = -Infinity;
  #heardAtMs = -Infinity;
  #spentAtMs = -Infinity;
  /** The shortest that is being renewed. */
  #lease = { ms: 0, untilMs: -Infinity };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long a silence lasts at least before a check. It is 0 unless the client renews leases. */
  get patienceMs(): number {
    const { ms, untilMs } = this.#lease;
    if (ms === 0 || this.#clock.nowMs() >= untilMs) return 0;
    return Math.max(0, Math.min(PATIENCE_MS_MAX, LEASE_SHARE * ms - CHECK_MS));
  }

  /** A renewal leaves, with what its lease has left as its timeout. */
  noteLease(ms: number): void {
    const nowMs = this.#clock.nowMs();
    if (ms > this.#lease.ms && nowMs < this.#lease.untilMs) return;
    this.#lease = { ms, untilMs: nowMs + LEASES_REMEMBERED * ms };
  }

  noteHeard(): void {
    this.#heardAtMs = this.#clock.nowMs();
  }

  /**
   * The earliest time for a check. The second of the two is kept for a client that hears no server
   * at all, so that a frozen server cannot use it up.
   */
  nextAtMs(silentSinceMs: number): number {
    const atMs = this.#fullAtMs - (this.#heardAtMs > silentSinceMs ? 0 : CHECK_EVERY_MS);
    return Math.max(atMs, this.#spentAtMs + APART_MS);
  }

  spend(): void {
    this.#spentAtMs = this.#clock.nowMs();
    this.#fullAtMs = Math.max(this.#fullAtMs, this.#spentAtMs) + CHECK_EVERY_MS;
  }

  /** The probe was answered before the dial, or the connection was really forgotten. */
  refund(): void {
    this.#spentAtMs = -Infinity;
    this.#fullAtMs -= CHECK_EVERY_MS;
  }

  /** The old connection has answered after a dial, so its server is only slow. */
  noteNeedlessDial(): void {
    const atMs = this.#clock.nowMs() + NEEDLESS_PAUSE_MS + CHECK_EVERY_MS;
    this.#fullAtMs = Math.max(this.#fullAtMs, atMs);
  }
}
