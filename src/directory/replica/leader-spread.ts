/**
 * Which leadership a server gives to another so that all lead about as many groups: a pure planner,
 * asked by each server for what it leads itself, on what its own replicas know (decision 0016).
 *
 *   1. A group goes only to a server that leads at least two fewer: every move makes the counts
 *      more even, none can be undone by another, and moving ends.
 *   2. Nothing moves until no leadership has changed for longer than it takes all to have seen it.
 *   3. The fuller of two servers waits less, so that it moves first and the other sees it.
 *   4. Who was handed a group keeps it for a while (the caller leaves it out).
 */

import type { GroupId, ServerId } from "../../common/base/brands.ts";

/**
 * Rule 2, in longest election timeouts. All servers know of a new leader within a heartbeat, and of
 * an election that went wrong within one or two of these.
 */
export const SETTLE_ELECTIONS = 8;
/** Rule 4, whoever asked for the transfer: an operator, the server's stop, or this planner. */
export const HANDED_OVER_HOLD_MS = 300_000;

export interface SpreadView {
  readonly self: ServerId;
  /** Who leads each group, this server included; undefined: not known here. */
  readonly leaders: ReadonlyMap<GroupId, ServerId | undefined>;
  /** Other servers that were reached for a while without a break. */
  readonly steady: readonly ServerId[];
  /** Since a change of any group's leader was last seen here. */
  readonly quietMs: number;
  /** Rule 2. */
  readonly settleMs: number;
  /** Groups that this server leads and may give away, with who else has (nearly) the whole log. */
  readonly movable: ReadonlyMap<GroupId, readonly ServerId[]>;
}

export interface PlannedTransfer {
  readonly group: GroupId;
  readonly to: ServerId;
}

/** At most one transfer; the next is planned when this one has settled. */
export function planTransfer(view: SpreadView): PlannedTransfer | undefined {
  const counts = countLeaders(view);
  if (counts === undefined || view.quietMs < waitMs(view, counts)) return undefined;
  const countOf = (server: ServerId): number => counts.get(server) ?? 0;
  const emptier = view.steady
    .filter((server) => countOf(view.self) - countOf(server) >= 2)
    .toSorted((a, b) => countOf(a) - countOf(b) || a - b);
  // The root has the smallest number and goes last: every server's duties hang on it.
  const groups = [...view.movable.keys()].toSorted((a, b) => b - a);
  for (const to of emptier) {
    const group = groups.find((one) => view.movable.get(one)?.includes(to));
    if (group !== undefined) return { group, to };
  }
  return undefined;
}

/** Groups led, by server; undefined while somebody's leader is not known. */
function countLeaders({ leaders }: SpreadView): Map<ServerId, number> | undefined {
  const counts = new Map<ServerId, number>();
  for (const leader of leaders.values()) {
    if (leader === undefined) return undefined;
    counts.set(leader, (counts.get(leader) ?? 0) + 1);
  }
  return counts;
}

/** One settling time, and one more for each server that is to go first. */
function waitMs({ self, settleMs }: SpreadView, counts: ReadonlyMap<ServerId, number>): number {
  const own = counts.get(self) ?? 0;
  const fuller = [...counts].filter(
    ([server, count]) => count > own || (count === own && server < self),
  );
  return settleMs * (1 + fuller.length);
}
