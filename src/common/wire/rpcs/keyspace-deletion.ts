/**
 * Deleting a keyspace (proto/cadastre/v1/keyspaces.proto).
 */

import type { DeleteKeyspaceAnswer, DeleteKeyspaceRequest } from "../generated/messages.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";

/** Starts a deletion. Call it again with the answer's `keyspaceId` until `deleted` is true. */
export const deleteKeyspace: Rpc<"keyspaces", DeleteKeyspaceRequest, DeleteKeyspaceAnswer> = unary(
  "keyspaces",
  "DeleteKeyspace",
  {
    role: "operator",
    scope: inKeyspace,
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
  },
);
