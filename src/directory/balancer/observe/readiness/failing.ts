/**
 * The ranges that count as failing on a node, given those that it has named as unready (law 39).
 */

import type { Session, ShardState } from "../../../machine/shard/state.ts";
import type { Condition } from "../blame/condition.ts";
import type { Asks } from "./asks.ts";
import type { Unready } from "./fitness.ts";
import { forTerminals, heldCount, ownedRecord, type Source } from "./source.ts";

/** A node on Heartbeat repeats its unready ranges at least every 5 s. */
export const UNREADY_LIFE_MS = 15_000;

/** All that a node on Heartbeat says about its readiness. */
export interface UnreadyList {
  readonly ranges: readonly Omit<Unready, "isSlow">[];
  /** The list is full, so the node's other ranges may be unready too. */
  readonly isCutShort: boolean;
}

interface Judged {
  readonly session: Session;
  readonly condition: Condition;
  readonly asks: Asks;
}

export function failingNow(
  shard: ShardState,
  { asks, condition: { failing, orders }, session }: Judged,
  named: readonly Unready[],
): Unready[] {
  const overdue = orders?.overdue.filter((one) => ownedRecord(shard, session, one)) ?? [];
  if (failing.size + named.length + overdue.length === 0) return [];
  // A range that the node has stopped in order to hand it over has not recovered.
  const leaving = [...failing.values()].filter(
    ({ rangeId }) => asks.standing.has(rangeId) || shard.rangesById.get(rangeId)?.status.successor,
  );
  // A listener that rejects when its signal aborts has still only been too slow.
  const givenUp = leaving.filter((one) => one.overdue === "load");
  const all = [...leaving, ...named, ...givenUp, ...overdue];
  return [...new Map(all.map((one) => [one.rangeId, one])).values()];
}

/** The ranges of the keyspace that the list does not name count as ready. */
export function noteUnready(
  { nowMs, shard }: Source,
  judged: Judged & { readonly keyspaceId: number },
  { isCutShort, ranges }: UnreadyList,
): void {
  const { condition, keyspaceId, session } = judged;
  const named = ranges
    .filter((one) => ownedRecord(shard, session, one)?.keyspaceId === keyspaceId)
    .map((one) => ({ ...one, why: forTerminals(one.why), isSlow: false }));
  const held = heldCount(session, keyspaceId);
  const unready = isCutShort && named.length > 0 ? held : Math.min(held, named.length);
  const counts = { ready: held - unready, preparing: 0, unready };
  condition.noteReport(counts, failingNow(shard, judged, named), isCutShort, nowMs);
}
