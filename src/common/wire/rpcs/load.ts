/**
 * Load reports, and what operators read of them (proto/cadastre/v1/ownership.proto).
 * Neither call writes to the log.
 */

import type {
  GetLoadAnswer,
  GetLoadRequest,
  ReportLoadAnswer,
  ReportLoadRequest,
} from "../generated/messages.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";

export const reportLoad: Rpc<"ownership", ReportLoadRequest, ReportLoadAnswer> = unary(
  "ownership",
  "ReportLoad",
  {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    group: (request) => request.group,
    onSplit: "byCaller",
  },
);

/** For operators only, because the answer contains users' keys. */
export const getLoad: Rpc<"ownership", GetLoadRequest, GetLoadAnswer> = unary(
  "ownership",
  "GetLoad",
  {
    role: "operator",
    scope: inKeyspace,
    retry: "read",
    group: (request) => request.group ?? request.keyspace,
    onSplit: "byCaller",
    asksLeader: ({ askLeader }) => askLeader === true,
  },
);
