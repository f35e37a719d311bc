/**
 * What a replica's log holds and what it must remember: entries and hard state.
 *
 * Sources: Raft (extended version) Figure 2; laws 2 and 7.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { GroupId, LogIndex, LogTimeMs, ReplicaId, Term } from "../../common/base/brands.ts";
import type { Configuration } from "./configuration.ts";

/**
 * What an entry is for. "noop" opens a leader's term (§8) and carries no payload; "succession" is
 * the noop of one to whom the leader before has handed over (Ongaro §3.10); "command" carries bytes
 * that only the machine understands; "configuration" says who takes part from it on (§6), in the
 * form of configuration.ts.
 */
export const ENTRY_KINDS = ["noop", "command", "configuration", "succession"] as const;
export type EntryKind = (typeof ENTRY_KINDS)[number];

/** One entry of a group's log. Immutable from the moment it is appended. */
export interface Entry {
  readonly index: LogIndex;
  /** Term of the leader that appended it; never decreases along the log (§5.3). */
  readonly term: Term;
  readonly kind: EntryKind;
  /** Stamped by the appending leader at append; never decreases along the log (law 7). */
  readonly timeMs: LogTimeMs;
  readonly payload: Bytes;
}

/** Where a log or a snapshot ends: the last entry that it covers. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
  readonly timeMs: LogTimeMs;
}

/** Where a snapshot stands, and who takes part from there on. */
export interface SnapshotPoint extends LogPosition {
  readonly configuration: Configuration;
}

/** What must be on disk before any message that depends on it is sent (Figure 2, "persistent"). */
export interface HardState {
  /** Latest term this replica has seen. Never decreases. */
  readonly term: Term;
  /** Whom it voted for in that term; set at most once per term. */
  readonly votedFor: ReplicaId | undefined;
  /** A hint that saves work after a restart; it may be older than the truth, never newer. */
  readonly commitIndex: LogIndex;
}

/** Everything a core is started with. */
export interface RaftConfig {
  readonly group: GroupId;
  readonly self: ReplicaId;
  /** Length of a tick in ms; log time advances at most two of these per tick (law 7). */
  readonly tickMs: number;
  /** Ticks between heartbeats, unless the group is idle. 10 fit into the shortest timeout. */
  readonly heartbeatTicks: number;
  /**
   * The stickiness window, and the shortest election timeout less one tick: a follower that heard
   * from a leader within it refuses (pre-)votes, and a leader without a quorum for it steps down.
   */
  readonly electionTimeoutTicksMin: number;
  /** Timeouts are drawn anew, uniformly from (min, max], each time one starts. */
  readonly electionTimeoutTicksMax: number;
  /**
   * Append messages that may be under way to one follower in the replicate state. What is proposed
   * while the window is full gathers and leaves in one message: a small window means large batches.
   */
  readonly inflightMessagesMax: number;
  /** Bytes of the entries of one append message (entryBytes); one larger entry travels alone. */
  readonly appendBytesMax: number;
  /**
   * Bytes of entries (entryBytes) that may be appended and not yet committed; beyond it proposals
   * are refused. One larger proposal is taken when nothing else is uncommitted.
   */
  readonly uncommittedBytesMax: number;
  /** Entries that may be appended and not yet committed; beyond it proposals are refused. */
  readonly uncommittedEntriesMax: number;
  /** Bytes of entries (entryBytes) that are kept behind the snapshot, for followers that lag. */
  readonly logTrailingBytes: number;
  /** Bytes of entries beyond which the log is cut even if a snapshot in use then is useless. */
  readonly logHeldBytesMax: number;
  /**
   * Bytes of entries (entryBytes) that a learner may lack, or not have applied, and yet be made a
   * voter.
   */
  readonly promotionLagBytesMax: number;
  /** Reads that may wait for confirmation; beyond it they are refused. */
  readonly pendingReadsMax: number;
  /** Whether it makes promises as a follower, and reads by them as a leader (read-lease.ts). */
  readonly leaseReads: boolean;
  /** Seeds the election jitter. */
  readonly seed: number;
}

/** What the host has measured (pace.ts). */
export interface Pace {
  /** Whole ticks that a round trip to a majority of the servers takes. */
  readonly roundTripTicks: number;
  /** Whole ticks that a majority of the servers needs for a synced write. */
  readonly syncTicks: number;
  /** This server is, or lately was, much slower than its peers: it lets them stand first. */
  readonly standsLast: boolean;
  /** Whole ticks for which a server that is crowded with clients may be silent and yet sound. */
  readonly crowdTicks: number;
  /** This server is behind with its renewals, so its log time stands still until the next tick. */
  readonly holdsTime: boolean;
}

export const FAST_PACE: Pace = {
  roundTripTicks: 0,
  syncTicks: 0,
  standsLast: false,
  crowdTicks: 0,
  holdsTime: false,
};

/** What a core starts from after a restart; empty for a new replica. */
export interface RestoredState {
  readonly hardState: HardState;
  /** What the machine starts from; LOG_START when there is no snapshot. Committed and durable. */
  readonly snapshot: LogPosition;
  /** In force where the snapshot stands; what the group was born with if there is none. */
  readonly configuration: Configuration;
  /** The entry before the first of `entries`: at or before the snapshot. */
  readonly base: LogPosition;
  /** Contiguous from base.index + 1. All of it is durable. */
  readonly entries: readonly Entry[];
}

/** What an entry costs in memory and on the wire besides its payload, roughly. */
export const ENTRY_OVERHEAD_BYTES = 32;

/** The size of an entry as all bounds count it, so that empty payloads are bounded too. */
export function entryBytes(entry: Entry): number {
  return entry.payload.length + ENTRY_OVERHEAD_BYTES;
}

/** Before the first entry of a group. */
export const LOG_START: LogPosition = {
  index: 0 as LogIndex,
  term: 0 as Term,
  timeMs: 0 as LogTimeMs,
};

export const INITIAL_HARD_STATE: HardState = {
  term: 0 as Term,
  votedFor: undefined,
  commitIndex: 0 as LogIndex,
};
