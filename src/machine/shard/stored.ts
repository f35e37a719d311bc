/**
 * The records of a shard's snapshot. What can be derived has none: a range's end is the next one's
 * start, and ids, held ranges, reminders and counters are found again from the ranges.
 *
 * The types are made from those of the state by leaving fields out, so that a field added there
 * does not compile until it is stored here. Golden tests hold the form.
 */

import { brandedUint, byteString, type Codec } from "../../base/codec.ts";
import type { Epoch, Incarnation, Revision } from "../../base/brands.ts";
import { bool, list, optional, struct, text, uint, union } from "../../base/codec.ts";
import { type AddressChange, addressChangeCodec } from "../common/address-change.ts";
import {
  storedAnswerCodec,
  storedClientCodec,
  storedFloorCodec,
  type StoredMemory,
} from "../common/requests/request-ids.ts";
import type { SnapshotForm } from "../common/snapshot/snapshot-form.ts";
import { type HoldChange, holdChangeCodec, type ShardResult, shardResultCodec } from "./answers.ts";
import { renewalPairCodec } from "./command-codec.ts";
import type { Grace } from "./leases/grace.ts";
import type { DraftRow } from "./keyspaces/map-draft.ts";
import type {
  Extension,
  Keyspace,
  NewestIncarnation,
  Overlap,
  Session,
  ShardState,
  Staging,
  Standing,
} from "./state.ts";
import {
  type Holder,
  holderCodec,
  keyspaceTermsCodec,
  ownerCodec,
  rangeOwnerCodec,
  type RangeRecord,
  rangeReplicaCodec,
  type RangeSlot,
  type UntrustedMark,
} from "./types.ts";

/** The position tells these; these have records of their own; and these are derived. */
type NotInFields =
  | ("group" | "generation" | "revision" | "timeMs")
  | ("keyspaces" | "sessions" | "incarnations" | "addressChanges" | "imports")
  | ("overlaps" | "untrusted" | "requests")
  | ("rangesById" | "intended" | "succeeding" | "due" | "slotImages")
  | UpgradeField;
type UpgradeField =
  | "upgradedRevision"
  | "registryFloor"
  | "deletedKeyspaces"
  | "deletedKeyspaceIdMax";
type LifecycleField = "isClosed" | "epochFloor";

export type StoredFields = Readonly<Omit<ShardState, NotInFields>>;
export type StoredIncarnation = NewestIncarnation & { readonly nodeId: string };
export type StoredSession = Readonly<Omit<Session, "standings" | "held" | "changes" | "identity">>;
export type StoredUpgrade = Readonly<Pick<ShardState, UpgradeField>>;
export type StoredLifecycle = Readonly<Pick<Keyspace, LifecycleField>>;
export type StoredStanding = Readonly<Omit<Standing, "reminder">>;
export type StoredKeyspace = Readonly<
  Omit<Keyspace, "ranges" | "unownedCount" | UpdateField | LifecycleField>
>;
type UpdateField = "updatedRevision";
export type StoredOverlap = Overlap & { readonly rangeId: string };
export type StoredRange = Omit<RangeRecord, "keyspaceId" | "endKey"> &
  Omit<RangeSlot, "record" | "holder">;
export type StoredUntrusted = UntrustedMark & { readonly rangeId: string };
export type StoredImport = Readonly<Omit<Staging, "draft">>;

/** In the order in which they stand; each is followed by those that belong to it. */
export type StoredShard =
  | ({ readonly kind: "fields" } & StoredFields)
  | { readonly kind: "addressChange"; readonly change: AddressChange }
  | ({ readonly kind: "incarnation" } & StoredIncarnation)
  | ({ readonly kind: "session" } & StoredSession)
  | ({ readonly kind: "standing" } & StoredStanding)
  | { readonly kind: "change"; readonly change: HoldChange }
  | ({ readonly kind: "keyspace" } & StoredKeyspace)
  /** Only of one whose terms were changed. */
  | ({ readonly kind: "update" } & Readonly<Pick<Keyspace, UpdateField>>)
  | ({ readonly kind: "range" } & StoredRange)
  | ({ readonly kind: "overlap" } & StoredOverlap)
  | ({ readonly kind: "import" } & StoredImport)
  | ({ readonly kind: "row" } & DraftRow)
  | ({ readonly kind: "untrusted" } & StoredUntrusted)
  | ({ readonly kind: "upgrade" } & StoredUpgrade)
  /** Of the session before it. */
  | { readonly kind: "identity"; readonly dataUuid: string }
  /** Of the keyspace before it, unless both fields have their defaults. */
  | ({ readonly kind: "lifecycle" } & StoredLifecycle)
  /**
   * Of the ranges from here to the next such record. Holders are numbered from 1 and spelt out at
   * their first use; 0 is none.
   */
  | { readonly kind: "holder"; readonly number: number; readonly first: Holder | undefined }
  | StoredMemory<ShardResult>;

export type StoredKind = StoredShard["kind"];

/** What each record may come after; undefined is the beginning. */
export const FOLLOWS: Readonly<Record<StoredKind, readonly (StoredKind | undefined)[]>> = {
  fields: [undefined],
  upgrade: ["fields"],
  addressChange: ["fields", "upgrade", "addressChange"],
  incarnation: ["fields", "upgrade", "addressChange", "incarnation"],
  session: ["incarnation", "standing", "change"],
  identity: ["session"],
  standing: ["session", "identity", "standing"],
  change: ["standing", "change"],
  keyspace: ["fields", "upgrade", "addressChange", "incarnation", "standing", "change", "range"],
  update: ["keyspace"],
  lifecycle: ["keyspace", "update"],
  holder: ["keyspace", "update", "lifecycle", "range"],
  range: ["keyspace", "update", "lifecycle", "holder", "range"],
  overlap: ["range", "overlap"],
  import: ["range", "overlap", "row"],
  row: ["import", "row"],
  untrusted: [
    "upgrade",
    "addressChange",
    "incarnation",
    "standing",
    "change",
    "range",
    "overlap",
    "row",
    "untrusted",
  ],
  floor: [
    "fields",
    "upgrade",
    "addressChange",
    "incarnation",
    "standing",
    "change",
    "range",
    "overlap",
    "row",
    "untrusted",
  ],
  client: ["floor", "answer"],
  answer: ["client", "answer"],
};

/** What the last record may be. */
export const LAST_KINDS: readonly StoredKind[] = ["floor", "answer"];

const revision = brandedUint<Revision>();
const epoch = brandedUint<Epoch>();
const incarnation = brandedUint<Incarnation>();
const deadline = { deadlineMs: uint, capMs: uint };
const grace = struct<Grace>({ fromMs: uint, untilMs: uint });

const storedShardCodec: Codec<StoredShard> = union<StoredShard>({
  fields: [1, struct<StoredFields>({ leaseOrder: uint, grace })],
  incarnation: [
    2,
    struct<StoredIncarnation>({
      nodeId: text,
      incarnation,
      lastRenewal: optional(renewalPairCodec),
      isClosed: bool,
    }),
  ],
  session: [
    3,
    struct<StoredSession>({
      nodeId: text,
      incarnation,
      openedRevision: revision,
      addresses: list(text),
      supersededUntilMs: uint,
      changesFloor: revision,
    }),
  ],
  standing: [
    4,
    struct<StoredStanding>({
      keyspaceId: uint,
      ...deadline,
      extensions: list(struct<Extension>({ order: uint, asOf: revision, ...deadline })),
    }),
  ],
  change: [5, struct({ change: holdChangeCodec })],
  keyspace: [
    6,
    struct<StoredKeyspace>({
      terms: keyspaceTermsCodec,
      everGranted: bool,
      importedBy: optional(text),
    }),
  ],
  range: [
    7,
    struct<StoredRange>({
      rangeId: text,
      startKey: byteString,
      epoch,
      owner: rangeOwnerCodec,
      successor: optional(ownerCodec),
      handOverRevision: revision,
      intendedNodeId: optional(text),
      acceptedEpoch: epoch,
      replicas: list(rangeReplicaCodec),
      descriptorRevision: revision,
      ownDeadlineMs: uint,
      ownCapMs: uint,
      detachedOrder: uint,
    }),
  ],
  import: [
    8,
    struct<StoredImport>({ importId: text, keyspaceId: uint, parts: uint, deadlineMs: uint }),
  ],
  row: [
    9,
    struct<DraftRow>({ rangeId: text, startKey: byteString, intendedNodeId: optional(text) }),
  ],
  client: [10, storedClientCodec],
  answer: [11, storedAnswerCodec(shardResultCodec)],
  floor: [12, storedFloorCodec],
  update: [16, struct({ updatedRevision: revision })],
  overlap: [17, struct<StoredOverlap>({ rangeId: text, epoch, untilMs: uint })],
  untrusted: [20, struct<StoredUntrusted>({ rangeId: text, epoch, nodeId: text })],
  addressChange: [30, struct({ change: addressChangeCodec })],
  upgrade: [
    40,
    struct<StoredUpgrade>({
      upgradedRevision: revision,
      registryFloor: revision,
      deletedKeyspaces: list(keyspaceTermsCodec),
      deletedKeyspaceIdMax: uint,
    }),
  ],
  identity: [41, struct({ dataUuid: text })],
  lifecycle: [42, struct<StoredLifecycle>({ isClosed: bool, epochFloor: epoch })],
  holder: [43, struct({ number: uint, first: optional(holderCodec) })],
});

/**
 * Versions: 1, the first. 2: the records with tags from 40 on. Form 1, which older servers can
 * read, is written until the shard has applied a command of cluster version 2.
 */
export const SHARD_FORM: SnapshotForm<StoredShard> = {
  machine: "shard",
  version: 2,
  readsFrom: 1,
  record: storedShardCodec,
};

export function formOf({ upgradedRevision }: ShardState): SnapshotForm<StoredShard> {
  return upgradedRevision === 0 ? { ...SHARD_FORM, version: 1 } : SHARD_FORM;
}
