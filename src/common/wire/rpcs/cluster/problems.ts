/**
 * What is wrong with a cluster (proto/cadastre/v1/problems.proto). No call here writes to the log.
 */

import type {
  GetVerdictAnswer,
  ReportKeyRulesAnswer,
  ReportKeyRulesRequest,
  ReportLinksAnswer,
  ReportLinksRequest,
  ReportUnreachableAnswer,
  ReportUnreachableRequest,
} from "../../generated/messages.ts";
import { inKeyspace, type Rpc, unary } from "../../rpc.ts";

export const reportUnreachable: Rpc<
  "directory",
  ReportUnreachableRequest,
  ReportUnreachableAnswer
> = unary("directory", "ReportUnreachable", {
  role: "reader",
  scope: () => ({ keyspaces: [] }),
  isRoutine: true,
  retry: "idempotent",
  group: (request) => request.group,
  onSplit: "byCaller",
  asksLeader: () => true,
});

/** How often a sender repeats its report of links, while any is in doubt. */
export const LINK_REPORT_MS = 10_000;

/** Tells which owners the caller reaches. */
export const reportLinks: Rpc<"directory", ReportLinksRequest, ReportLinksAnswer> = unary(
  "directory",
  "ReportLinks",
  {
    role: "reader",
    scope: inKeyspace,
    isRoutine: true,
    retry: "idempotent",
    group: (request) => request.keyspace,
    onSplit: "byHandler",
    asksLeader: () => true,
  },
);

/** How often a process repeats its report, so that a new leader learns it. */
export const KEY_RULES_REPORT_MS = 30_000;

/** Tells where the caller finds the key in HTTP requests. */
export const reportKeyRules: Rpc<"directory", ReportKeyRulesRequest, ReportKeyRulesAnswer> = unary(
  "directory",
  "ReportKeyRules",
  {
    role: "reader",
    scope: inKeyspace,
    isRoutine: true,
    retry: "idempotent",
    group: (request) => request.keyspace,
    onSplit: "byHandler",
    asksLeader: () => true,
  },
);

/** Lists the cluster's problems and the state of each storage node, also without a quorum. */
export const getVerdict: Rpc<"directory", object, GetVerdictAnswer> = unary(
  "directory",
  "GetVerdict",
  {
    role: "reader",
    // The handler limits the answer, because that takes the keyspaces that each node serves.
    scope: () => ({ keyspaces: [] }),
    retry: "read",
    group: "root",
    onSplit: "byHandler",
  },
);
