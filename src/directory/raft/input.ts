/**
 * Everything that can happen to a core. Each input carries the host's monotonic reading, which the
 * core uses for log time (law 7), lease reads, and to count the ticks that an idle host has slept
 * through. Timeouts are counted in ticks.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import type { LogIndex, MonotonicMs, ReplicaId, Term } from "../../common/base/brands.ts";
import type { MembershipChange } from "./configuration.ts";
import type { Message } from "./messages.ts";
import type { LogPosition, Pace, SnapshotPoint } from "./types.ts";

export type Input =
  | TickInput
  | MessageInput
  | ProposeInput
  | ReadIndexInput
  | PersistedInput
  | AppliedInput
  | SnapshotTakenInput
  | SnapshotReceivedInput
  | TransferInput
  | ChangeMembershipInput
  | PeerUnreachableInput;

/** One tick interval has passed. A host that stalled sends one tick, not the missed ones. */
export interface TickInput {
  readonly kind: "tick";
  readonly nowMs: MonotonicMs;
  /** What the host has measured. Default: nothing takes as long as a tick. */
  readonly pace?: Pace | undefined;
  /** Nothing waits for log time, and every member understands idle heartbeats. Default: false. */
  readonly mayIdle?: boolean | undefined;
  /** Every member understands idle heartbeats, but no tick may be skipped. Default: false. */
  readonly mayCalm?: boolean | undefined;
  /**
   * While the core is idle, the next tick may come only after this many intervals, which is at most
   * `ticksPerSleep` its config. Once it is not, the host ticks at each interval again. Default: 1.
   */
  readonly sleepTicks?: number | undefined;
}

/** A message arrived whose group and receiver are this replica. */
export interface MessageInput {
  readonly kind: "message";
  readonly nowMs: MonotonicMs;
  readonly from: ReplicaId;
  readonly message: Message;
}

/**
 * Append these commands, in order, if this replica leads. Each is answered in the same Output:
 * `proposed` with its position, or `refused`. Their ids count up from proposalId, which is the
 * host's and means nothing here.
 */
export interface ProposeInput {
  readonly kind: "propose";
  readonly nowMs: MonotonicMs;
  readonly proposalId: number;
  readonly payloads: readonly Bytes[];
}

/**
 * Ask for an index that covers everything acknowledged before now (Ongaro §6.4). Answered later by
 * `readsReady` or `refused`. readId is fresh for every attempt and never reused, not even by this
 * replica after a restart: a late answer to an earlier attempt would count for this one.
 */
export interface ReadIndexInput {
  readonly kind: "readIndex";
  readonly nowMs: MonotonicMs;
  readonly readId: number;
}

/**
 * The oldest persist step that was not yet reported is durable: one report for each
 * `Output.persist`, in their order, with the step's lastTerm and lastIndex (also for a step of hard
 * state alone). Both are compared: by index alone a late completion would vouch for entries that
 * have been replaced since.
 */
export interface PersistedInput {
  readonly kind: "persisted";
  readonly nowMs: MonotonicMs;
  readonly lastTerm: Term;
  readonly lastIndex: LogIndex;
}

/** The machine has applied up to index. */
export interface AppliedInput {
  readonly kind: "applied";
  readonly nowMs: MonotonicMs;
  readonly index: LogIndex;
}

/**
 * A checkpoint of the machine as it was at `position`, at most the applied index, is durable. The
 * Output's `persist` makes it the snapshot to start from, and perhaps shortens the log; without a
 * `persist.snapshot` it came too late and its file is of no use.
 */
export interface SnapshotTakenInput {
  readonly kind: "snapshotTaken";
  readonly nowMs: MonotonicMs;
  readonly position: LogPosition;
}

/**
 * A snapshot that `Output.fetches` asked for since the start is durable and decoded; the point is
 * the one that was given there. Taken: the
 * Output's `persist` carries it, and `install` follows once that step is durable. Without a
 * `persist.snapshot` it is of no use any more.
 */
export interface SnapshotReceivedInput {
  readonly kind: "snapshotReceived";
  readonly nowMs: MonotonicMs;
  readonly position: SnapshotPoint;
}

/**
 * Move leadership to this follower, or, if undefined, to the one that is furthest. A transition
 * tells how it goes: refused or started, and then aborted, unless another one leads.
 */
export interface TransferInput {
  readonly kind: "transfer";
  readonly nowMs: MonotonicMs;
  readonly target: ReplicaId | undefined;
  /** The leader is too slow to stay: where the transfer would be aborted, it steps down. */
  readonly orResigns?: boolean | undefined;
}

/**
 * Change who takes part. Answered like a proposal: `proposed` with the position of the entry, or
 * `refused`; nothing else is changed by a refusal. asOf is the changeCount of the configuration
 * that the change was made for: it is refused if another one is in force. A joint one is left
 * without being asked.
 */
export interface ChangeMembershipInput {
  readonly kind: "changeMembership";
  readonly nowMs: MonotonicMs;
  readonly proposalId: number;
  readonly asOf: number;
  readonly change: MembershipChange;
  /** Only to be judged: nothing is appended, and the Output shows a refusal or nothing. */
  readonly isTrial?: boolean;
}

/** The connection to this peer broke. A follower whose leader it is may campaign sooner. */
export interface PeerUnreachableInput {
  readonly kind: "peerUnreachable";
  readonly nowMs: MonotonicMs;
  readonly peer: ReplicaId;
}
