/**
 * Warns of leases that are too short for the pauses of this process. A lease must outlast three
 * pauses: one at each end of a renewal, and one in the next.
 */

import { GUARD_MS } from "../../common/base/time/lease-timing.ts";
import type { GroupSeat } from "./group/group-seat.ts";
import type { TimelessSeatEvent } from "./seat-events.ts";

/** Returns the check to run after each renewal. It warns only of a pause that is a new record. */
export function pauseJudge(
  readLongestPauseMs: (() => number) | undefined,
  groups: readonly GroupSeat[],
  emit: (event: TimelessSeatEvent) => void,
): () => void {
  let recordMs = 0;
  return () => {
    const longestPauseMs = readLongestPauseMs?.() ?? 0;
    if (longestPauseMs <= recordMs) return;
    recordMs = longestPauseMs;
    const leaseMs = Math.min(...groups.map((group) => group.session.shortestLeaseMs()));
    if (leaseMs >= 3 * longestPauseMs + GUARD_MS) return;
    emit({ kind: "pausesTooLong", longestPauseMs, leaseMs });
  };
}
