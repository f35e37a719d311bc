/**
 * What is wrong with a cluster (proto/cadastre/v1/problems.proto). No call here writes to the log.
 */

import type { GroupId } from "../../../base/brands.ts";
import { DURABILITY_VERSION } from "../../../base/cluster-version.ts";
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
  request: message({
    group: uint32(),
    nodeId: name,
    address: text({ min: 1, max: ADDRESS_CHARS_MAX }),
    why: prose({ max: WHY_CHARS_MAX }),
  }),
  answer: message({ header, isLeader: bool }),
});

/** How often a sender repeats its report of links, while any is in doubt. */
export const LINK_REPORT_MS = 10_000;
/** The most links of a report, and suspects of a keyspace. */
export const LINKS_MAX = 32;

/** An owner that somebody cannot reach. */
export interface Suspect {
  readonly nodeId: string;
  readonly address: string;
}

export interface Link extends Suspect {
  /** Absent: the sender has reached the owner. */
  readonly why?: string | undefined;
}

export interface ReportLinksRequest {
  readonly keyspace: string;
  readonly senderId: string;
  readonly process?: string | undefined;
  /** The node whose proxy sends the report. */
  readonly nodeId?: string | undefined;
  readonly isProxy: boolean;
  readonly isReady: boolean;
  readonly links: readonly Link[];
}

export interface ReportLinksAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
  readonly isCutOff: boolean;
  readonly suspects: readonly Suspect[];
}

const suspect = { nodeId: name, address: text({ min: 1, max: ADDRESS_CHARS_MAX }) };
const suspects = list(message<Suspect>(suspect), { max: LINKS_MAX });
const PRINTABLE = { max: WHY_CHARS_MAX, pattern: /^[ -~]*$/, form: "printable ASCII" };

/** Tells which owners the caller reaches. Below cluster version 8, the answer is INVALID. */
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
    asksLeader: (_, clusterVersion) => clusterVersion >= DURABILITY_VERSION,
    request: message({
      keyspace: name,
      senderId: text({ ...PRINTABLE, min: 1 }),
      process: optional(text(PRINTABLE)),
      nodeId: optional(name),
      isProxy: bool,
      isReady: bool,
      links: list(message({ ...suspect, why: optional(text(PRINTABLE)) }), { max: LINKS_MAX }),
    }),
    answer: message({ header, isLeader: bool, isCutOff: bool, suspects }),
  },
);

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
  /** The owners that the caller should try, and tell of with `reportLinks`. */
  readonly suspects?: readonly Suspect[] | undefined;
}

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
    request: message({
      keyspace: name,
      node: optional(owner),
      gateway: optional(text(PRINTABLE)),
      rules: keyRules,
      isWithdrawn: flag,
    }),
    answer: message({ header, isLeader: bool, suspects: optional(suspects) }),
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
