/**
 * How long a leader may hold a shard's log time, because it is behind (law 51) or because all
 * its nodes are silent (law 59). Both causes share one minute, and each shard has its own.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import { HOLD_MS_MAX } from "../../../../common/base/time/lease-timing.ts";

/** It takes so many times as long to earn a hold back, which bounds the share of held time. */
const EARNING_FACTOR = 4;

const NONE: ReadonlySet<GroupId> = new Set();

export class HeldTime {
  /** How long the log time of any shard has been held since the start. */
  heldMs = 0;
  /** By group: the held time that has not been earned back. */
  readonly #usedMs = new Map<GroupId, number>();
  #tickedAtMs: number;

  constructor(nowMs: number) {
    this.#tickedAtMs = nowMs;
  }

  /** Returns those of the shards whose log time stands still until the next tick. */
  tick(wanted: ReadonlySet<GroupId>, nowMs: number, plannedMs: number): ReadonlySet<GroupId> {
    const passedMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    for (const [group, usedMs] of this.#usedMs) {
      if (wanted.has(group)) continue;
      if (usedMs <= passedMs / EARNING_FACTOR) this.#usedMs.delete(group);
      else this.#usedMs.set(group, usedMs - passedMs / EARNING_FACTOR);
    }
    const held = [...wanted].filter((group) => (this.#usedMs.get(group) ?? 0) < HOLD_MS_MAX);
    if (held.length === 0) return NONE;
    // Log time gains at most two intervals in a tick, so that is all that a hold takes from it.
    const takenMs = Math.min(passedMs, 2 * plannedMs);
    for (const group of held) this.#usedMs.set(group, (this.#usedMs.get(group) ?? 0) + takenMs);
    this.heldMs += takenMs;
    return new Set(held);
  }
}
