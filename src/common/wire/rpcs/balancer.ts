/**
 * The operator's controls of the balancer (proto/cadastre/v1/keyspaces.proto).
 */

import { PAUSE_MS_MAX } from "../limits.ts";
import { optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, enumOf, string, uint32, uint64 } from "../protobuf/scalars.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";
import {
  type Header,
  header,
  type HeaderAnswer,
  name,
  type RequestId,
  requestId,
} from "./common.ts";
import type { GroupId } from "../../base/brands.ts";
import type { BalanceBy } from "../../base/keyspace-settings.ts";

export type { BalanceBy };

const balanceBy = enumOf({ count: "BY_COUNT", load: "BY_LOAD" });

/** Settings that are left out stay as they are. */
export interface UpdateBalancingRequest {
  readonly requestId: RequestId;
  readonly keyspace: string;
  readonly balanceBy?: BalanceBy | undefined;
  readonly adviseOnly?: boolean | undefined;
  /** 0: no splits by size. */
  readonly splitBytes?: number | undefined;
}

export const updateBalancing: Rpc<"keyspaces", UpdateBalancingRequest, HeaderAnswer> = unary(
  "keyspaces",
  "UpdateBalancing",
  {
    role: "operator",
    scope: inKeyspace,
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
    request: message({
      requestId,
      keyspace: name,
      balanceBy: optional(balanceBy),
      adviseOnly: present(bool),
      splitBytes: present(uint64()),
    }),
    answer: message({ header }),
  },
);

export interface PauseBalancerRequest {
  readonly requestId: RequestId;
  /** 0 resumes. */
  readonly durationMs: number;
}

export const pauseBalancer: Rpc<"keyspaces", PauseBalancerRequest, HeaderAnswer> = unary(
  "keyspaces",
  "PauseBalancer",
  {
    role: "operator",
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
    request: message({ requestId, durationMs: uint32({ max: PAUSE_MS_MAX }) }),
    answer: message({ header }),
  },
);

export interface GetBalancerRequest {
  readonly keyspace: string;
  /** Each span of a split keyspace has its own answer. Default: that of the first. */
  readonly group?: GroupId | undefined;
}

export interface GetBalancerAnswer {
  readonly header: Header;
  readonly balanceBy: BalanceBy;
  readonly adviseOnly: boolean;
  readonly splitBytes: number;
  /** The approximate rest of a pause. 0: there is none. */
  readonly pausedMs: number;
  /** One word; docs/internals/planner.md lists them. */
  readonly state: string;
  readonly message: string;
  /** Loads in percent of each node's fair share. */
  readonly nodes: readonly {
    readonly nodeId: string;
    readonly beforePercent: number;
    readonly afterPercent: number;
  }[];
  readonly steps: readonly BalancerNote[];
  readonly findings: readonly BalancerNote[];
}

export interface BalancerNote {
  readonly kind: string;
  readonly rangeId: string;
  readonly message: string;
}

const notes = list(message<BalancerNote>({ kind: name, rangeId: name, message: string }));

export const getBalancer: Rpc<"keyspaces", GetBalancerRequest, GetBalancerAnswer> = unary(
  "keyspaces",
  "GetBalancer",
  {
    role: "reader",
    scope: inKeyspace,
    retry: "read",
    group: (request) => request.group ?? request.keyspace,
    onSplit: "byCaller",
    asksLeader: () => true,
    request: message({ keyspace: name, group: optional(uint32()) }),
    answer: message({
      header,
      balanceBy,
      adviseOnly: bool,
      splitBytes: uint64(),
      pausedMs: uint64(),
      state: name,
      message: string,
      nodes: list(message({ nodeId: name, beforePercent: uint64(), afterPercent: uint64() })),
      steps: notes,
      findings: notes,
    }),
  },
);
