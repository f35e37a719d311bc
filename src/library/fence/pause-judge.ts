/**
 * Warns of leases that are too short for the pauses of this process. A lease must outlast three
 * pauses: one at each end of a renewal, and one in the next.
 */

import { GUARD_MS } from "../../common/base/time/lease-timing.ts";
import type { GroupSeat } from "./group/group-seat.ts";
import type { TimelessSeatEvent } from "./seat-events.ts";

/**
 * Returns the check to run after each renewal. It warns of every pause that has outlasted a lease,
 * and of a shorter one only if that is the longest that it has warned of.
 */
export function pauseJudge(
  readLongestPauseMs: (() => number) | undefined,
  groups: readonly GroupSeat[],
  emit: (event: TimelessSeatEvent) => void,
): () => void {
  let recordMs = 0;
  let lastLeaseMs = Infinity;
  return () => {
    if (readLongestPauseMs === undefined) return;
    const longestPauseMs = readLongestPauseMs();
    const heldMs = Math.min(...groups.map((group) => group.session.shortestLeaseMs()));
    // The pause may have cost the node its ranges.
    const leaseMs = Math.min(heldMs, lastLeaseMs);
    lastLeaseMs = heldMs;
    if (leaseMs >= 3 * longestPauseMs + GUARD_MS) return;
    if (longestPauseMs <= recordMs && longestPauseMs < leaseMs) return;
    recordMs = Math.max(recordMs, longestPauseMs);
    emit({ kind: "pausesTooLong", longestPauseMs, leaseMs });
  };
}
