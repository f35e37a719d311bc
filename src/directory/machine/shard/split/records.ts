/**
 * What a shard split carries from the parent to the new group, with the stored forms. All times
 * in it are the parent's log times; the new group converts them when it opens.
 */

import type { Epoch, GroupId, Revision } from "../../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  type FieldsOf,
  list,
  optional,
  struct,
  text,
  uint,
  union,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";
import { type AddressChange, addressChangeCodec } from "../../common/address-change.ts";
import type { Deadline, Grace } from "../leases/grace.ts";
import {
  type Minimum,
  minimumCodec,
  type Mover,
  moverCodec,
  type MoverStatus,
  moverStatusCodec,
  type Stall,
  stallsCodec,
} from "../moves/records.ts";
import {
  datedDeletionCodec,
  datedRetiredCodec,
  type Deletion,
  deletionCodec,
  type RetiredCopy,
  retiredCopyCodec,
} from "../moves/old-copies.ts";
import type { RangeList } from "../ranges/store/range-list.ts";
import type { RangeMap } from "../ranges/store/range-map.ts";
import { rangeRecordCodec } from "../ranges/record-codec.ts";
import {
  epochCodec,
  type Holder,
  holderCodec,
  type KeyspaceTerms,
  keyspaceTermsCodec,
  type Owner,
  OWNER_FIELDS,
  ownerCodec,
  type RangeRecord,
  revisionCodec,
} from "../types.ts";
import { type CarriedClaims, carriedClaimsCodec } from "../restore/claims.ts";

/** The end of a shard's span of a keyspace, and the new group that is to get it. */
export interface SplitSpan extends Span {
  readonly keyspaceId: number;
  readonly group: GroupId;
}

export interface HandedOn extends SplitSpan {
  /** Of the entry from which the parent no longer holds the span. */
  readonly revision: Revision;
}

/** The parent of a shard that a split made, and the revision at which it handed the span on. */
export interface Origin {
  readonly group: GroupId;
  readonly revision: Revision;
}

export interface CarriedRange {
  readonly record: RangeRecord;
  readonly ownDeadlineMs: number;
  readonly ownCapMs: number;
  readonly holder: Holder | undefined;
  readonly detachedOrder: number;
}

/** Ranges as they were at one revision. */
export interface FrozenSpan {
  readonly list: RangeList;
  /** Detached orders, by position in the list. */
  readonly orders: Float64Array;
}

/** The last item of a hand-over. */
export interface Manifest {
  readonly kind: "manifest";
  readonly origin: Origin;
  readonly rangeCount: number;
  readonly timeMs: number;
  readonly grace: Grace;
  readonly leaseOrder: number;
  readonly sliceSize: number | undefined;
  readonly registryFloor: Revision;
  readonly deletedKeyspaceIdMax: number;
  readonly terms: KeyspaceTerms;
  readonly updatedRevision: Revision;
  readonly epochFloor: Epoch;
  readonly everGranted: boolean;
  readonly importedBy: string | undefined;
}

export interface CarriedSession extends Owner {
  readonly kind: "session";
  readonly openedRevision: Revision;
  readonly identity: Holder | undefined;
  readonly addresses: readonly string[];
  readonly supersededUntilMs: number;
  readonly standings: readonly (Deadline & {
    readonly keyspaceId: number;
    readonly extensions: readonly (Deadline & {
      readonly order: number;
      readonly asOf: Revision;
    })[];
  })[];
}

/** The items of cluster version 4. */
export type CarriedCopyItem = Readonly<
  | { kind: "minimum"; minimum: Minimum }
  | { kind: "moverStatus"; nodeId: string; status: MoverStatus }
  | { kind: "stepDown"; nodeId: string; atMs: number }
  | { kind: "stalls"; rangeId: string; stalls: readonly Stall[] }
  | { kind: "lost"; rangeId: string; members: readonly Owner[] }
>;

/** Everything but the ranges, as of the fence. */
export type CarriedItem = Readonly<
  | Manifest
  | CarriedSession
  | CarriedCopyItem
  | ({ kind: "incarnation"; isClosed: boolean } & Owner)
  | { kind: "addresses"; change: AddressChange }
  | { kind: "overlap"; rangeId: string; epoch: Epoch; untilMs: number }
  | { kind: "untrusted"; rangeId: string; epoch: Epoch; nodeId: string }
  | { kind: "mover"; nodeId: string; mover: Mover }
  | { kind: "retired"; rangeId: string; copies: readonly RetiredCopy[] }
  | { kind: "datedRetired"; rangeId: string; copies: readonly RetiredCopy[] }
  | { kind: "deletion"; nodeId: string; deletion: Deletion }
  | { kind: "datedDeletion"; nodeId: string; deletion: Deletion }
  | { kind: "restorePoint"; fromRevision: Revision; lastKeyspaceId: number }
  | { kind: "claims"; carried: CarriedClaims }
  | { kind: "foreignEpoch"; nodeId: string; epoch: Epoch }
>;

/** What the parent keeps from the fence until the new group is open. */
export interface Outbound {
  readonly ranges: FrozenSpan;
  readonly items: readonly CarriedItem[];
}

/** What a new group has received so far. */
export interface Inbound {
  /** Names the copy: each leader of the parent begins its own. */
  readonly attempt: Revision;
  /** The number of the next part. */
  parts: number;
  /** Not published. */
  ranges: RangeMap | undefined;
  readonly items: CarriedItem[];
  /** The first `count` ranges have deadlines in this group's log time, counted from `atMs`. */
  resumed?: { readonly atMs: number; readonly count: number } | undefined;
}

export const groupCodec: Codec<GroupId> = brandedUint<GroupId>();

export const SPLIT_SPAN_FIELDS: FieldsOf<SplitSpan> = {
  keyspaceId: uint,
  startKey: byteString,
  endKey: optional(byteString),
  group: groupCodec,
};

export const originCodec: Codec<Origin> = struct<Origin>({
  group: groupCodec,
  revision: revisionCodec,
});

export const carriedRangeCodec: Codec<CarriedRange> = struct<CarriedRange>({
  record: rangeRecordCodec,
  ownDeadlineMs: uint,
  ownCapMs: uint,
  holder: optional(holderCodec),
  detachedOrder: uint,
});

const deadline = { deadlineMs: uint, capMs: uint };
const extensions = list(struct({ ...deadline, order: uint, asOf: revisionCodec }));

export const carriedItemCodec: Codec<CarriedItem> = union<CarriedItem>({
  manifest: [
    1,
    struct({
      origin: originCodec,
      rangeCount: uint,
      timeMs: uint,
      grace: struct({ fromMs: uint, untilMs: uint }),
      leaseOrder: uint,
      sliceSize: optional(uint),
      registryFloor: revisionCodec,
      deletedKeyspaceIdMax: uint,
      terms: keyspaceTermsCodec,
      updatedRevision: revisionCodec,
      epochFloor: epochCodec,
      everGranted: bool,
      importedBy: optional(text),
    }),
  ],
  session: [
    2,
    struct({
      ...OWNER_FIELDS,
      openedRevision: revisionCodec,
      identity: optional(holderCodec),
      addresses: list(text),
      supersededUntilMs: uint,
      standings: list(struct({ ...deadline, keyspaceId: uint, extensions })),
    }),
  ],
  incarnation: [3, struct({ ...OWNER_FIELDS, isClosed: bool })],
  addresses: [4, struct({ change: addressChangeCodec })],
  overlap: [5, struct({ rangeId: text, epoch: epochCodec, untilMs: uint })],
  untrusted: [6, struct({ rangeId: text, epoch: epochCodec, nodeId: text })],
  mover: [7, struct({ nodeId: text, mover: moverCodec })],
  retired: [8, struct({ rangeId: text, copies: list(retiredCopyCodec) })],
  deletion: [9, struct({ nodeId: text, deletion: deletionCodec })],
  datedRetired: [120, struct({ rangeId: text, copies: list(datedRetiredCodec) })],
  datedDeletion: [121, struct({ nodeId: text, deletion: datedDeletionCodec })],
  restorePoint: [10, struct({ fromRevision: revisionCodec, lastKeyspaceId: uint })],
  claims: [83, struct({ carried: carriedClaimsCodec })],
  foreignEpoch: [20, struct({ nodeId: text, epoch: epochCodec })],
  minimum: [40, struct({ minimum: minimumCodec })],
  moverStatus: [41, struct({ nodeId: text, status: moverStatusCodec })],
  stepDown: [42, struct({ nodeId: text, atMs: uint })],
  stalls: [43, struct({ rangeId: text, stalls: stallsCodec })],
  lost: [44, struct({ rangeId: text, members: list(ownerCodec) })],
});
