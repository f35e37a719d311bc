/**
 * The calls by which a storage node keeps its ranges: it opens a session, accepts grants, renews
 * its leases and releases ranges (proto/cadastre/v1/ownership.proto). All are idempotent.
 */

import type { Epoch, GroupId, Revision } from "../../base/brands.ts";
import { utf8ToBytes } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import type { Span } from "../../base/span.ts";
import { EXCEPT_MAX, ITEMS_MAX, KNOWN_PAIRS_MAX } from "../limits.ts";
import { type Codec, optional } from "../protobuf/codec.ts";
import { type Fields, list, message } from "../protobuf/messages.ts";
import { rejectType } from "../protobuf/mistyped.ts";
import { bool, enumOf, flag, uint32, uint64, varint, word } from "../protobuf/scalars.ts";
import { type Loose, type Rpc, unary } from "../rpc.ts";
import { type Header, header, name, type Owner, owner, span } from "./common.ts";
import {
  type KeyEpoch,
  keyEpochs,
  type KnownGeneration,
  knownGenerations,
} from "./cluster/lineage.ts";
import { uuid } from "./nodes.ts";
import type { HashFunction } from "./keyspaces.ts";
import { type RangeRecord, rangeRecord } from "./records.ts";

const KEEPS_RANGES = {
  role: "node",
  retry: "idempotent",
  admission: "keepsRanges",
  group: (request: { readonly group: GroupId }) => request.group,
} as const;

export interface OpenSessionRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  /** The caller understands `reportEpochsFirst`. */
  readonly canReportEpochs?: boolean | undefined;
  readonly hasReportedEpochs?: boolean | undefined;
  /** The lineage of the node's local data. A cluster of another lineage opens no session. */
  readonly lineage?: string | undefined;
  readonly seen?: SeenEpochs | undefined;
  /** A cluster that has one of these generations under another id opens no session. */
  readonly generations?: readonly KnownGeneration[] | undefined;
}

/** The latest epochs that a node has learnt from one cluster. They can prove that it lost state. */
export interface SeenEpochs {
  readonly clusterId: string;
  readonly lineage: string;
  readonly epochs: readonly KeyEpoch[];
}

export interface LeaseDuration {
  readonly keyspace: string;
  readonly durationMs: number;
  readonly renewIntervalMs: number;
  /** Its owners serve on while the directory is away. */
  readonly servesOn: boolean;
  /** "given" in a range keyspace too. Absent if the server's root replica lags. */
  readonly hashFunction?: HashFunction | undefined;
}

export interface OpenSessionAnswer {
  readonly header: Header;
  readonly alreadyOpen: boolean;
  readonly durations: readonly LeaseDuration[];
  /** No session was opened: a restored cluster wants the node's high-water marks first (law 31). */
  readonly reportEpochsFirst?: boolean | undefined;
  /** The cluster's lineage; undefined: it has none yet. */
  readonly lineage?: string | undefined;
  /** Of the header's generation; undefined: it has none, or none yet. */
  readonly generationId?: string | undefined;
}

const durations: Codec<readonly LeaseDuration[]> = list(
  message({
    keyspace: name,
    durationMs: uint32({ min: 1 }),
    renewIntervalMs: uint32({ min: 1 }),
    servesOn: bool,
    hashFunction: optional(word("given", "xxh64", "murmur3-cassandra", "crc16-redis")),
  }),
);

export const openSession: Rpc<"ownership", OpenSessionRequest, OpenSessionAnswer> = unary(
  "ownership",
  "OpenSession",
  {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      canReportEpochs: flag,
      hasReportedEpochs: flag,
      lineage: optional(uuid),
      seen: optional(message({ clusterId: name, lineage: uuid, epochs: keyEpochs })),
      generations: optional(knownGenerations),
    }),
    answer: message({
      header,
      alreadyOpen: bool,
      durations,
      reportEpochsFirst: flag,
      generationId: optional(uuid),
      lineage: optional(uuid),
    }),
  },
);

export interface CloseSessionRequest {
  readonly owner: Owner;
  readonly group: GroupId;
}

export const closeSession: Rpc<"ownership", CloseSessionRequest, { readonly header: Header }> =
  unary("ownership", "CloseSession", {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
    request: message({ owner, group: uint32() }),
    answer: message({ header }),
  });

export interface RangeEpoch {
  readonly rangeId: string;
  readonly epoch: Epoch;
}

export interface AcceptItem extends RangeEpoch {
  /** Of the range for whose span the epoch is stored. */
  readonly descriptorRevision: Revision | undefined;
}

/** Each range on its own. */
export interface AcceptRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly ranges: readonly AcceptItem[];
}

export interface ItemOutcome {
  readonly rangeId: string;
  readonly refused:
    | ("STALE_EPOCH" | "NOT_OWNER" | "NOT_FOUND" | "SESSION_CLOSED" | "NO_SUCCESSOR")
    | undefined;
  readonly currentEpoch: Epoch;
  /** With NOT_FOUND: the shard has split, so the range may live on in another one. */
  readonly mayBeElsewhere?: boolean | undefined;
}

export interface RangeEpochsAnswer {
  readonly header: Header;
  readonly outcomes: readonly ItemOutcome[];
}

const itemOutcome: Codec<ItemOutcome> = message({
  rangeId: name,
  refused: optional(
    word("STALE_EPOCH", "NOT_OWNER", "NOT_FOUND", "SESSION_CLOSED", "NO_SUCCESSOR"),
  ),
  currentEpoch: uint64(),
  mayBeElsewhere: flag,
});

const outcomes: Codec<RangeEpochsAnswer> = message({ header, outcomes: list(itemOutcome) });

const acceptFields: Fields<AcceptItem> = {
  rangeId: name,
  epoch: uint64({ min: 1 }),
  descriptorRevision: optional(uint64()),
};

export const accept: Rpc<"ownership", AcceptRequest, RangeEpochsAnswer> = unary(
  "ownership",
  "Accept",
  {
    ...KEEPS_RANGES,
    isRoutine: true,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      ranges: list(message(acceptFields), { min: 1, max: ITEMS_MAX }),
    }),
    answer: outcomes,
  },
);

export interface ReleaseItem extends RangeEpoch {
  /** Set: given up only to the successor for whom this was asked. */
  readonly handOverRevision: Revision | undefined;
  /** Of the range as its owner knows it: given up only if it is still that one. */
  readonly descriptorRevision: Revision | undefined;
}

export interface ReleaseRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly ranges: readonly ReleaseItem[];
  /** The node does not remember what it must hold of them. */
  readonly untrusted: boolean;
}

/** An ordinary release needs only each range's id, epoch and `descriptorRevision`. */
export interface ReleaseInput extends Omit<ReleaseRequest, "ranges" | "untrusted"> {
  readonly untrusted?: boolean | undefined;
  readonly ranges: readonly Loose<ReleaseItem, "handOverRevision" | "descriptorRevision">[];
}

export const release: Rpc<"ownership", ReleaseRequest, RangeEpochsAnswer, ReleaseInput> = unary(
  "ownership",
  "Release",
  {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      ranges: list(message({ ...acceptFields, handOverRevision: optional(uint64()) }), {
        min: 1,
        max: ITEMS_MAX,
      }),
      untrusted: bool,
    }),
    answer: outcomes,
    complete: ({ ranges, untrusted = false, ...input }) => ({
      ...input,
      untrusted,
      ranges: ranges.map(({ rangeId, epoch, handOverRevision, descriptorRevision }) => {
        return { rangeId, epoch, handOverRevision, descriptorRevision };
      }),
    }),
  },
);

export interface KeyspaceSpan {
  readonly keyspace: string;
  readonly span: Span;
}

export interface RenewRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly asOf: Revision;
  readonly except: readonly KeyspaceSpan[];
  readonly pair: RenewalPair;
  readonly known: readonly RenewalPair[];
  /** How long the server may wait for other renewals to share its entry. Default: briefly. */
  readonly mayWaitMs?: number | undefined;
}

/** Tells two processes of one incarnation apart (law 13). */
export interface RenewalPair {
  readonly sequence: number;
  readonly nonce: number;
}

export type HoldChangeKind =
  | "granted"
  | "released"
  | "expired"
  | "successorSet"
  | "successorLifted"
  | "reshaped"
  | "retired";

export interface HoldChange {
  readonly revision: Revision;
  readonly kind: HoldChangeKind;
  readonly range: RangeRecord;
}

export interface RenewAnswer {
  readonly header: Header;
  readonly durations: readonly LeaseDuration[];
  readonly changes: readonly HoldChange[];
  /** The last entry that touched a range of the node. A watch with sparse progress must show it. */
  readonly changedRevision?: Revision | undefined;
  /** When the node was last asked for a readiness report. */
  readonly summonedRevision?: Revision | undefined;
}

/** Nonces are only compared, so one above 2^53 is folded into 53 bits instead of rejected. */
const nonce = varint<number>(
  ["TYPE_UINT64"],
  (wire) => (typeof wire === "number" ? wire : Number(BigInt.asUintN(53, wire) ^ (wire >> 53n))),
  (value, writer) => {
    if (Number.isSafeInteger(value) && value >= 0) return value;
    // Random values of other kinds must stay distinct, or a cloned process would go unnoticed.
    const canDiffer = Number.isFinite(value) || ["string", "bigint"].includes(typeof value);
    if (!canDiffer) rejectType(writer, value, "a random whole number");
    return crc32c(utf8ToBytes(String(value)));
  },
);

const renewalPair: Codec<RenewalPair> = message({ sequence: uint64({ min: 1 }), nonce });

const holdChange: Codec<HoldChange> = message({
  revision: uint64({ min: 1 }),
  kind: enumOf({
    granted: "HOLD_GRANTED",
    released: "HOLD_RELEASED",
    expired: "HOLD_EXPIRED",
    successorSet: "HOLD_SUCCESSOR_SET",
    successorLifted: "HOLD_SUCCESSOR_LIFTED",
    reshaped: "HOLD_RESHAPED",
    retired: "HOLD_RETIRED",
  }),
  range: rangeRecord,
});

export const renew: Rpc<"ownership", RenewRequest, RenewAnswer> = unary("ownership", "Renew", {
  ...KEEPS_RANGES,
  isRoutine: true,
  onSplit: "byCaller",
  request: message({
    owner,
    group: uint32(),
    asOf: uint64(),
    except: list(message({ keyspace: name, span }), { max: EXCEPT_MAX }),
    pair: renewalPair,
    known: list(renewalPair, { max: KNOWN_PAIRS_MAX }),
    mayWaitMs: optional(uint32()),
  }),
  answer: message({
    header,
    durations,
    changes: list(holdChange),
    changedRevision: optional(uint64()),
    summonedRevision: optional(uint64()),
  }),
});
