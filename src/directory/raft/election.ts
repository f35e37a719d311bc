/**
 * Elections: votes and timeouts.
 *
 * Sources: Raft §5.1, §5.2, §5.4.1; Ongaro §4.2.3 (stickiness), §9.6 (pre-vote). A term rises only
 * after a quorum has said that it would vote.
 *
 * Stickiness: who heard from a leader within the shortest election timeout refuses votes and
 * pre-votes and doesn't take over their term, or one cut-off replica could unseat a good leader.
 * So does who has promised (read-lease.ts). Only a vote that the leader has asked for passes.
 * Every other message with a higher term is adopted, refusals of all kinds included, so that a
 * replica with a higher term is never left out for good: its refusals reach the leader.
 */

import { assert } from "../../common/base/assert.ts";
import type { LogIndex, ReplicaId, Term } from "../../common/base/brands.ts";
import { membersOf, votersOf } from "./configuration.ts";
import { longestTimeoutTicks } from "./idle.ts";
import { becomeLeader } from "./leader/leadership.ts";
import { mayStand } from "./membership.ts";
import type {
  PreVote,
  PreVoteReply,
  RequestVote,
  RequestVoteReply,
  TimeoutNow,
} from "./messages.ts";
import { addedElectionTicks, countElectionRound, exchangeTicks } from "./pace.ts";
import { isQuorum } from "./quorum.ts";
import { refuseReadsOf, tickForwardedReads } from "./reads/read-index.ts";
import { isPromised } from "./reads/read-lease.ts";
import { adoptTerm, becomeFollower, followLeader } from "./role.ts";
import {
  type CandidateRole,
  type FollowerRole,
  leaderOf,
  type RaftState,
  sendInTerm,
} from "./state.ts";

/**
 * Ticks within which a follower campaigns once the connection to its leader broke. Drawn, so that
 * followers who notice at once don't stand at once; few, because that is what fail-over waits for.
 */
const UNREACHABLE_TIMEOUT_TICKS_MAX = 4;

export function tickElection(state: RaftState, role: FollowerRole | CandidateRole): void {
  const { electionTimeoutTicksMin } = state.config;
  if (role.kind === "follower") tickForwardedReads(state, role);
  // The time that its own vote takes to the disk is not held against the others.
  if (state.electionRounds > 0 && !isVoteDurable(state)) return;
  role.electionElapsedTicks++;
  if (role.electionTimeoutTicks === undefined) {
    if (role.electionElapsedTicks <= electionTimeoutTicksMin) return;
    const shortest = electionTimeoutTicksMin + 1;
    role.electionTimeoutTicks = state.prng.nextInteger(shortest, longestTimeoutTicks(state));
  }
  const countedTicks = role.electionElapsedTicks - addedElectionTicks(state);
  if (countedTicks < role.electionTimeoutTicks) return;
  if (!mayStand(state)) {
    askWhetherMember(state);
    return;
  }
  // A replica whose disk hangs cannot make its own vote durable: it would only raise the term.
  if (state.durability.stalledTicks >= electionTimeoutTicksMin) return;
  if (isPromised(state)) {
    // Promises end together: those who made them must not stand together.
    const delayTicks = state.prng.nextInteger(1, UNREACHABLE_TIMEOUT_TICKS_MAX);
    role.electionTimeoutTicks = countedTicks + delayTicks;
    return;
  }
  startPreVote(state);
}

/** The connection to the leader broke: believe it gone, and stand soon if nobody else does. */
export function onLeaderUnreachable(state: RaftState, role: FollowerRole): void {
  role.leaderId = undefined;
  role.announcedTicks = 0;
  role.electionElapsedTicks = 0;
  role.electionTimeoutTicks = state.prng.nextInteger(1, UNREACHABLE_TIMEOUT_TICKS_MAX);
  refuseReadsOf(state, role);
  state.outbox.transition({ kind: "becameFollower", term: state.term, leaderId: undefined });
}

export function onPreVote(state: RaftState, from: ReplicaId, request: PreVote): void {
  const isSticky = hearsLeader(state) || isPromised(state);
  if (!isSticky && request.term > state.term) adoptTerm(state, request.term, undefined);
  const isRecent = isUpToDate(state, request);
  if (!isSticky && !isRecent) state.isCountedOn = true;
  const granted = !isSticky && request.nextTerm > state.term && isRecent;
  if (granted) deferTo(state, from, request);
  const { term } = state;
  sendInTerm(state, from, { kind: "preVoteReply", term, nextTerm: request.nextTerm, granted });
}

/**
 * Where an election takes longer than the timeouts are apart, chance no longer keeps rivals from
 * splitting the vote. So who grants a pre-vote gives the asker the time to win, and of two that ask
 * each other one withdraws. The bound keeps an asker that cannot win from holding the others back.
 */
function deferTo(state: RaftState, asker: ReplicaId, request: PreVote): void {
  const { role, log, self } = state;
  if (exchangeTicks(state) === 0 || state.deferrals >= otherVoters(state).length) return;
  if (role.kind === "leader" || role.kind === "candidate") return;
  state.deferrals++;
  const isLevel = request.lastTerm === log.lastTerm && request.lastIndex === log.lastIndex;
  const goesOn = role.kind === "preCandidate" && isLevel && self < asker;
  const waiting = goesOn ? role : becomeFollower(state, undefined);
  waiting.electionElapsedTicks = 0;
  waiting.electionTimeoutTicks = undefined;
}

export function onPreVoteReply(state: RaftState, from: ReplicaId, reply: PreVoteReply): void {
  const { role } = state;
  if (role.kind !== "preCandidate" || !reply.granted) return;
  if (reply.nextTerm === state.term + 1) countVote(state, role, from);
}

export function onRequestVote(state: RaftState, from: ReplicaId, request: RequestVote): void {
  const isSticky = !request.isTransfer && (hearsLeader(state) || isPromised(state));
  if (!isSticky && request.term > state.term) adoptTerm(state, request.term, undefined);
  const isOpenTerm = request.term === state.term && leaderOf(state) === undefined;
  const isFree = state.votedFor === undefined || state.votedFor === from;
  if (isSticky || !isOpenTerm || !isFree || !isUpToDate(state, request)) {
    sendInTerm(state, from, { kind: "requestVoteReply", term: state.term, granted: false });
    return;
  }
  if (state.votedFor === undefined) castVote(state, from);
  // Also when repeated: the vote's own step may still be on its way to the disk.
  state.outbox.sendAfterPersist(from, {
    kind: "requestVoteReply",
    term: state.term,
    granted: true,
  });
}

export function onRequestVoteReply(
  state: RaftState,
  from: ReplicaId,
  reply: RequestVoteReply,
): void {
  const { role } = state;
  if (role.kind !== "candidate" || !reply.granted || reply.term !== state.term) return;
  countVote(state, role, from);
}

/**
 * A leader whose whole log we hold wants us in its place (Ongaro §3.10): no pre-vote, and the
 * others are asked past their leader.
 */
export function onTimeoutNow(state: RaftState, from: ReplicaId, message: TimeoutNow): void {
  const { role, durability, config } = state;
  if (message.term !== state.term || role.kind === "leader" || role.kind === "candidate") return;
  if (state.installing !== undefined || !mayStand(state)) return;
  // As in tickElection: a vote that never gets to the disk only raises the term.
  if (durability.stalledTicks >= config.electionTimeoutTicksMin) return;
  refuseReadsOf(state, followLeader(state, from));
  startElection(state, { isTransfer: true });
}

/** A persist step completed: a candidate's own vote may have become durable. */
export function countOwnVote(state: RaftState): void {
  const { role, durability } = state;
  if (role.kind !== "candidate") return;
  const isDurable = durability.term === state.term && durability.votedFor === state.self;
  if (isDurable) countVote(state, role, state.self);
}

function isVoteDurable({ durability, term, votedFor }: RaftState): boolean {
  return votedFor === undefined || (durability.term === term && durability.votedFor === votedFor);
}

function startPreVote(state: RaftState): void {
  const { term, log, role: former } = state;
  const role = newCandidate({ kind: "preCandidate", isTransfer: false });
  state.role = role;
  refuseReadsOf(state, former);
  state.outbox.transition({ kind: "becamePreCandidate", term });
  const request = {
    kind: "preVote",
    term,
    nextTerm: (term + 1) as Term,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
  } as const;
  for (const peer of otherVoters(state)) sendInTerm(state, peer, request);
  // Who is past may know of no voter of today, but of one who was a learner then.
  queryMembers(state, state.configurations.current.configuration.learners);
  countVote(state, role, state.self);
}

/** Who may not stand has lost its leader all the same, and may have been removed meanwhile. */
function askWhetherMember(state: RaftState): void {
  const follower = becomeFollower(state, undefined);
  follower.electionElapsedTicks = 0;
  queryMembers(state, membersOf(state.configurations.current.configuration));
}

function queryMembers(state: RaftState, members: readonly ReplicaId[]): void {
  const { term, self } = state;
  for (const peer of members) {
    if (peer !== self) sendInTerm(state, peer, { kind: "memberQuery", term });
  }
}

/** Term and vote change in one step; the requests wait for it, and so does our own vote. */
function startElection(state: RaftState, { isTransfer }: { readonly isTransfer: boolean }): void {
  const { log } = state;
  state.term = (state.term + 1) as Term;
  state.votedFor = state.self;
  countElectionRound(state);
  state.role = newCandidate({ kind: "candidate", isTransfer });
  const { term } = state;
  state.outbox.transition({ kind: "becameCandidate", term });
  state.outbox.transition({ kind: "voted", term, for: state.self });
  const { lastIndex, lastTerm } = log;
  const request = { kind: "requestVote", term, isTransfer, lastIndex, lastTerm } as const;
  for (const peer of otherVoters(state)) state.outbox.sendAfterPersist(peer, request);
}

function countVote(state: RaftState, role: CandidateRole, voter: ReplicaId): void {
  if (role.granted.includes(voter)) return;
  role.granted.push(voter);
  // One who is left out by what he brings to the others counts for nothing, but must have voted.
  if (!role.granted.includes(state.self)) return;
  const { configuration } = state.configurations.current;
  if (!isQuorum(configuration, (each) => role.granted.includes(each))) return;
  if (role.kind === "preCandidate") startElection(state, { isTransfer: false });
  else becomeLeader(state, role);
}

function otherVoters({ configurations, self }: RaftState): readonly ReplicaId[] {
  return votersOf(configurations.current.configuration).filter((voter) => voter !== self);
}

function castVote(state: RaftState, candidate: ReplicaId): void {
  const { role } = state;
  assert(state.votedFor === undefined, "a vote is cast at most once per term (R5)");
  assert(role.kind === "follower" || role.kind === "preCandidate", "candidates voted already");
  state.votedFor = candidate;
  countElectionRound(state);
  state.outbox.transition({ kind: "voted", term: state.term, for: candidate });
  const follower = role.kind === "follower" ? role : becomeFollower(state, undefined);
  follower.electionElapsedTicks = 0;
  follower.electionTimeoutTicks = undefined;
}

/** Whether a leader was heard within the stickiness window. A leader hears itself. */
function hearsLeader(state: RaftState): boolean {
  const { role, config } = state;
  switch (role.kind) {
    case "leader":
      return true;
    case "follower":
      if (role.leaderId === undefined) return false;
      return role.electionElapsedTicks < config.electionTimeoutTicksMin;
    case "preCandidate":
    case "candidate":
      return false;
  }
}

/** The asker's log is at least as recent as ours: by last term, then by length (§5.4.1). */
function isUpToDate(
  state: RaftState,
  asker: { readonly lastIndex: LogIndex; readonly lastTerm: Term },
): boolean {
  const { log } = state;
  if (asker.lastTerm !== log.lastTerm) return asker.lastTerm > log.lastTerm;
  return asker.lastIndex >= log.lastIndex;
}

function newCandidate({
  isTransfer,
  kind,
}: Pick<CandidateRole, "kind" | "isTransfer">): CandidateRole {
  return {
    kind,
    isTransfer,
    granted: [],
    electionElapsedTicks: 0,
    electionTimeoutTicks: undefined,
  };
}
