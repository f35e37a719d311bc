/**
 * Changes of who takes part (Raft §6, Ongaro §4).
 *
 *   1. A leader that has committed in its term, and has no configuration under way, appends the
 *      next one: one that only adds or drops learners is final, any other is joint.
 *   2. From the append on everything is counted by it, at the leader and at whoever gets the entry.
 *   3. Once a joint one is committed, whoever leads appends what it is left for. It is left once:
 *      while that entry is uncommitted nothing more happens, and afterwards it is not joint.
 *   4. Who was in a committed configuration, and is in none any more, is past, and told so when it
 *      asks. A leader that is past hands its office on and steps down.
 */

import { assert } from "../../common/base/assert.ts";
import type { LogIndex, ReplicaId } from "../../common/base/brands.ts";
import {
  changed,
  type Configuration,
  configurationToBytes,
  isJoint,
  isPast,
  isVoter,
  left,
  membersOf,
  type MembershipChange,
} from "./configuration.ts";
import type { ChangeMembershipInput } from "./input.ts";
import type { Message } from "./messages.ts";
import type { MembershipRefused } from "./output.ts";
import { Progress } from "./leader/progress.ts";
import { isQuorum, quorumSize } from "./quorum.ts";
import { confirmRound } from "./reads/read-index.ts";
import { appendAsLeader } from "./leader/replication.ts";
import { becomeFollower, stepDown } from "./role.ts";
import { type LeaderRole, leaderOf, type RaftState, sendInTerm } from "./state.ts";

type Refusal = Pick<MembershipRefused, "reason" | "details">;

/** Appends the next configuration, or says why not. */
export function changeMembership(state: RaftState, input: ChangeMembershipInput): void {
  const { role, outbox, term } = state;
  const { proposalId: id, change } = input;
  const refuse = (refusal: Refusal): void => {
    outbox.refused({ kind: "membership", id, ...refusal, leaderId: leaderOf(state) });
  };
  if (role.kind !== "leader") {
    refuse({ reason: "notLeader", details: "this replica is not the leader" });
    return;
  }
  const refusal = refusalNow(state, role, input.asOf);
  if (refusal !== undefined) {
    refuse(refusal);
    return;
  }
  const next = changed(state.configurations.current.configuration, change);
  if (!next.ok) {
    refuse({ reason: "invalid", details: next.error });
    return;
  }
  const risk = riskOf(state, role, change, next.value);
  if (risk !== undefined) {
    refuse(risk);
    return;
  }
  if (input.isTrial === true) return;
  outbox.proposed({ proposalId: id, index: (state.log.lastIndex + 1) as LogIndex, term });
  appendConfiguration(state, role, next.value);
}

/** After each step: does what follows from a configuration that is committed by now. */
export function settleMembership(state: RaftState): void {
  const { role, self, configurations, commitIndex } = state;
  const { configuration } = configurations.at(commitIndex);
  if (!state.isPast && isPast(configuration, self)) becomePast(state);
  const { current } = configurations;
  if (role.kind !== "leader" || !role.isReady || !isJoint(current.configuration)) return;
  // A step appends once, and who moves its office appends nothing: a later step does, or another.
  if (current.index > commitIndex || state.outbox.appended.length > 0) return;
  if (role.transfer !== undefined) return;
  appendConfiguration(state, role, left(current.configuration));
}

/**
 * Whether this replica may stand: a voter of the configuration in force, or of one that may be the
 * last committed. Somebody who is left out by an entry that only he has may be the one to bring it
 * to the others; and after a restart he knows of fewer commits than there were.
 *
 * A learner does not, unless it must: it may be a voter by an entry that only others have, and have
 * a newer log than all of them, with which it refuses them. Its own configuration elects it then.
 */
export function mayStand(state: RaftState): boolean {
  const { configurations, self, commitIndex } = state;
  if (state.isPast) return false;
  if (state.isCountedOn) return true;
  return configurations.from(commitIndex).some(({ configuration }) => isVoter(configuration, self));
}

/**
 * Whether somebody's messages count. Who is past by our committed configuration is told so in
 * place of an answer. Who is unknown is heard: a leader, perhaps, that we have missed the add of.
 */
export function isHeard(state: RaftState, from: ReplicaId, message: Message): boolean {
  const { configuration } = state.configurations.at(state.commitIndex);
  // A leader that is past by its last commit still says who is to follow it.
  if (!isPast(configuration, from) || message.kind === "timeoutNow") return true;
  if (WANT_ANSWERS[message.kind]) sendInTerm(state, from, { kind: "removed", term: state.term });
  return false;
}

/** Somebody knows of a committed configuration that has us no more. */
export function onRemoved(state: RaftState): void {
  becomePast(state);
}

const WANT_ANSWERS: Readonly<Record<Message["kind"], boolean>> = {
  preVote: true,
  requestVote: true,
  appendEntries: true,
  heartbeat: true,
  snapshotOffer: true,
  readIndexRequest: true,
  memberQuery: true,
  preVoteReply: false,
  requestVoteReply: false,
  appendEntriesReply: false,
  heartbeatReply: false,
  readIndexReply: false,
  timeoutNow: false,
  removed: false,
};

/** What does not depend on what is asked. */
function refusalNow(state: RaftState, role: LeaderRole, asOf: number): Refusal | undefined {
  const { index, configuration } = state.configurations.current;
  if (role.transfer !== undefined) {
    return { reason: "leaderChanged", details: `leadership is moving to ${role.transfer.target}` };
  }
  // Or two leaders could make different ones of the same, with quorums that share no voter.
  if (!role.isReady) {
    return { reason: "notReady", details: "nothing is committed yet in this leader's term" };
  }
  if (index > state.commitIndex || isJoint(configuration)) {
    return {
      reason: "changePending",
      details: `the change at index ${index} is still in progress`,
    };
  }
  const { changeCount } = configuration;
  if (asOf === changeCount) return undefined;
  return {
    reason: "changedSince",
    details: `this is configuration ${changeCount}, and the change was made for ${asOf}`,
  };
}

/** What could stop the group: new voters that lag, or too few that are heard. */
function riskOf(
  state: RaftState,
  leader: LeaderRole,
  { promote }: MembershipChange,
  next: Configuration,
): Refusal | undefined {
  const { self } = state;
  const { electionTimeoutTicksMin } = state.config;
  const heard = leader.progress.filter(
    (each) => !each.isDisconnected && each.isHeardWithin(electionTimeoutTicksMin),
  );
  for (const peer of promote) {
    const progress = heard.find((each) => each.peer === peer);
    if (progress === undefined) return { reason: "lagging", details: `${peer} is unreachable` };
    const details = lagOf(state, progress);
    if (details !== undefined) return { reason: "lagging", details };
  }
  const isUp = (voter: ReplicaId): boolean =>
    voter === self || heard.some(({ peer }) => peer === voter);
  if (isQuorum(next, isUp)) return undefined;
  // Either half of a joint configuration can be the one that is short.
  const isShort = !isQuorum({ ...next, outgoing: [] }, isUp);
  const voters = isShort ? next.voters : next.outgoing;
  const silent = voters.filter((voter) => !isUp(voter));
  return {
    reason: "wouldLoseQuorum",
    details:
      `voters ${voters.join(", ")} would need ${quorumSize(voters.length)} of ` +
      `${voters.length}, and these are unreachable: ${silent.join(", ")}`,
  };
}

/**
 * Why a learner may not vote yet (R32). Holding the log is not enough: a voter that is still busy
 * applying it slows commits down, and would serve nobody if it were elected.
 */
function lagOf(state: RaftState, progress: Progress): string | undefined {
  const { log, config, configurations } = state;
  const { peer, mode, matchIndex, appliedIndex } = progress;
  const isNear = (index: LogIndex): boolean => log.bytesAfter(index) <= config.promotionLagBytesMax;
  const missing = (index: LogIndex): string => `${log.lastIndex - index} of ${log.lastIndex}`;
  if (mode !== "replicate" || !isNear(matchIndex)) {
    return `${peer} lacks ${missing(matchIndex)} entries`;
  }
  if (appliedIndex === undefined) return undefined;
  if (appliedIndex >= configurations.current.index && isNear(appliedIndex)) return undefined;
  return `${peer} has not applied ${missing(appliedIndex)} entries`;
}

function appendConfiguration(state: RaftState, leader: LeaderRole, next: Configuration): void {
  const index = (state.log.lastIndex + 1) as LogIndex;
  const { term } = state;
  // Whoever is dropped is not even sent the entry: if it is committed, that one is past.
  leader.progress = membersOf(next)
    .filter((peer) => peer !== state.self)
    .map((peer) => leader.progress.find((each) => each.peer === peer) ?? new Progress(peer, index));
  state.outbox.transition({ kind: "configured", term, index, configuration: next });
  const { timeMs } = leader.clock;
  const payload = configurationToBytes(next);
  appendAsLeader(state, leader, [{ index, term, kind: "configuration", timeMs, payload }]);
  // Whom the round under way still waited for may count no more.
  confirmRound(state, leader);
}

function becomePast(state: RaftState): void {
  assert(!state.isPast, "a replica is past once");
  state.isPast = true;
  const { role, term } = state;
  if (role.kind === "leader") {
    handOn(state, role);
    stepDown(state, "removed");
  } else if (role.kind !== "follower" || role.leaderId !== undefined) {
    becomeFollower(state, undefined);
  }
  state.outbox.transition({ kind: "removed", term });
}

/** Nobody waits for a timeout if somebody holds the whole log. */
function handOn(state: RaftState, leader: LeaderRole): void {
  const { configuration } = state.configurations.current;
  const heir = leader.progress.find(
    ({ peer, matchIndex }) =>
      matchIndex === state.log.lastIndex && configuration.voters.includes(peer),
  );
  if (heir === undefined) return;
  state.outbox.sendNow(heir.peer, { kind: "timeoutNow", term: state.term });
}
