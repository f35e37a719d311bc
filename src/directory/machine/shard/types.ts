/**
 * The records of a metadata shard: ranges, owners, keyspaces. All are immutable values; the
 * machine replaces them, so that an event can carry a record as it was.
 */

import type { Epoch, Incarnation, Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import {
  brandedUint,
  type Codec,
  type FieldsOf,
  oneOf,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import {
  DATA_KINDS,
  type DataKind,
  LEASE_MODES,
  type LeaseMode,
} from "../common/keyspace-modes.ts";

/** A storage node's process. */
export interface Owner {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

/**
 * Other bounds that an operator wishes of a range, for its owner to answer (decision 0018): by the
 * change itself, perhaps at another key, or by a refusal. It ends with the ownership.
 */
export interface BoundsWish {
  /** Of the entry that recorded it; names it. */
  readonly revision: Revision;
  /** Where to split it; undefined: it is to become one with the range after it. */
  readonly splitKey: Bytes | undefined;
  /** Why the owner will not; undefined: it has not refused. */
  readonly refusal: string | undefined;
}

/** The owner of a range, and what is wished of it. */
export interface RangeOwner extends Owner {
  readonly wish?: BoundsWish | undefined;
}

export interface RangeReplica {
  readonly nodeId: string;
  readonly inSync: boolean;
  /** The revision at which the copy was added. */
  readonly copyId: Revision;
  /** The node has stored at least this epoch with the copy, once the copy is in sync. */
  readonly syncedEpoch: Epoch;
}

/** One range `[startKey, endKey)` of a keyspace. */
export interface RangeRecord {
  /** "group.revision.ordinal" of the entry that made it. Never reused, names no address. */
  readonly rangeId: string;
  readonly keyspaceId: number;
  readonly startKey: Bytes;
  /** Exclusive; undefined is +inf. */
  readonly endKey: Bytes | undefined;
  /** Revision of the grant to the present or last owner; 0: never granted (law 3). */
  readonly epoch: Epoch;
  /** undefined: nobody owns it. */
  readonly owner: RangeOwner | undefined;
  /** Granted by the entry that ends the present lease, if still alive then (law 12). */
  readonly successor: Owner | undefined;
  /**
   * Revision of the entry that asked the owner to hand the range over to the successor; 0: it was
   * not asked, and the successor waits for the end of the lease. Names the request for good: what
   * the owner sends because of an earlier one has no effect.
   */
  readonly handOverRevision: Revision;
  /**
   * Named by an import, or the last owner's node when its lease ended while its next process was
   * waiting (law 13). Granted when that node opens a session; gone after any grant.
   */
  readonly intendedNodeId: string | undefined;
  /**
   * The nodes on which an import wants the range's copies, until all have one in sync. Never
   * empty. It only guides the planner, and says nothing about who has data. From cluster version 3.
   */
  readonly intendedReplicas?: readonly string[] | undefined;
  /** The last epoch whose owner reported its high-water durable (law 17); 0: none. */
  readonly acceptedEpoch: Epoch;
  readonly replicas: readonly RangeReplica[];
  /** Revision of the last entry that changed what clients cache (law 4). */
  readonly descriptorRevision: Revision;
}

/** Everything about a range but its id and its bounds. Immutable, and shared between ranges. */
export interface RangeStatus extends Omit<
  RangeRecord,
  "rangeId" | "keyspaceId" | "startKey" | "endKey"
> {
  /**
   * The deadline that is the range's own: set by the grant, or when it was cut loose from its
   * session's renewals (excepted, successor recorded). Meaningless without an owner.
   */
  readonly ownDeadlineMs: number;
  /** How far changes of leaders may move it (law 11). */
  readonly ownCapMs: number;
  /**
   * The last node that accepted the range, or the one that an import named once it was granted to
   * it. undefined: there is none, or it was not recorded. It is never guessed.
   */
  readonly holder: Holder | undefined;
}

/**
 * A handle on a range and its lease, which always shows their present values. Two handles on one
 * range are different objects, and a handle means nothing once its range is retired.
 */
export interface RangeSlot {
  readonly keyspaceId: number;
  /** Costs nothing to read: prefer it when walking many ranges. */
  readonly status: RangeStatus;
  /** Copies the keys, unless the range was read recently. */
  readonly record: RangeRecord;
  /** Renewals of its session count for it when their order is larger. */
  readonly detachedOrder: number;
  readonly holder: Holder | undefined;
}

/** A storage node and its data directory. The same id with another uuid has other data. */
export interface Holder {
  readonly nodeId: string;
  readonly dataUuid: string;
}

/** A range that its last owner gave up as untrusted (untrusted-marks.ts). */
export interface UntrustedMark {
  /** That of the range then. */
  readonly epoch: Epoch;
  readonly nodeId: string;
}

/** A keyspace's terms in the shard that holds its ranges. */
export interface KeyspaceTerms {
  readonly keyspaceId: number;
  readonly name: string;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
}

export const ownerCodec: Codec<Owner> = struct<Owner>({
  nodeId: text,
  incarnation: brandedUint<Incarnation>(),
});

export const holderCodec: Codec<Holder> = struct<Holder>({ nodeId: text, dataUuid: text });

export const keyspaceTermsCodec: Codec<KeyspaceTerms> = struct<KeyspaceTerms>({
  keyspaceId: uint,
  name: text,
  leaseDurationMs: uint,
  renewIntervalMs: uint,
  leaseMode: oneOf(LEASE_MODES),
  dataKind: oneOf(DATA_KINDS),
});

export function withoutWish(owner: RangeOwner | undefined): Owner | undefined {
  if (owner?.wish === undefined) return owner;
  return { nodeId: owner.nodeId, incarnation: owner.incarnation };
}

export function sameOwner(a: Owner | undefined, b: Owner | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.nodeId === b.nodeId && a.incarnation === b.incarnation;
}

/** Of a range that has local data on some node, when no record says on which. */
export const UNKNOWN_HOLDER: Holder = { nodeId: "", dataUuid: "" };

export function knownHolder(holder: Holder | undefined): Holder | undefined {
  return holder?.nodeId === UNKNOWN_HOLDER.nodeId ? undefined : holder;
}

/** False if either is unknown. */
export function sameHolder(a: Holder | undefined, b: Holder | undefined): boolean {
  return knownHolder(a) !== undefined && a?.nodeId === b?.nodeId && a?.dataUuid === b?.dataUuid;
}

/** Names one renewal of one process, even if two processes are the same incarnation (law 13). */
export interface RenewalPair {
  /** Counts the process's renewals in this group. */
  readonly sequence: number;
  /** Drawn anew for each renewal. */
  readonly nonce: number;
}

/** A range as its caller knows it (law 5). */
export interface ExpectedRange {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

export interface RangeEpoch {
  readonly rangeId: string;
  readonly epoch: Epoch;
}

export const renewalPairCodec: Codec<RenewalPair> = struct<RenewalPair>({
  sequence: uint,
  nonce: uint,
});

export const HOLD_CHANGES = [
  "granted",
  "released",
  "expired",
  "successorSet",
  "successorLifted",
  /** By a split or a merge: a part of what was held, or several parts of it. */
  "reshaped",
  /** By a merge: its keys are held as a part of the range before it. */
  "retired",
] as const;

export interface HoldChange {
  readonly revision: Revision;
  readonly kind: (typeof HOLD_CHANGES)[number];
  /**
   * released, expired, retired: as it was held; others: as it is after. What was granted to another
   * at once has expired for the one who held it.
   */
  readonly range: RangeRecord;
}

export const revisionCodec: Codec<Revision> = brandedUint<Revision>();
export const epochCodec: Codec<Epoch> = brandedUint<Epoch>();

/** Groups of fields that several commands have. */
export const OWNER_FIELDS: FieldsOf<Owner> = {
  nodeId: text,
  incarnation: brandedUint<Incarnation>(),
};
export const EXPECTED_FIELDS: FieldsOf<ExpectedRange> = {
  rangeId: text,
  expectedEpoch: epochCodec,
  expectedDescriptorRevision: revisionCodec,
};

/** The approximate encoded size of a record. */
export function recordBytes(record: RangeRecord): number {
  return record.startKey.length + (record.endKey?.length ?? 0) + bytesBesideKeys(record);
}

export function bytesBesideKeys({
  intendedReplicas,
}: Pick<RangeRecord, "intendedReplicas">): number {
  return 96 + (intendedReplicas?.join().length ?? 0);
}
