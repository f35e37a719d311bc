/**
 * The state of a core: what Figure 2 of the Raft paper lists, by role.
 *
 * Each field says who moves it and what holds. The rules that move it are in election.ts,
 * append.ts, replication.ts, commit.ts and read-index.ts; only `RaftCore.step` runs them.
 */

import { assert } from "../../common/base/assert.ts";
import type { LogIndex, MonotonicMs, ReplicaId, Term } from "../../common/base/brands.ts";
import { Prng } from "../../common/base/prng.ts";
import { ConfigurationHistory } from "./log/configuration-history.ts";
import { Durability } from "./log/durability.ts";
import { RaftLog } from "./log/log.ts";
import type { LogTimeClock } from "./leader/log-time.ts";
import type { Message } from "./messages.ts";
import { Outbox } from "./outbox.ts";
import type { Progress } from "./leader/progress.ts";
import {
  FAST_PACE,
  type HardState,
  type LogPosition,
  type Pace,
  type RaftConfig,
  type RestoredState,
} from "./types.ts";

export interface FollowerRole {
  readonly kind: "follower";
  /** Who leads this term, once it has been heard as a leader and while it is believed in. */
  leaderId: ReplicaId | undefined;
  /**
   * Since the leader was heard, a vote was granted, or the role began. It is negative during the
   * silence that an idle leader has announced.
   */
  electionElapsedTicks: number;
  /** The silence that the leader's last message has announced. */
  announcedTicks: number;
  /** Drawn when the stickiness window has passed: most timeouts never get that far. */
  electionTimeoutTicks: number | undefined;
  /** Reads that the leader has been asked about, oldest first. */
  readonly forwardedReads: ForwardedRead[];
}

export interface ForwardedRead {
  readonly readId: number;
  waitedTicks: number;
}

/** A pre-candidate asks whether it could win (Ongaro §9.6); a candidate stands (§5.2). */
export interface CandidateRole {
  readonly kind: "preCandidate" | "candidate";
  /** The leader has told it to stand. Of this one election only. */
  readonly isTransfer: boolean;
  /** Who said yes. A candidate's own vote is in it only once it is durable (R6). */
  readonly granted: ReplicaId[];
  electionElapsedTicks: number;
  electionTimeoutTicks: number | undefined;
}

export interface LeaderRole {
  readonly kind: "leader";
  /** One for each other member, ascending. Replaced with the configuration. */
  progress: readonly Progress[];
  readonly clock: LogTimeClock;
  /** An entry of this term is committed: the commit index is current (§8). Never unset. */
  isReady: boolean;
  heartbeatElapsedTicks: number;
  /** Ticks for which the group has had nothing to do, up to the shortest election timeout. */
  quietTicks: number;
  /** It had nothing to do at the last tick or since, in a group that may not idle. */
  isCalm: boolean;
  /** Bytes of the entries above the commit index. */
  uncommittedBytes: number;
  readonly reads: ReadRounds;
  /** undefined without lease reads, and from the first transfer of this term on (R31). */
  lease: ReadLease | undefined;
  /** Leadership is being moved; proposals are refused meanwhile. */
  transfer: Transfer | undefined;
}

export interface ReadLease {
  /** When each of the latest rounds was first sent; the last is the present round's. */
  readonly roundsBeganMs: MonotonicMs[];
}

export interface Transfer {
  readonly target: ReplicaId;
  /** If it does not succeed, the leader steps down. */
  readonly orResigns: boolean;
  elapsedTicks: number;
}

/** Who waits for a read index: a local read, or another replica's. */
export interface PendingRead {
  readonly readId: number;
  readonly from: ReplicaId | undefined;
}

export interface ReadRounds {
  /** The present round; heartbeats carry it. Starts at 1, never repeats within the term. */
  round: number;
  /** Reads that the present round answers. Empty: no round is out. */
  confirming: PendingRead[];
  /** What the present round's reads are told; the commit index when it started. */
  readIndex: LogIndex;
  /** Reads that came later: they need the next round. */
  waiting: PendingRead[];
}

/** The time since the last tick, if the host said that it might sleep through some. */
export interface Sleep {
  readonly sinceMs: MonotonicMs;
  readonly skippedTicksMax: number;
  readonly countedTicks: number;
}

export type Role = FollowerRole | CandidateRole | LeaderRole;

export interface RaftState {
  readonly config: RaftConfig;
  readonly self: ReplicaId;
  /** Who takes part: the last one of the log is in force (R26). */
  readonly configurations: ConfigurationHistory;
  /** A committed configuration has this replica no more: it takes no part. Never unset (R28). */
  isPast: boolean;
  /**
   * Somebody who counts on our vote was refused it, since our log is newer, and no leader was heard
   * since: perhaps nobody but us can be elected.
   */
  isCountedOn: boolean;
  /**
   * Until this reading it elects nobody unless a leader asks for it. Never decreases (R30).
   * undefined without lease reads, and before the first input.
   */
  promisedUntilMs: number | undefined;
  /** As the host told it with the last tick. */
  pace: Pace;
  sleep: Sleep | undefined;
  /** Terms in which it has voted since it last knew a leader, up to a bound. */
  electionRounds: number;
  /** How often it has let another go first since it last voted or knew a leader. */
  deferrals: number;
  readonly prng: Prng;
  /** Never decreases (R4). */
  term: Term;
  /** Set at most once per term (R5). */
  votedFor: ReplicaId | undefined;
  readonly log: RaftLog;
  /** What the machine starts from after a restart; at or above the log's base (R21). */
  snapshot: LogPosition;
  /** A received snapshot that is on its way to the disk: nothing is delivered until it is there. */
  installing: LogPosition | undefined;
  /** The furthest snapshot that leaders have offered since the start, in our term or before it. */
  offeredIndex: LogIndex;
  readonly durability: Durability;
  /** Committed up to here. Never decreases, never above the last index (R8). */
  commitIndex: LogIndex;
  /** Handed out as `committed` up to here; at most min(commitIndex, durable index) (R9). */
  deliveredIndex: LogIndex;
  /** Applied by the machine up to here, as the host reports; at most deliveredIndex. */
  appliedIndex: LogIndex;
  /** The hard state last handed out for writing. */
  writtenHardState: HardState;
  role: Role;
  /** The reading that came with the present input. */
  nowMs: MonotonicMs;
  readonly outbox: Outbox;
}

export function createState(config: RaftConfig, restored: RestoredState): RaftState {
  checkConfig(config);
  const log = new RaftLog(restored.base, restored.entries);
  const { hardState, snapshot } = restored;
  assert(snapshot.index >= log.base.index, "a snapshot stands for what the log lacks (R21)");
  assert(snapshot.index <= log.lastIndex, "a restored log goes on from its snapshot (R21)");
  assert(hardState.commitIndex <= log.lastIndex, "a restored log holds what was committed");
  assert(log.lastTerm <= hardState.term, "a restored term is not below its log's");
  const { configuration } = restored;
  const configurations = new ConfigurationHistory({ index: snapshot.index, configuration });
  configurations.note(restored.entries.filter(({ index }) => index > snapshot.index));
  return {
    config,
    self: config.self,
    configurations,
    isPast: false,
    isCountedOn: false,
    promisedUntilMs: undefined,
    pace: FAST_PACE,
    sleep: undefined,
    electionRounds: 0,
    deferrals: 0,
    prng: Prng.fromSeed(config.seed),
    term: hardState.term,
    votedFor: hardState.votedFor,
    log,
    snapshot,
    installing: undefined,
    offeredIndex: snapshot.index,
    durability: new Durability(hardState, snapshot, log.lastIndex),
    commitIndex: Math.max(hardState.commitIndex, snapshot.index) as LogIndex,
    deliveredIndex: snapshot.index,
    appliedIndex: snapshot.index,
    writtenHardState: hardState,
    role: newFollower(undefined),
    nowMs: 0 as MonotonicMs,
    outbox: new Outbox(),
  };
}

/** An independent copy. The outbox is empty between steps, and entries are immutable. */
export function cloneState(state: RaftState): RaftState {
  return {
    ...state,
    prng: state.prng.clone(),
    log: state.log.clone(),
    configurations: state.configurations.clone(),
    durability: state.durability.clone(),
    role: cloneRole(state.role),
    outbox: new Outbox(),
  };
}

function cloneRole(role: Role): Role {
  switch (role.kind) {
    case "follower":
      return { ...role, forwardedReads: role.forwardedReads.map((read) => ({ ...read })) };
    case "preCandidate":
    case "candidate":
      return { ...role, granted: [...role.granted] };
    case "leader": {
      const { confirming, waiting } = role.reads;
      return {
        ...role,
        progress: role.progress.map((progress) => progress.clone()),
        clock: role.clock.clone(),
        reads: { ...role.reads, confirming: [...confirming], waiting: [...waiting] },
        lease: role.lease && { roundsBeganMs: [...role.lease.roundsBeganMs] },
        transfer: role.transfer && { ...role.transfer },
      };
    }
  }
}

export function newFollower(leaderId: ReplicaId | undefined): FollowerRole {
  return {
    kind: "follower",
    leaderId,
    electionElapsedTicks: 0,
    announcedTicks: 0,
    electionTimeoutTicks: undefined,
    forwardedReads: [],
  };
}

/** Who leads, as far as this replica knows. */
export function leaderOf(state: RaftState): ReplicaId | undefined {
  switch (state.role.kind) {
    case "leader":
      return state.self;
    case "follower":
      return state.role.leaderId;
    case "preCandidate":
    case "candidate":
      return undefined;
  }
}

/** Progress of a member; undefined for anybody else, this replica included. */
export function progressOf(leader: LeaderRole, peer: ReplicaId): Progress | undefined {
  return leader.progress.find((progress) => progress.peer === peer);
}

/**
 * Sends what promises nothing but the present term: at once if that term is on disk. No message
 * leaves with a term that a crash could take back (R7).
 */
export function sendInTerm(state: RaftState, to: ReplicaId, message: Message): void {
  if (state.durability.term === state.term) state.outbox.sendNow(to, message);
  else state.outbox.sendAfterPersist(to, message);
}

function checkConfig(config: RaftConfig): void {
  const { electionTimeoutTicksMin, electionTimeoutTicksMax, heartbeatTicks } = config;
  assert(config.self >= 1, "0 is no replica");
  assert(config.tickMs > 0 && heartbeatTicks >= 1, "ticks and heartbeats take time");
  assert(
    electionTimeoutTicksMin >= 10 * heartbeatTicks,
    "ten heartbeats fit into the shortest election timeout",
  );
  assert(electionTimeoutTicksMax > electionTimeoutTicksMin, "election timeouts are drawn");
  assert(config.inflightMessagesMax >= 1, "a window lets one append through");
  assert(config.appendBytesMax >= 1 && config.uncommittedBytesMax >= 1, "limits are positive");
  assert(config.uncommittedEntriesMax >= 1, "limits are positive");
  assert(config.logTrailingBytes >= 0, "limits are positive");
  assert(config.logHeldBytesMax >= config.logTrailingBytes, "what is held includes the tail");
  assert(config.promotionLagBytesMax >= 0, "limits are positive");
  assert(config.pendingReadsMax >= 1, "limits are positive");
}
