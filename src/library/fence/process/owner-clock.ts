/**
 * The clock by which an owner counts its leases (law 18). A suspended machine stops its monotonic
 * clock, but no lease: this clock goes on by what the others show to have passed meanwhile.
 *
 *   uptime       counts suspends, where the kernel knows of them; it costs a file to read
 *   wall clock   is set forward after a suspend, and at times for other reasons: on doubt the owner
 *                stops first and renews afterwards
 */

import { endianness, uptime } from "node:os";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import { GUARD_MS } from "../../../common/base/time/lease-timing.ts";

/** The uptime is read at least so often, and at once when the two other clocks disagree. */
const UPTIME_INTERVAL_MS = GUARD_MS / 4;
/** More than what reading one after the other, in whole ms, makes of them. */
const DISAGREEMENT_MS = 10;

/** Clock readings in ms, each from its own origin. */
export interface ClockSources {
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  readonly uptimeMs: () => number;
}

// `hrtime` is kept from the start, so a test runner's fake timers cannot stop a lease's clock. Its
// bigint is not allocated if it goes straight into a typed array.
// Date.now() has no such form: its 16 bytes are all a reading costs.
const NANOS = new BigUint64Array(1);
const HALVES = new Uint32Array(NANOS.buffer);
const [LOW, HIGH] = endianness() === "LE" ? [0, 1] : [1, 0];
const MILLIS = new Float64Array(1);
const { hrtime } = process;

/** Into MILLIS: a fraction that a call answers is allocated, unless the call is inlined. */
function readMonotonic(): void {
  NANOS[0] = hrtime.bigint();
  MILLIS[0] = ((HALVES[HIGH] as number) * 2 ** 32 + (HALVES[LOW] as number)) / 1e6;
}

const PROCESS_CLOCKS: ClockSources = {
  monotonicMs: () => {
    readMonotonic();
    return MILLIS[0] as number;
  },
  wallMs: () => Date.now(),
  uptimeMs: () => uptime() * 1_000,
};

/** The clock for {@link SeatOptions.clock}. It never goes back, and catches up after a suspend. */
export class OwnerClock {
  readonly #sources: ClockSources;
  /** What has passed while the monotonic clock stood still. Only grows. */
  #missedMs = 0;
  /** How far the wall clock was ahead of the monotonic one at the last comparison. */
  #wallLeadMs: number;
  /** The same of the uptime, at its largest. */
  #uptimeLeadMs: number;
  #comparedAtMs: number;
  /** The last reading. A number from the start, so that it is overwritten in place. */
  #readMs = 0;

  constructor(sources: ClockSources = PROCESS_CLOCKS) {
    this.#sources = sources;
    const nowMs = sources.monotonicMs();
    this.#comparedAtMs = nowMs;
    this.#wallLeadMs = sources.wallMs() - nowMs;
    // The uptime first: a pause between the two would for good hide as much of a suspend.
    const uptimeMs = sources.uptimeMs();
    this.#uptimeLeadMs = uptimeMs - sources.monotonicMs();
  }

  nowMs(): MonotonicMs {
    this.#read();
    return this.#readMs as MonotonicMs;
  }

  /** The same as `nowMs() < deadlineMs`, but avoids allocating a number for the result. */
  isBefore(deadlineMs: MonotonicMs): boolean {
    this.#read();
    return this.#readMs < deadlineMs;
  }

  #read(): void {
    const { monotonicMs, wallMs } = this.#sources;
    if (this.#sources === PROCESS_CLOCKS) readMonotonic();
    else MILLIS[0] = monotonicMs();
    const nowMs = MILLIS[0] as number;
    const disagreementMs = Math.abs(wallMs() - nowMs - this.#wallLeadMs);
    const isDue = nowMs - this.#comparedAtMs >= UPTIME_INTERVAL_MS;
    if (isDue || disagreementMs >= DISAGREEMENT_MS) this.#compare();
    this.#readMs = nowMs + this.#missedMs;
  }

  /**
   * The process may be held up between two readings. So the monotonic clock is read on both sides:
   * what could be such a pause does not count as missed.
   */
  #compare(): void {
    const { monotonicMs, uptimeMs, wallMs } = this.#sources;
    const beforeMs = monotonicMs();
    const wall = wallMs();
    const uptimeNowMs = uptimeMs();
    const afterMs = monotonicMs();
    const wallGainMs = wall - afterMs - this.#wallLeadMs;
    const uptimeGainMs = uptimeNowMs - afterMs - this.#uptimeLeadMs;
    const hasJumped = wallGainMs >= DISAGREEMENT_MS;
    const missedMs = Math.max(0, uptimeGainMs, hasJumped ? wallGainMs : 0);
    this.#missedMs += missedMs;
    // What a pause has hidden of a jump is left for the next comparison.
    this.#wallLeadMs = hasJumped ? this.#wallLeadMs + missedMs : wall - beforeMs;
    this.#uptimeLeadMs += Math.max(0, uptimeGainMs);
    this.#comparedAtMs = afterMs;
  }
}
