/**
 * A leader's office: taking it, keeping it tick by tick, and giving it up.
 *
 * Sources: Raft §5.2, §8 (the no-op that opens a term); Ongaro §6.2 (a leader that no quorum
 * answers steps down). A leader whose disk hangs steps down too: heartbeats must not outlive the
 * ability to persist.
 */

import { assert } from "../../../common/base/assert.ts";
import type { LogIndex, ReplicaId } from "../../../common/base/brands.ts";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { isMember, membersOf } from "../configuration.ts";
import { broadcastHeartbeats } from "./heartbeat.ts";
import { addedHeartbeatTicks, countQuietTick, leadsIdleGroup } from "../idle.ts";
import type { ProposeInput, TickInput } from "../input.ts";
import type { Refused } from "../output.ts";
import { LogTimeClock } from "./log-time.ts";
import { endElectionRounds, exchangeTicks } from "../pace.ts";
import { Progress } from "./progress.ts";
import { isQuorum } from "../quorum.ts";
import { newReadRounds } from "../reads/read-index.ts";
import { renewLease } from "../reads/read-lease.ts";
import { appendAsLeader } from "./replication.ts";
import { stepDown } from "../role.ts";
import { type CandidateRole, type LeaderRole, leaderOf, type RaftState } from "../state.ts";
import { tickTransfer } from "./transfer.ts";
import { type Entry, ENTRY_OVERHEAD_BYTES } from "../types.ts";

/**
 * Shortest election timeouts that one persist step may take, beyond what it takes the others,
 * before the leader resigns. This is the last resort: a host that can compare acts sooner.
 */
const DISK_STALL_TIMEOUTS = 4;

/** A quorum voted for us in this term, our own durable vote included. */
export function becomeLeader(state: RaftState, { isTransfer }: CandidateRole): void {
  assert(state.votedFor === state.self, "a leader voted for itself (R6)");
  assert(state.durability.term === state.term, "a leader's term is on its disk (R7)");
  const nextIndex = (state.log.lastIndex + 1) as LogIndex;
  const clock = new LogTimeClock({
    lastTimeMs: state.log.lastTimeMs,
    nowMs: state.nowMs,
    tickMs: state.config.tickMs,
  });
  const leader: LeaderRole = {
    kind: "leader",
    progress: membersOf(state.configurations.current.configuration)
      .filter((peer) => peer !== state.self)
      .map((peer) => new Progress(peer, nextIndex)),
    clock,
    isReady: false,
    heartbeatElapsedTicks: 0,
    quietTicks: 0,
    isCalm: false,
    uncommittedBytes: state.log.bytesAfter(state.commitIndex),
    reads: newReadRounds(),
    lease: state.config.leaseReads ? { roundsBeganMs: [] } : undefined,
    transfer: undefined,
  };
  state.role = leader;
  endElectionRounds(state);
  state.outbox.transition({ kind: "becameLeader", term: state.term });
  const kind = isTransfer ? "succession" : "noop";
  appendAsLeader(state, leader, [
    { index: nextIndex, term: state.term, kind, timeMs: clock.timeMs, payload: EMPTY_BYTES },
  ]);
}

/**
 * Appends commands with one write and one message per follower. Rejects all of them if this replica
 * does not lead or is giving up its leadership, and those for which too much is uncommitted.
 */
export function propose(state: RaftState, { proposalId, payloads }: ProposeInput): void {
  const { role, outbox, log, term, config } = state;
  const refuseFrom = (first: number, reason: Refused["reason"], leaderId?: ReplicaId): void => {
    for (let at = first; at < payloads.length; at++) {
      outbox.refused({ kind: "proposal", id: proposalId + at, reason, leaderId });
    }
  };
  if (role.kind !== "leader") {
    refuseFrom(0, "notLeader", leaderOf(state));
    return;
  }
  if (role.transfer !== undefined) {
    const leaderId = role.transfer.target;
    refuseFrom(0, "leaderChanged", leaderId);
    return;
  }
  // What follows the entry that drops us would not be committed by us, and would leave nobody with
  // the whole log to hand our office to.
  if (!isMember(state.configurations.current.configuration, state.self)) {
    refuseFrom(0, "leaderChanged");
    return;
  }
  const { timeMs } = role.clock;
  const entries: Entry[] = [];
  let bytes = role.uncommittedBytes;
  for (const payload of payloads) {
    const index = (log.lastIndex + entries.length + 1) as LogIndex;
    const isFirst = bytes === 0;
    bytes += payload.length + ENTRY_OVERHEAD_BYTES;
    if (!isFirst && bytes > config.uncommittedBytesMax) break;
    if (index - state.commitIndex > config.uncommittedEntriesMax) break;
    outbox.proposed({ proposalId: proposalId + entries.length, index, term });
    entries.push({ index, term, kind: "command", timeMs, payload });
  }
  refuseFrom(entries.length, "overloaded", state.self);
  if (entries.length > 0) appendAsLeader(state, role, entries);
}

export function tickLeader(state: RaftState, leader: LeaderRole, tick: TickInput): void {
  countQuietTick(state, leader, tick);
  leader.clock.startTick(state.sleep !== undefined && leadsIdleGroup(state, leader));
  if (state.pace.holdsTime) leader.clock.hold();
  const { electionTimeoutTicksMin } = state.config;
  const inContact = new Set([state.self]);
  for (const progress of leader.progress) {
    progress.contactElapsedTicks++;
    // Its first answer waits until the term is on its disk.
    const addedTicks = progress.hasAnswered ? state.pace.roundTripTicks : exchangeTicks(state);
    const silentTicks = progress.contactElapsedTicks - addedTicks - state.pace.crowdTicks;
    if (silentTicks < electionTimeoutTicksMin) inContact.add(progress.peer);
    // It is offered what there is when it comes back.
    else if (progress.mode === "snapshot") progress.startProbing();
  }
  const { configuration } = state.configurations.current;
  if (!isQuorum(configuration, (voter) => inContact.has(voter))) {
    stepDown(state, "quorumLost");
    return;
  }
  const stalledTicks = state.durability.stalledTicks - 2 * state.pace.syncTicks;
  if (stalledTicks >= DISK_STALL_TIMEOUTS * electionTimeoutTicksMin) {
    stepDown(state, "diskStalled");
    return;
  }
  tickTransfer(state, leader);
  if (state.role !== leader) return;
  leader.heartbeatElapsedTicks++;
  if (!isHeartbeatDue(state, leader)) return;
  leader.heartbeatElapsedTicks = 0;
  for (const progress of leader.progress) progress.heartbeatSent();
  renewLease(state, leader);
  broadcastHeartbeats(state, leader);
}

/** An idle leader sends at the last tick before the time that it has announced is over. */
function isHeartbeatDue(state: RaftState, leader: LeaderRole): boolean {
  const addedTicks = addedHeartbeatTicks(state, leader);
  const lateTicks = leader.heartbeatElapsedTicks - state.config.heartbeatTicks;
  if (addedTicks === 0 || leader.progress.some(({ owesAnswer }) => owesAnswer))
    return lateTicks >= 0;
  return lateTicks + (state.sleep?.skippedTicksMax ?? 0) >= addedTicks;
}
