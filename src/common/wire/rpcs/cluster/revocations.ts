/**
 * A server's revocation list, for the processes that check certificates on ports of their own
 * (proto/cadastre/admin/v1/cluster.proto).
 */

import type { GetRevocationsRequest, RevocationsAnswer } from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

export const getRevocations: Rpc<"cluster", GetRevocationsRequest, RevocationsAnswer> = unary(
  "cluster",
  "GetRevocations",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    retry: "read",
    group: "any",
    onSplit: "unaffected",
    ignoresLag: true,
  },
);
