/**
 * Backups, the recovery from a lost quorum, and what follows either (proto/cadastre/admin/v1/
 * backup.proto, and ReportEpochs of proto/cadastre/v1/ownership.proto).
 */

import type { ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import type {
  GroupSource,
  HeaderAnswer,
  ReadBackupRequest,
  RecoverRequest,
  ReportEpochsRequest,
  RestoreStatus,
  ResumeGrantsRequest,
} from "../../generated/messages.ts";
import { type Rpc, type ServerRpc, unary } from "../../rpc.ts";

export type {
  EpochMark,
  GroupSource,
  ImportMark,
  RecoverRequest,
  RememberedPurge,
  ReportEpochsRequest,
  RestoreStatus,
} from "../../generated/messages.ts";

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
  },
);

export interface RecoveryPlan {
  readonly generation: number;
  readonly survivorIds: readonly ServerId[];
  readonly lostIds: readonly ServerId[];
  readonly sources: readonly GroupSource[];
}

export const recover: ServerRpc<"cluster", RecoverRequest, RecoveryPlan & HeaderAnswer> = unary(
  "cluster",
  "Recover",
  {
    role: "admin",
    retry: "idempotent",
    group: "chosenByCaller",
    onSplit: "byHandler",
  },
);

/** An accepted loss gives up on the missing nodes once none has reported for so long. */
export const LAST_CALL_MS = 10_000;

export const getRestoreStatus: Rpc<"cluster", object, RestoreStatus> = unary(
  "cluster",
  "GetRestoreStatus",
  {
    role: "reader",
    retry: "read",
    group: "root",
    onSplit: "byHandler",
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
  },
);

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
  },
);
