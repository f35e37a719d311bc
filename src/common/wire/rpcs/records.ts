/**
 * What the directory says about a range (proto/cadastre/v1/common.proto): its descriptor, its route
 * and its full record. An error is here too, because it can carry descriptors. The last
 * records are what storage nodes say about copies of ranges (proto/cadastre/v1/moves.proto).
 */

import type { Epoch, GroupId, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { type NodeRoom, REFUSED_COPIES_MAX } from "../../base/room.ts";
import type { Span } from "../../base/span.ts";
import type { Reason } from "../errors.ts";
import { REFUSAL_CHARS_MAX } from "../limits.ts";
import { type Codec, optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { addresses, key, name, type Owner, owner, span } from "./common.ts";

export interface RangeReplica {
  readonly nodeId: string;
  readonly inSync: boolean;
  /** Names the copy in the calls of storage nodes. The route cache does not keep it. */
  readonly copyId?: Revision | undefined;
}

export interface Descriptor {
  readonly rangeId: string;
  readonly keyspace: string;
  readonly span: Span;
  /** 0: never granted. */
  readonly epoch: Epoch;
  readonly owner: Owner | undefined;
  readonly replicas: readonly RangeReplica[];
  readonly descriptorRevision: Revision;
  readonly group: GroupId;
}

export interface Route {
  readonly descriptor: Descriptor;
  readonly addresses: readonly string[];
  readonly intendedNodeId: string | undefined;
  readonly intendedReplicas?: readonly string[] | undefined;
}

export interface RangeRecord {
  readonly descriptor: Descriptor;
  readonly successor: Owner | undefined;
  /** 0: the owner was not asked to hand over. */
  readonly handOverRevision: Revision;
  readonly intendedNodeId: string | undefined;
  /** Where an import wants the copies, until all are in sync. These nodes may have no data. */
  readonly intendedReplicas?: readonly string[] | undefined;
  /** 0: none yet. */
  readonly acceptedEpoch: Epoch;
  /** So long an earlier owner may still serve it, after an immediate grant. */
  readonly overlapMs: number;
  /** What an owner must remember for every key before it accepts; 0: nothing. */
  readonly mustHoldEpoch: Epoch;
  /** Gave the range up because it does not. */
  readonly untrustedNodeId: string | undefined;
  /** undefined: no other bounds are wished of the owner. */
  readonly wish: BoundsWish | undefined;
  /** Data written under an epoch up to this one is of a deleted keyspace with the same name. */
  readonly epochFloor?: Epoch | undefined;
}

/** Other bounds that are wished of a range's owner. */
export interface BoundsWish {
  readonly revision: Revision;
  /** undefined: it is to become one with the range after it. */
  readonly splitKey: Bytes | undefined;
  /** undefined: the owner has not refused. */
  readonly refusal: string | undefined;
}

/**
 * An error as a value, on both sides of the wire. `message` is one line with the cause and the
 * remedy. Every value that it names is also in `metadata`.
 */
export interface Refusal {
  readonly reason: Reason;
  readonly message: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** With INVALID: the path of the field, using the proto's field names. */
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly descriptors: readonly Descriptor[];
}

export const descriptor: Codec<Descriptor> = message({
  rangeId: name,
  keyspace: name,
  span,
  epoch: uint64(),
  owner: optional(owner),
  replicas: list(message({ nodeId: name, inSync: bool, copyId: optional(uint64()) })),
  descriptorRevision: uint64(),
  group: uint32(),
});

export const route: Codec<Route> = message({
  descriptor,
  addresses,
  intendedNodeId: optional(name),
  intendedReplicas: optional(list(name)),
});

const boundsWish: Codec<BoundsWish> = message({
  revision: uint64({ min: 1 }),
  splitKey: optional(key),
  refusal: optional(prose({ max: REFUSAL_CHARS_MAX })),
});

export const rangeRecord: Codec<RangeRecord> = message({
  descriptor,
  successor: optional(owner),
  intendedNodeId: optional(name),
  intendedReplicas: optional(list(name)),
  acceptedEpoch: uint64(),
  handOverRevision: uint64(),
  overlapMs: uint64(),
  mustHoldEpoch: uint64(),
  untrustedNodeId: optional(name),
  wish: optional(boundsWish),
  epochFloor: optional(uint64()),
});

export interface DataPosition {
  readonly epoch: Epoch;
  readonly offset: number;
}

export const dataPosition: Codec<DataPosition> = message({ epoch: uint64(), offset: uint64() });

export interface CopyProgress {
  readonly totalBytes: number;
  readonly copiedBytes: number;
  readonly changedBytes: number;
  readonly appliedBytes: number;
}

export const copyProgress: Codec<CopyProgress> = message({
  totalBytes: uint64(),
  copiedBytes: uint64(),
  changedBytes: uint64(),
  appliedBytes: uint64(),
});

export const nodeRoom: Codec<NodeRoom> = message({
  freeBytes: uint64(),
  reserveBytes: uint64(),
  roomBytes: uint64(),
  urgentRoomBytes: uint64(),
  refused: list(message({ rangeId: name, neededBytes: uint64() }), { max: REFUSED_COPIES_MAX }),
  dataBytes: present(uint64()),
});
