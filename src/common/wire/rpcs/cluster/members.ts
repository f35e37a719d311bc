/**
 * Changing the cluster's servers, and a group's members or leader
 * (proto/cadastre/admin/v1/cluster.proto). The caller picks the server, and reads the status after
 * a lost answer.
 */

import type {
  ChangeMembersAnswer,
  ChangeMembersRequest,
  PutServerRequest,
  RemoveServerRequest,
  ServersAnswer,
  TransferLeaderAnswer,
  TransferLeaderRequest,
} from "../../generated/messages.ts";
import { type ServerRpc, unary } from "../../rpc.ts";

const ADMIN_CHANGE = { role: "admin", retry: "idempotent", group: "chosenByCaller" } as const;

export const changeMembers: ServerRpc<"cluster", ChangeMembersRequest, ChangeMembersAnswer> = unary(
  "cluster",
  "ChangeMembers",
  {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
  },
);

export const putServer: ServerRpc<"cluster", PutServerRequest, ServersAnswer> = unary(
  "cluster",
  "PutServer",
  {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
  },
);

export const removeServer: ServerRpc<"cluster", RemoveServerRequest, ServersAnswer> = unary(
  "cluster",
  "RemoveServer",
  {
    ...ADMIN_CHANGE,
    onSplit: "byHandler",
  },
);

export const transferLeader: ServerRpc<"cluster", TransferLeaderRequest, TransferLeaderAnswer> =
  unary("cluster", "TransferLeader", {
    ...ADMIN_CHANGE,
    onSplit: "unaffected",
  });
