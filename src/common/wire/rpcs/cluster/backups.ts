/**
 * Backups, the recovery from a lost quorum, and what follows either (proto/cadastre/admin/v1/
 * backup.proto, and ReportEpochs of proto/cadastre/v1/ownership.proto).
 */

import { type Epoch, GENERATION_LIMIT, type GroupId, type ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import type { Span } from "../../../base/span.ts";
import { ANSWER_BYTES_MAX, ITEMS_MAX, NAME_CHARS_MAX } from "../../limits.ts";
import { type Codec, optional } from "../../protobuf/codec.ts";
import { list, message, numbers } from "../../protobuf/messages.ts";
import {
  bool,
  boolOrTrue,
  bytes,
  flag,
  string,
  text,
  uint32,
  uint64,
  word,
} from "../../protobuf/scalars.ts";
import { type Rpc, type ServerRpc, unary } from "../../rpc.ts";
import { type Header, header, type HeaderAnswer, headerAnswer, name } from "../common.ts";
import { type Owner, owner, spanOrWhole } from "../common.ts";
import { type DataPosition, dataPosition } from "../records.ts";

export interface ReadBackupRequest {
  /** Empty begins a new backup. */
  readonly backupId: string;
  readonly page: number;
}

export interface BackupPage {
  readonly backupId: string;
  readonly bytes: Bytes;
  readonly isLast: boolean;
}

export const readBackup: ServerRpc<"cluster", ReadBackupRequest, BackupPage & HeaderAnswer> = unary(
  "cluster",
  "ReadBackup",
  {
    role: "admin",
    retry: "read",
    group: "chosenByCaller",
    onSplit: "byHandler",
    request: message({ backupId: text({ max: NAME_CHARS_MAX }), page: uint32() }),
    answer: message({ header, backupId: string, bytes: bytes(ANSWER_BYTES_MAX), isLast: bool }),
  },
);

export interface ResumeGrantsRequest {
  /** No storage node still serves under a lease of the old cluster. */
  readonly ownersStopped: boolean;
  /** Ranges with local data do not wait for the nodes' epochs. */
  readonly acceptDataLoss: boolean;
  /** What these nodes have reported so far no longer proves that the cluster has lost state. */
  readonly overruledNodeIds?: readonly string[] | undefined;
}

export interface RecoverRequest extends Omit<ResumeGrantsRequest, "overruledNodeIds"> {
  readonly apply: boolean;
  /** Default: one above the current one. */
  readonly generation: number | undefined;
  readonly waitForNodes: readonly string[];
}

/** The survivor whose copy of a group the new generation starts from. */
export interface GroupSource {
  readonly group: GroupId;
  readonly serverId: ServerId;
  readonly lastIndex: number;
}

export interface RecoveryPlan {
  readonly generation: number;
  readonly survivorIds: readonly ServerId[];
  readonly lostIds: readonly ServerId[];
  readonly sources: readonly GroupSource[];
}

const serverIds = numbers<ServerId>({ min: 1 });

export const recover: ServerRpc<"cluster", RecoverRequest, RecoveryPlan & HeaderAnswer> = unary(
  "cluster",
  "Recover",
  {
    role: "admin",
    retry: "idempotent",
    group: "chosenByCaller",
    onSplit: "byHandler",
    request: message({
      apply: bool,
      generation: optional(uint32({ max: GENERATION_LIMIT - 1 })),
      ownersStopped: bool,
      acceptDataLoss: bool,
      waitForNodes: list(name, { max: ITEMS_MAX }),
    }),
    answer: message({
      header,
      generation: uint32({ min: 1 }),
      survivorIds: serverIds,
      lostIds: serverIds,
      sources: list(
        message({ group: uint32(), serverId: uint32({ min: 1 }), lastIndex: uint64() }),
      ),
    }),
  },
);

export interface RestoreStatus {
  readonly header: Header;
  /** Until every lease of the old cluster must have ended. */
  readonly waitMs: number;
  /** Ranges with local data wait for the epochs of these nodes. */
  readonly awaitedNodeIds: readonly string[];
  /** Not empty: a node remembers an epoch that this cluster could issue again. */
  readonly conflict: string;
  /** The nodes whose epochs prove that the cluster has lost state. Absent: there are none. */
  readonly witnessNodeIds?: readonly string[] | undefined;
  /** For people: the copies that an accepted loss has taken. Absent: there are none. */
  readonly acceptedLosses?: readonly string[] | undefined;
}

/** An accepted loss gives up on the missing nodes once none has reported for so long. */
export const LAST_CALL_MS = 10_000;

const restoreStatus: Codec<RestoreStatus> = message({
  header,
  waitMs: uint32(),
  awaitedNodeIds: list(name),
  conflict: string,
  witnessNodeIds: optional(list(name)),
  acceptedLosses: optional(list(string)),
});

export const getRestoreStatus: Rpc<"cluster", object, RestoreStatus> = unary(
  "cluster",
  "GetRestoreStatus",
  {
    role: "reader",
    retry: "read",
    group: "root",
    onSplit: "byHandler",
    request: message({}),
    answer: restoreStatus,
  },
);

export const resumeGrants: Rpc<"cluster", ResumeGrantsRequest, RestoreStatus> = unary(
  "cluster",
  "ResumeGrants",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    request: message({
      ownersStopped: bool,
      acceptDataLoss: bool,
      overruledNodeIds: optional(list(name, { max: ITEMS_MAX })),
    }),
    answer: restoreStatus,
  },
);

export interface EpochMark {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
  /** The node did not own the span under that epoch, or has dropped the data since. */
  readonly isCopy?: boolean | undefined;
  /** What the node's store has of the span; undefined: the node reports only high-water marks. */
  readonly holds?: "complete" | "partial" | "nothing" | "unrecorded" | undefined;
  readonly epochFloor?: Epoch | undefined;
  /** The last write that a complete copy has. */
  readonly position?: DataPosition | undefined;
}

const epochMark: Codec<EpochMark> = message({
  keyspace: name,
  span: spanOrWhole,
  epoch: uint64(),
  isCopy: flag,
  holds: optional(word("complete", "partial", "nothing", "unrecorded")),
  epochFloor: optional(uint64()),
  position: optional(dataPosition),
});

/** A purge that a node has carried out. */
export interface RememberedPurge {
  readonly keyspace: string;
  readonly epochFloor: Epoch;
  /** The `deletionId` of the order. */
  readonly upTo: Epoch;
}

export interface ReportEpochsRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly marks: readonly EpochMark[];
  readonly purges?: readonly RememberedPurge[] | undefined;
  readonly isLast: boolean;
}

export const reportEpochs: Rpc<"ownership", ReportEpochsRequest, HeaderAnswer> = unary(
  "ownership",
  "ReportEpochs",
  {
    role: "node",
    scope: ({ owner: { nodeId }, marks }) => ({
      node: nodeId,
      keyspaces: marks.map(({ keyspace }) => keyspace),
    }),
    retry: "idempotent",
    admission: "keepsRanges",
    group: ({ group }) => group,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      marks: list(epochMark, { max: ITEMS_MAX }),
      isLast: boolOrTrue,
      purges: optional(
        list(message({ keyspace: name, epochFloor: uint64(), upTo: uint64() }), { max: ITEMS_MAX }),
      ),
    }),
    answer: headerAnswer,
  },
);
