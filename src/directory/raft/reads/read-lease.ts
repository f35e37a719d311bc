/**
 * Reads without a round of their own, by the clock (Ongaro §6.4.1; R30, R31; decision 0023).
 *
 * A follower that answers a heartbeat promises to elect nobody for a time that it names. While the
 * promises of a quorum last nobody else leads, so the leader's commit index is the group's.
 *
 * An input may have waited since its `nowMs` was read, and that is safe everywhere: a round leaves
 * after its reading, a heartbeat was sent before its own, a vote is cast later than it is judged,
 * and a read need only cover what was committed when it began, which is before its reading.
 */

import { CLOCK_RATE_ERROR } from "../../../common/base/time/lease-timing.ts";
import type { HeartbeatReply } from "../messages.ts";
import type { Progress } from "../leader/progress.ts";
import { isQuorum } from "../quorum.ts";
import { type LeaderRole, progressOf, type RaftState } from "../state.ts";
import type { RaftConfig } from "../types.ts";

/** What the slowest clock has counted of a time that is over on the fastest. */
const TRUSTED_SHARE = (1 - CLOCK_RATE_ERROR) / (1 + CLOCK_RATE_ERROR);

/** How long the promises of a replica last; 0: it makes none. */
export function promiseMsOf(
  config: Pick<RaftConfig, "leaseReads" | "electionTimeoutTicksMin" | "tickMs">,
): number {
  return config.leaseReads ? config.electionTimeoutTicksMin * config.tickMs : 0;
}

/** With the first input: what an earlier process has promised is forgotten, and still holds. */
export function inheritPromise(state: RaftState): void {
  const { leaseReads, electionTimeoutTicksMax, tickMs } = state.config;
  if (leaseReads) state.promisedUntilMs ??= state.nowMs + electionTimeoutTicksMax * tickMs;
}

/** A heartbeat of the present leader is answered: gives what the answer says of our promise. */
export function makePromise(state: RaftState): Pick<HeartbeatReply, "promiseMs"> {
  if (state.promisedUntilMs === undefined) return {};
  const promiseMs = promiseMsOf(state.config);
  state.promisedUntilMs = Math.max(state.promisedUntilMs, state.nowMs + promiseMs);
  return { promiseMs };
}

/** Whether a leader may count on this replica neither to vote nor to stand. */
export function isPromised({ promisedUntilMs, nowMs }: RaftState): boolean {
  return promisedUntilMs !== undefined && nowMs < promisedUntilMs;
}

/** The heartbeats that leave from now on are of a new round. */
export function advanceRound(state: RaftState, leader: LeaderRole): void {
  leader.reads.round++;
  if (leader.lease === undefined) return;
  const { roundsBeganMs } = leader.lease;
  roundsBeganMs.push(state.nowMs);
  if (roundsBeganMs.length > state.config.electionTimeoutTicksMin) roundsBeganMs.shift();
}

/** Heartbeats are due. A round that reads wait for is repeated, or slow answers would never do. */
export function renewLease(state: RaftState, leader: LeaderRole): void {
  if (leader.lease === undefined || leader.reads.confirming.length > 0) return;
  advanceRound(state, leader);
}

/** A promise counts from when its round was first sent: it was not made before that. */
export function countPromise(leader: LeaderRole, progress: Progress, reply: HeartbeatReply): void {
  const beganMs = leader.lease?.roundsBeganMs.at(reply.round - leader.reads.round - 1);
  if (beganMs === undefined || reply.promiseMs === undefined) return;
  const untilMs = beganMs + reply.promiseMs * TRUSTED_SHARE;
  progress.promisedUntilMs = Math.max(progress.promisedUntilMs, untilMs);
}

/** Judged for each read, by the configuration in force. A leader steps down before it votes. */
export function hasLease(state: RaftState, leader: LeaderRole): boolean {
  if (leader.lease === undefined || !leader.isReady) return false;
  const { self, nowMs, configurations } = state;
  return isQuorum(
    configurations.current.configuration,
    (voter) => voter === self || nowMs < (progressOf(leader, voter)?.promisedUntilMs ?? -Infinity),
  );
}
