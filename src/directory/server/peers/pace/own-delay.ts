/**
 * Tells when a leader is behind with its renewals, so that it holds its log time (law 51). A renewal
 * waits for the event loop, for its turn among the calls, and for its entry to be applied. These
 * waits are measured on the clock, so they also show a CPU limit and followers that are behind.
 * What the nodes do is no evidence, because nodes that are silent together may be dead.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import { GRACE_MS } from "../../../../common/base/time/lease-timing.ts";

/** A renewal that waits for this share of the shortest lease makes its leader behind. */
const LEASE_SHARE = 1 / 5;
/** A shorter wait never does. */
const WAIT_MS_MIN = 500;

/** A shard with sessions that this server leads. */
export interface LedShard {
  readonly group: GroupId;
  readonly lastIndex: number;
  readonly appliedIndex: number;
}

interface Tick {
  readonly nowMs: number;
  /** How long after the last one it was due. */
  readonly plannedMs: number;
  /** How long the oldest lease call has waited for its turn. */
  readonly queuedMs: number;
}

export class OwnDelay {
  /** How long a renewal waited at the last tick. 0 if this server leads no shard with sessions. */
  waitMs = 0;
  readonly #shortestLeaseMs: () => number;
  /** By shard, oldest first: the last index at each tick, until it has been applied. */
  #unapplied = new Map<GroupId, readonly { readonly index: number; readonly atMs: number }[]>();
  #tickedAtMs: number;
  /** The present or the last stretch in which it was behind, with its longest wait. */
  #spell = { fromMs: -Infinity, untilMs: -Infinity, worstMs: 0 };

  constructor(nowMs: number, shortestLeaseMs: () => number) {
    this.#tickedAtMs = nowMs;
    this.#shortestLeaseMs = shortestLeaseMs;
  }

  /** The longest wait, once it has been behind for longer than a single pause would explain. */
  get lastingWaitMs(): number | undefined {
    const { fromMs, untilMs, worstMs } = this.#spell;
    const isLasting = this.#tickedAtMs < untilMs && this.#tickedAtMs - fromMs > GRACE_MS;
    return isLasting ? Math.round(worstMs) : undefined;
  }

  /** Returns whether it is behind. */
  tick(led: readonly LedShard[], { nowMs, plannedMs, queuedMs }: Tick): boolean {
    const passedMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    const oldestMs = this.#oldestUnappliedMs(led, nowMs);
    // A pause has aged the queue and the entries too, so the waits are not added up.
    this.waitMs = led.length === 0 ? 0 : Math.max(passedMs - plannedMs, queuedMs, nowMs - oldestMs);
    if (this.waitMs >= WAIT_MS_MIN && this.waitMs >= LEASE_SHARE * this.#shortestLeaseMs())
      this.#extendSpell(nowMs);
    return led.length > 0 && nowMs < this.#spell.untilMs;
  }

  /** The renewals that nodes have kept back come only after the late answers, so a spell lasts. */
  #extendSpell(nowMs: number): void {
    const { fromMs, untilMs, worstMs } = this.#spell;
    const isNew = nowMs - this.waitMs > untilMs;
    this.#spell = {
      fromMs: isNew ? nowMs : fromMs,
      untilMs: Math.max(untilMs, nowMs + Math.min(this.waitMs, GRACE_MS)),
      worstMs: Math.max(isNew ? 0 : worstMs, this.waitMs),
    };
  }

  #oldestUnappliedMs(led: readonly LedShard[], nowMs: number): number {
    const before = this.#unapplied;
    if (led.length + before.size === 0) return nowMs;
    this.#unapplied = new Map();
    let oldestMs = nowMs;
    for (const { appliedIndex, group, lastIndex } of led) {
      const marks = before.get(group)?.filter(({ index }) => index > appliedIndex) ?? [];
      if (lastIndex > (marks.at(-1)?.index ?? appliedIndex))
        marks.push({ index: lastIndex, atMs: nowMs });
      this.#unapplied.set(group, marks);
      oldestMs = Math.min(oldestMs, marks[0]?.atMs ?? nowMs);
    }
    return oldestMs;
  }
}
