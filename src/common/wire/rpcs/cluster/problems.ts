/**
 * What is wrong with a cluster (proto/cadastre/v1/problems.proto). No call here writes to the log.
 */

import type { GroupId } from "../../../base/brands.ts";
import { COPIES_VERSION, GROWTH_VERSION } from "../../../base/cluster-version.ts";
import { ADDRESS_CHARS_MAX, WHY_CHARS_MAX } from "../../limits.ts";
import { optional, present } from "../../protobuf/codec.ts";
import { list, message } from "../../protobuf/messages.ts";
import { bool, flag, string, prose, text, uint32, uint64 } from "../../protobuf/scalars.ts";
import { inKeyspace, type Rpc, unary } from "../../rpc.ts";
import { type Header, header, keyRules, name, type Owner, owner } from "../common.ts";

export interface ReportUnreachableRequest {
  readonly group: GroupId;
  readonly nodeId: string;
  readonly address: string;
  readonly why: string;
}

export interface ReportUnreachableAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
}

/** It names no cluster version, which a router could not tell. Older servers answer INVALID. */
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
  leaderSince: () => COPIES_VERSION,
  request: message({
    group: uint32(),
    nodeId: name,
    address: text({ min: 1, max: ADDRESS_CHARS_MAX }),
    why: prose({ max: WHY_CHARS_MAX }),
  }),
  answer: message({ header, isLeader: bool }),
});

/** How often a process repeats its report, so that a new leader learns it. */
export const KEY_RULES_REPORT_MS = 30_000;

export interface ReportKeyRulesRequest {
  readonly keyspace: string;
  /** Absent: the report is a gateway's. */
  readonly node?: Owner | undefined;
  /** Where the gateway runs, for the operator. */
  readonly gateway?: string | undefined;
  /** Empty: the caller's rules cannot be compared. */
  readonly rules: readonly string[];
  readonly isWithdrawn?: boolean | undefined;
}

export interface ReportKeyRulesAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
}

/** Tells where the caller finds the key in HTTP requests. Older servers answer INVALID. */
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
    leaderSince: () => GROWTH_VERSION,
    request: message({
      keyspace: name,
      node: optional(owner),
      gateway: optional(text({ max: WHY_CHARS_MAX, pattern: /^[ -~]*$/, form: "printable ASCII" })),
      rules: keyRules,
      isWithdrawn: flag,
    }),
    answer: message({ header, isLeader: bool }),
  },
);

export interface Problem {
  readonly kind: string;
  readonly severity: string;
  readonly subject: string;
  readonly keyspaces: readonly string[];
  readonly count: number;
  readonly summary: string;
  readonly cause: string;
  readonly remedy: string;
}

export interface NodeHealth {
  readonly nodeId: string;
  readonly state: string;
  readonly copies: number;
  readonly requestsPerSecond: number | undefined;
}

export interface GetVerdictAnswer {
  readonly header: Header;
  readonly verdict: string;
  readonly problems: readonly Problem[];
  readonly nodes: readonly NodeHealth[];
  readonly groups: readonly Readonly<Record<"group" | "aliveReplicas" | "quorum", number>>[];
}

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
    request: message({}),
    answer: message({
      header,
      verdict: name,
      problems: list(
        message({
          kind: name,
          severity: name,
          subject: string,
          keyspaces: list(name),
          count: uint64(),
          summary: string,
          cause: prose({ max: Infinity }),
          remedy: string,
        }),
      ),
      nodes: list(
        message({
          nodeId: name,
          state: name,
          requestsPerSecond: present(uint64()),
          copies: uint64(),
        }),
      ),
      groups: list(message({ group: uint32(), aliveReplicas: uint32(), quorum: uint32() })),
    }),
  },
);
