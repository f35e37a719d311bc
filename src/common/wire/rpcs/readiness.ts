/**
 * Readiness reports, whose answers ask a node to hand ranges over
 * (proto/cadastre/v1/ownership.proto). The call does not write to the log.
 */

import type { ReportReadinessAnswer, ReportReadinessRequest } from "../generated/messages.ts";
import { type Rpc, unary } from "../rpc.ts";

export type {
  FailedFlush,
  FailingAlarms,
  IncomingAsk,
  KeyspaceReadiness,
  RangeWait,
} from "../generated/messages.ts";

export const reportReadiness: Rpc<"ownership", ReportReadinessRequest, ReportReadinessAnswer> =
  unary("ownership", "ReportReadiness", {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    admission: "keepsRanges",
    group: (request) => request.group,
    onSplit: "byCaller",
    asksLeader: () => true,
  });
