/**
 * How long a replica waits for others when disks or links are slow (SPEC.md; decision 0071).
 *
 * The host measures, and tells the core with each tick. Waits for an answer grow. Heartbeats need
 * no disk and do not wait for each other, so the wait for one grows only while servers are crowded
 * (decision 0092). Promises never do (R30). No safety rests on anything here.
 */

import type { RaftState } from "./state.ts";

/** A split vote is bad luck, and is repeated at once. More failures show a wait that is short. */
const ROUNDS_WITHOUT_BACKOFF = 2;
/** Each further round doubles what is added, from one shortest election timeout to four. */
const ROUNDS_COUNTED_MAX = ROUNDS_WITHOUT_BACKOFF + 3;

/** A round trip and a write at its far end, which may have to wait for the write before it. */
export function exchangeTicks({ pace }: RaftState): number {
  return pace.roundTripTicks + 2 * pace.syncTicks;
}

/** What is added to the drawn election timeout. */
export function addedElectionTicks(state: RaftState): number {
  const { config, deferrals, electionRounds, pace, role } = state;
  const { electionTimeoutTicksMin: min, electionTimeoutTicksMax: max } = config;
  const failures = electionRounds - ROUNDS_WITHOUT_BACKOFF;
  const backoff = failures > 0 ? min * 2 ** (failures - 1) : 0;
  const underWay = electionRounds > 0 || deferrals > 0 ? exchangeTicks(state) : 0;
  // A leader whose connection has broken is forgotten, and is not waited for.
  const crowd = role.kind === "follower" && role.leaderId !== undefined ? pace.crowdTicks : 0;
  return backoff + underWay + crowd + (pace.standsLast ? max - min : 0);
}

/** This replica has voted, for itself or for another. */
export function countElectionRound(state: RaftState): void {
  state.electionRounds = Math.min(state.electionRounds + 1, ROUNDS_COUNTED_MAX);
  state.deferrals = 0;
}

/** A leader is known, which may be this replica. */
export function endElectionRounds(state: RaftState): void {
  state.electionRounds = 0;
  state.deferrals = 0;
}
