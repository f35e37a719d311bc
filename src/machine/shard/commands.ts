/**
 * What can be asked of a metadata shard. A request is a command and, for client mutations, its id.
 */

import type { Bytes } from "../../base/bytes.ts";
import type { Epoch, Incarnation, Revision } from "../../base/brands.ts";
import type { SetAddresses } from "../common/address-change.ts";
import type { RequestId } from "../common/requests/request-ids.ts";
import type { Holder, KeyspaceTerms, Owner } from "./types.ts";

export interface ShardRequest {
  /**
   * Set for defineRanges, withdrawSuccessor, all grants, splitRange and mergeRanges (law 5);
   * others may be repeated.
   */
  readonly requestId: RequestId | undefined;
  readonly command: ShardCommand;
}

export type ShardCommand =
  | CreateKeyspace
  | UpdateKeyspace
  | DefineRanges
  | OpenSession
  | SetAddresses
  | Renew
  | Accept
  | TakeOver
  | Release
  | GiveUp
  | Grant
  | GrantNow
  | WithdrawSuccessor
  | Expire
  | StageImport
  | CommitImport
  | AbortImport
  | ReportUntrusted
  | ReOnboard
  | SplitRange
  | MergeRanges
  | RefuseWish
  | IdentifySessions
  | FenceNode
  | ForgetNodes
  | DeleteKeyspace;

/** Makes the keyspace's first range, -inf to +inf. Idempotent: an existing one is left alone. */
export interface CreateKeyspace {
  readonly kind: "createKeyspace";
  readonly terms: KeyspaceTerms;
  /** Strictly ascending: the first ranges are split there. From cluster version 2. */
  readonly splitKeys?: readonly Bytes[] | undefined;
}

/**
 * Closes a keyspace, and drops it if no lease in it runs; otherwise it is refused with how long to
 * wait, and stays closed. Idempotent. From cluster version 2.
 */
export interface DeleteKeyspace {
  readonly kind: "deleteKeyspace";
  readonly keyspaceId: number;
}

/**
 * Changes the lease terms, as the root has recorded them at a revision of its own. What comes from
 * an older one has no effect. Deadlines that are set stay as they are (law 11).
 */
export interface UpdateKeyspace {
  readonly kind: "updateKeyspace";
  readonly keyspaceId: number;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** The root's. */
  readonly recordedRevision: Revision;
}

/** Sets the boundaries of a keyspace in which nothing was ever granted. */
export interface DefineRanges {
  readonly kind: "defineRanges";
  readonly keyspaceId: number;
  /** Strictly ascending, none empty. */
  readonly splitKeys: readonly Bytes[];
}

/**
 * Opens an incarnation's session, and grants it the ranges that are intended for its node. Carries
 * what the root has recorded of the registration (law 13).
 */
export interface OpenSession {
  readonly kind: "openSession";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  /** Of the incarnations from this one on, all but the one that opens are proven dead. */
  readonly provenSince: Incarnation;
  /** Where this incarnation is reached. */
  readonly addresses: readonly string[];
  /** From cluster version 2. */
  readonly registration?: Registration | undefined;
}

export interface Registration {
  readonly dataUuid: string;
  /** The root's revision at which it was read. */
  readonly readRevision: Revision;
}

/** Tells sessions that were opened at cluster version 1 their data directories. */
export interface IdentifySessions {
  readonly kind: "identifySessions";
  readonly sessions: readonly (Owner & Holder)[];
}

/**
 * The shard's part in removing a node: its incarnations up to this one never open a session again.
 * Refused while it has one, or while local data waits for it. From cluster version 2.
 */
export interface FenceNode extends Owner, Holder {
  readonly kind: "fenceNode";
  /** Ranges whose local data only this node has start empty on another. */
  readonly acceptsDataLoss: boolean;
}

/** Drops the records of nodes that the root no longer had at a revision. From cluster version 2. */
export interface ForgetNodes {
  readonly kind: "forgetNodes";
  readonly nodeIds: readonly string[];
  readonly rootRevision: Revision;
}

/** Renewals of many sessions, each judged alone (law 8). */
export interface Renew {
  readonly kind: "renew";
  readonly renewals: readonly Renewal[];
}

export interface Renewal {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly asOf: Revision;
  /** Not to be extended. */
  readonly except: readonly ExceptedSpan[];
  /** The same for every transmission of this renewal. */
  readonly pair: RenewalPair;
  /** Of the last renewal that was answered, and of all that were sent since, before this one. */
  readonly known: readonly RenewalPair[];
}

/** Names one renewal of one process, even if two processes are the same incarnation (law 13). */
export interface RenewalPair {
  /** Counts the process's renewals in this group. */
  readonly sequence: number;
  /** Drawn anew for each renewal. */
  readonly nonce: number;
}

export interface ExceptedSpan {
  readonly keyspaceId: number;
  readonly startKey: Bytes;
  readonly endKey: Bytes | undefined;
}

export interface RangeEpoch {
  readonly rangeId: string;
  readonly epoch: Epoch;
}

export interface KnownRange extends RangeEpoch {
  /** Of the range as the owner knows it (law 24); 0: it does not say. */
  readonly descriptorRevision: Revision;
}

/** The owner's high-water of these epochs is durable (laws 6 and 17). Each range on its own. */
export interface TakeOver {
  readonly kind: "takeOver";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly KnownRange[];
}

/** As {@link TakeOver}, also for what was merged with the ranges since. Only in logs. */
export interface Accept {
  readonly kind: "accept";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly RangeEpoch[];
}

/**
 * As {@link GiveUp}, whatever the ranges have become since. Only in logs: it could give up what was
 * merged with a range meanwhile, and is still served.
 */
export interface Release {
  readonly kind: "release";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly ReleasedRange[];
}

/** The owner has stopped serving these ranges and gives them up. Each range on its own. */
export interface GiveUp {
  readonly kind: "giveUp";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly GivenUpRange[];
}

export type GivenUpRange = ReleasedRange & KnownRange;

export interface ReleasedRange extends RangeEpoch {
  /**
   * Not 0: given up only to the successor for whom this was asked, if it is still recorded and
   * alive; otherwise the owner keeps the range (law 12, hand-over).
   */
  readonly handOverRevision: Revision;
}

/** Grants unowned ranges, records successors for owned ones. All items or none. */
export interface Grant {
  readonly kind: "grant";
  readonly items: readonly GrantItem[];
  readonly onlyUnowned: boolean;
  /** Asks the owners of owned ranges to hand them over, rather than to wait for the leases. */
  readonly handOver: boolean;
}

export interface GrantItem {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
  readonly nodeId: string;
  /** undefined: whichever incarnation has an open session. */
  readonly incarnation: Incarnation | undefined;
}

/**
 * Grants ranges at once, owned ones, too, while the old leases may still run: only epochs keep the
 * old owners out (law 12). An operator's act. All items or none.
 */
export interface GrantNow {
  readonly kind: "grantNow";
  readonly items: readonly GrantItem[];
  /** In the operator's words. */
  readonly why: string;
}

export interface WithdrawSuccessor {
  readonly kind: "withdrawSuccessor";
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

/** No effect of its own: every entry ends what is due before its own effect (law 9). */
export interface Expire {
  readonly kind: "expire";
}

/** A part of a map, invisible to readers until it is committed. A repeated part is left alone. */
export interface StageImport {
  readonly kind: "stageImport";
  readonly importId: string;
  readonly keyspaceId: number;
  /** Counts from 0. */
  readonly part: number;
  readonly rows: readonly ImportRow[];
}

/** A range from startKey to the next row's; startKeys ascend over all parts, the first is empty. */
export interface ImportRow {
  readonly startKey: Bytes;
  readonly intendedNodeId: string | undefined;
}

/** Switches a completely staged map in. Idempotent after success. */
export interface CommitImport {
  readonly kind: "commitImport";
  readonly importId: string;
  readonly keyspaceId: number;
  readonly rowCount: number;
}

export interface AbortImport {
  readonly kind: "abortImport";
  readonly importId: string;
  readonly keyspaceId: number;
}

/**
 * Their owner does not remember what it must hold (law 17), and gives them up without having served
 * them. Each range on its own.
 */
export interface ReportUntrusted {
  readonly kind: "reportUntrusted";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly RangeEpoch[];
}

/** Grants unowned ranges to nodes that begin with what they have. All items or none. */
export interface ReOnboard {
  readonly kind: "reOnboard";
  readonly items: readonly GrantItem[];
}

/** A range as its caller knows it (law 5). */
export interface ExpectedRange {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

/** Makes two ranges of one: `[start, splitKey)`, which keeps the id, and `[splitKey, end)`. */
export interface SplitRange extends ExpectedRange {
  readonly kind: "splitRange";
  readonly splitKey: Bytes;
  /** Else an owned range gets a wish in its record, for the owner to answer. */
  readonly atOnce: boolean;
}

/** Makes one range of two neighbours; the left one's id stays, the right one's is retired. */
export interface MergeRanges {
  readonly kind: "mergeRanges";
  readonly left: ExpectedRange;
  readonly right: ExpectedRange;
  /** As for {@link SplitRange}. */
  readonly atOnce: boolean;
}

/** The owner will not change the bounds. Without effect if the wish is over. */
export interface RefuseWish {
  readonly kind: "refuseWish";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly wishRevision: Revision;
  /** For the operator who wished it. */
  readonly why: string;
}
