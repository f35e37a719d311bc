/**
 * The binary form of a range's record, in results and in snapshots. It is written out by hand,
 * because nearly all of a large snapshot is ranges.
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  nothing,
  oneForm,
  oneOf,
  optional,
  struct,
  text,
} from "../../../../common/base/codec.ts";
import {
  type BoundsWish,
  epochCodec,
  HOLD_CHANGES,
  type HoldChange,
  ownerCodec,
  type RangeOwner,
  type RangeRecord,
  type RangeReplica,
  revisionCodec,
} from "../types.ts";
import { type RecordFields, recordOf } from "./store/statuses.ts";

const boundsWishCodec: Codec<BoundsWish> = struct<BoundsWish>({
  revision: brandedUint<Revision>(),
  splitKey: optional(byteString),
  refusal: optional(text),
});

/** 0: nobody; 1: an owner; 2: an owner, and what is wished of it. */
const rangeOwnerCodec: Codec<RangeOwner | undefined> = oneForm<RangeOwner | undefined>(
  (owner) => (owner === undefined ? 0 : owner.wish === undefined ? 1 : 2),
  [
    nothing,
    ownerCodec,
    struct({ nodeId: text, incarnation: brandedUint<Incarnation>(), wish: boundsWishCodec }),
  ],
);

const rangeReplicaCodec: Codec<RangeReplica> = struct<RangeReplica>({
  nodeId: text,
  inSync: bool,
  copyId: brandedUint<Revision>(),
  syncedEpoch: brandedUint<Epoch>(),
});

export type Assignment = Pick<RangeRecord, "intendedNodeId" | "intendedReplicas">;

const UNASSIGNED: Assignment = { intendedNodeId: undefined };

/** Forms 0 and 1 have the bytes of an optional node id, which cluster versions 1 and 2 read. */
export const assignmentCodec: Codec<Assignment> = oneForm<Assignment>(
  (one) => (one.intendedReplicas === undefined ? Number(one.intendedNodeId !== undefined) : 2),
  [
    { write: () => {}, read: () => UNASSIGNED },
    struct({ intendedNodeId: text }),
    struct({ intendedNodeId: optional(text), intendedReplicas: list(text) }),
  ],
);

const optionalOwner = optional(ownerCodec);
const optionalKey = optional(byteString);
const replicasCodec = list(rangeReplicaCodec);

export const recordFieldsCodec: Codec<RecordFields> = {
  write(writer, fields) {
    writer.uint(fields.epoch);
    rangeOwnerCodec.write(writer, fields.owner);
    optionalOwner.write(writer, fields.successor);
    writer.uint(fields.handOverRevision);
    assignmentCodec.write(writer, fields);
    writer.uint(fields.acceptedEpoch);
    replicasCodec.write(writer, fields.replicas);
    writer.uint(fields.descriptorRevision);
  },
  read(reader) {
    const epoch = epochCodec.read(reader);
    const owner = rangeOwnerCodec.read(reader);
    const successor = optionalOwner.read(reader);
    const handOverRevision = revisionCodec.read(reader);
    const { intendedNodeId, intendedReplicas } = assignmentCodec.read(reader);
    return {
      epoch,
      owner,
      successor,
      handOverRevision,
      intendedNodeId,
      intendedReplicas,
      acceptedEpoch: epochCodec.read(reader),
      replicas: replicasCodec.read(reader),
      descriptorRevision: revisionCodec.read(reader),
    };
  },
};

export const rangeRecordCodec: Codec<RangeRecord> = {
  write(writer, record) {
    writer.text(record.rangeId);
    writer.uint(record.keyspaceId);
    writer.bytes(record.startKey);
    optionalKey.write(writer, record.endKey);
    recordFieldsCodec.write(writer, record);
  },
  read(reader) {
    const identity = {
      rangeId: reader.text(),
      keyspaceId: reader.uint(),
      startKey: reader.bytes(),
      endKey: optionalKey.read(reader),
    };
    return recordOf(identity, recordFieldsCodec.read(reader));
  },
};

export const holdChangeCodec: Codec<HoldChange> = struct<HoldChange>({
  revision: revisionCodec,
  kind: oneOf(HOLD_CHANGES),
  range: rangeRecordCodec,
});
