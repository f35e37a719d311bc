/**
 * Tells when a leader is behind with its renewals, and so holds its log time (law 51). A renewal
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

/** The present or the last stretch in which a shard's leader was behind, with its longest wait. */
interface Spell {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly worstMs: number;
}

interface Watched {
  /** Oldest first: the last index at each tick, until it has been applied. */
  readonly marks: readonly { readonly index: number; readonly atMs: number }[];
  readonly spell: Spell;
}

const NEVER: Spell = { fromMs: -Infinity, untilMs: -Infinity, worstMs: 0 };

export class OwnDelay {
  /** How long a renewal waited at the last tick. 0 if this server leads no shard with sessions. */
  waitMs = 0;
  readonly #shortestLeaseMs: () => number;
  #shards = new Map<GroupId, Watched>();
  #tickedAtMs: number;

  constructor(nowMs: number, shortestLeaseMs: () => number) {
    this.#tickedAtMs = nowMs;
    this.#shortestLeaseMs = shortestLeaseMs;
  }

  /** The longest wait, once it has been behind for longer than a single pause would explain. */
  get lastingWaitMs(): number | undefined {
    const nowMs = this.#tickedAtMs;
    const waitsMs = [...this.#shards.values()].flatMap(({ spell }) =>
      nowMs < spell.untilMs && nowMs - spell.fromMs > GRACE_MS ? spell.worstMs : [],
    );
    return waitsMs.length > 0 ? Math.round(Math.max(...waitsMs)) : undefined;
  }

  /** Returns the shards in which it is behind. One whose commits hang holds no other (law 41). */
  tick(led: readonly LedShard[], { nowMs, plannedMs, queuedMs }: Tick): GroupId[] {
    const sharedMs = Math.max(nowMs - this.#tickedAtMs - plannedMs, queuedMs);
    const before = this.#shards;
    this.#tickedAtMs = nowMs;
    this.waitMs = 0;
    if (led.length + before.size === 0) return [];
    this.#shards = new Map();
    for (const { appliedIndex, group, lastIndex } of led) {
      const known = before.get(group);
      const marks = known?.marks.filter(({ index }) => index > appliedIndex) ?? [];
      if (lastIndex > (marks.at(-1)?.index ?? appliedIndex))
        marks.push({ index: lastIndex, atMs: nowMs });
      // A pause has aged the queue and the entries too, so the waits are not added up.
      const waitMs = Math.max(sharedMs, nowMs - (marks[0]?.atMs ?? nowMs));
      const isLong = waitMs >= WAIT_MS_MIN && waitMs >= LEASE_SHARE * this.#shortestLeaseMs();
      const spell = known?.spell ?? NEVER;
      this.#shards.set(group, { marks, spell: isLong ? extended(spell, nowMs, waitMs) : spell });
      this.waitMs = Math.max(this.waitMs, waitMs);
    }
    return [...this.#shards].flatMap(([group, { spell }]) => (nowMs < spell.untilMs ? group : []));
  }
}

/** The renewals that nodes have kept back come only after the late answers, so a spell lasts. */
function extended({ fromMs, untilMs, worstMs }: Spell, nowMs: number, waitMs: number): Spell {
  const isNew = nowMs - waitMs > untilMs;
  return {
    fromMs: isNew ? nowMs : fromMs,
    untilMs: Math.max(untilMs, nowMs + Math.min(waitMs, GRACE_MS)),
    worstMs: Math.max(isNew ? 0 : worstMs, waitMs),
  };
}
