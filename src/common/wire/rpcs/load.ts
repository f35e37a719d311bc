/**
 * Load reports, and what operators read of them (proto/cadastre/v1/ownership.proto).
 * Neither call writes to the log.
 */

import type { GroupId } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import type { Span } from "../../base/span.ts";
import {
  REPORT_KEYS_MAX,
  REPORT_KEYSPACES_MAX,
  REPORT_RANGES_MAX,
  REPORT_REPLICA_RANGES_MAX,
  SAMPLED_KEY_BYTES_MAX,
  type Usage,
} from "../../base/usage.ts";
import { type Codec, optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, bytes, flag, string, uint32, uint64, varint } from "../protobuf/scalars.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";
import { type Header, header, key, name, type Owner, owner, span } from "./common.ts";
import { TENANT_FIELDS_MAX } from "../../base/keyspace-settings.ts";

export interface RangeUsage {
  readonly rangeId: string;
  readonly usage: Usage;
  readonly keys: readonly Bytes[];
  /** In a hash keyspace, what each of `keys` is the hash of. An empty one is unknown. */
  readonly names?: readonly Bytes[] | undefined;
  /** The node finds the middle of the range's data when `middlesWanted` asks for it. */
  readonly findsMiddle?: boolean | undefined;
  readonly middleKey?: Bytes | undefined;
}

interface KeyspaceUsage {
  readonly keyspace: string;
  readonly usage: Usage;
  /** The part of `usage` that is for reads which any copy may answer. */
  readonly replicaReads?: Usage | undefined;
}

export interface ReportLoadRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly sequence: number;
  readonly elapsedMs: number;
  readonly nodeRequests: number;
  readonly maxRequestsPerSecond: number;
  readonly ranges: readonly RangeUsage[];
  /** For each keyspace, the sum over the ranges that are not listed. */
  readonly rests?: readonly KeyspaceUsage[] | undefined;
  /** The ranges with the most replica reads. `rests` includes their usage. */
  readonly replicaRanges?: readonly RangeUsage[] | undefined;
  /** The node measures its log, network and stored bytes by itself. */
  readonly measuresBytes?: boolean | undefined;
}

export interface ReportLoadAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
  /** The next report need not list more ranges than this. */
  readonly rangesWanted?: number | undefined;
  /** Ranges that are above their keyspace's split size. */
  readonly middlesWanted?: readonly string[] | undefined;
}

export interface GetLoadRequest {
  readonly keyspace: string;
  /** Each span of a split keyspace has its own answer. Default: that of the first. */
  readonly group?: GroupId | undefined;
  readonly limit: number;
  readonly tenantSeparator?: Bytes | undefined;
  readonly tenantFields?: number | undefined;
  /** A server that does not lead the shard fetches the answer from the one that does. */
  readonly askLeader?: boolean | undefined;
}

export interface BusyRange {
  readonly rangeId: string;
  readonly span: Span;
  readonly nodeId: string;
  readonly rates: Usage;
  readonly isFull: boolean;
  readonly isAppendOnly: boolean;
  readonly splitKey: Bytes | undefined;
}

export interface BusyKey {
  readonly key: Bytes;
  /** In a hash keyspace, the key that `key` is the hash of, if its node has named it. */
  readonly name?: Bytes | undefined;
  readonly rangeId: string;
  readonly nodeId: string;
  readonly requestsPerSecond: number;
}

export interface BusyNode {
  readonly nodeId: string;
  readonly zone: string;
  readonly requestsPerSecond: number;
  readonly maxRequestsPerSecond: number;
}

export interface GetLoadAnswer extends Omit<ReportLoadAnswer, "rangesWanted" | "middlesWanted"> {
  readonly isWarm: boolean;
  readonly requestsPerSecond: number;
  readonly ranges: readonly BusyRange[];
  readonly keys: readonly BusyKey[];
  readonly nodes: readonly BusyNode[];
  readonly tenants: readonly { readonly prefix: Bytes; readonly requestsPerSecond: number }[];
  readonly forecastPercent: number | undefined;
  /** undefined: the keyspace has no local data, or a node does not state its disk space. */
  readonly diskUsed?: DiskUsed | undefined;
}

/** The share of the nodes' disk space that their data needs. undefined: none would be left. */
interface DiskUsed {
  readonly nowPercent: number | undefined;
  readonly nodeLostPercent: number | undefined;
  readonly zoneLostPercent: number | undefined;
}

/** Decodes any value, so that the handler can count the reports that it rejects. */
const amount: Codec<number> = varint<number>(["TYPE_UINT64"], Number, Number);

const usage: Codec<Usage> = message({
  requests: amount,
  readCpuMicros: amount,
  writeCpuMicros: amount,
  logBytes: amount,
  networkBytes: amount,
  storedBytes: amount,
  compactionDebtBytes: amount,
});

const rangeUsage: Codec<RangeUsage> = message({
  rangeId: name,
  usage,
  keys: list(bytes(SAMPLED_KEY_BYTES_MAX), { max: REPORT_KEYS_MAX }),
  names: optional(list(bytes(SAMPLED_KEY_BYTES_MAX), { max: REPORT_KEYS_MAX })),
  findsMiddle: flag,
  middleKey: optional(bytes(SAMPLED_KEY_BYTES_MAX)),
});

export const reportLoad: Rpc<"ownership", ReportLoadRequest, ReportLoadAnswer> = unary(
  "ownership",
  "ReportLoad",
  {
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    group: (request) => request.group,
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      sequence: uint64(),
      elapsedMs: amount,
      nodeRequests: amount,
      maxRequestsPerSecond: amount,
      ranges: list(rangeUsage, { max: REPORT_RANGES_MAX }),
      rests: optional(
        list(message({ keyspace: name, usage, replicaReads: optional(usage) }), {
          max: REPORT_KEYSPACES_MAX,
        }),
      ),
      replicaRanges: optional(list(rangeUsage, { max: REPORT_REPLICA_RANGES_MAX })),
      measuresBytes: flag,
    }),
    answer: message({
      header,
      isLeader: bool,
      rangesWanted: optional(uint32()),
      middlesWanted: optional(list(name)),
    }),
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
    request: message({
      keyspace: name,
      limit: uint32({ max: 200 }),
      tenantSeparator: present(bytes(1)),
      tenantFields: optional(uint32({ max: TENANT_FIELDS_MAX })),
      group: optional(uint32()),
      askLeader: flag,
    }),
    answer: message({
      header,
      isLeader: bool,
      isWarm: bool,
      requestsPerSecond: uint64(),
      ranges: list(
        message({
          rangeId: name,
          span,
          nodeId: string,
          rates: usage,
          isFull: bool,
          isAppendOnly: bool,
          splitKey: optional(key),
        }),
      ),
      keys: list(
        message({
          key,
          name: optional(key),
          rangeId: name,
          nodeId: string,
          requestsPerSecond: uint64(),
        }),
      ),
      tenants: list(message({ prefix: key, requestsPerSecond: uint64() })),
      forecastPercent: present(uint64()),
      diskUsed: optional(
        message({
          nowPercent: present(uint64()),
          nodeLostPercent: present(uint64()),
          zoneLostPercent: present(uint64()),
        }),
      ),
      nodes: list(
        message({
          nodeId: name,
          zone: string,
          requestsPerSecond: uint64(),
          maxRequestsPerSecond: uint64(),
        }),
      ),
    }),
  },
);
