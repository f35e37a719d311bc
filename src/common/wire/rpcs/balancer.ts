/**
 * The operator's controls of the balancer (proto/cadastre/v1/keyspaces.proto).
 */

import type { BalanceBy } from "../../base/keyspace-settings.ts";
import type {
  GetBalancerAnswer,
  GetBalancerRequest,
  HeaderAnswer,
  PauseBalancerRequest,
  UpdateBalancingRequest,
} from "../generated/messages.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";

export type { BalanceBy };

export const updateBalancing: Rpc<"keyspaces", UpdateBalancingRequest, HeaderAnswer> = unary(
  "keyspaces",
  "UpdateBalancing",
  {
    role: "operator",
    scope: inKeyspace,
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
  },
);

export const pauseBalancer: Rpc<"keyspaces", PauseBalancerRequest, HeaderAnswer> = unary(
  "keyspaces",
  "PauseBalancer",
  {
    role: "operator",
    retry: "requestId",
    group: "root",
    onSplit: "unaffected",
  },
);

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
  },
);
