/**
 * What one server reports about itself and its cluster (proto/cadastre/admin/v1/cluster.proto).
 */

import type { ClusterStatus, GetStatusRequest, WatchesAnswer } from "../../generated/messages.ts";
import { type ServerRpc, unary } from "../../rpc.ts";

export type {
  CertificateEnd,
  ClusterStatus,
  GetStatusRequest,
  GrantCount,
  LinkVitals,
  ListDifference,
  ResourceUsage,
  ServerVitals,
  TlsStatus,
} from "../../generated/messages.ts";

export const getStatus: ServerRpc<"cluster", GetStatusRequest, ClusterStatus> = unary(
  "cluster",
  "GetStatus",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    retry: "read",
    group: "chosenByCaller",
    onSplit: "unaffected",
  },
);

export const listWatches: ServerRpc<"cluster", object, WatchesAnswer> = unary(
  "cluster",
  "ListWatches",
  {
    role: "operator",
    retry: "read",
    group: "chosenByCaller",
    onSplit: "unaffected",
  },
);
