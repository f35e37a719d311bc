/**
 * Deleting a keyspace (proto/cadastre/v1/keyspaces.proto).
 */

import { optional } from "../protobuf/codec.ts";
import { message } from "../protobuf/messages.ts";
import { bool, flag, uint64 } from "../protobuf/scalars.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";
import { type Header, header, name } from "./common.ts";

export interface DeleteKeyspaceRequest {
  readonly keyspace: string;
  /** Makes a repeat safe: only the keyspace with this id is meant. */
  readonly keyspaceId?: number | undefined;
  /** Ends the leases of owned ranges instead of refusing. */
  readonly force?: boolean | undefined;
  /** Storage nodes with movers also delete the keyspace's data. */
  readonly purgeData?: boolean | undefined;
}

export interface DeleteKeyspaceAnswer {
  readonly header: Header;
  readonly keyspaceId: number;
  readonly deleted: boolean;
  readonly waitMs: number;
}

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
    request: message({
      keyspace: name,
      keyspaceId: optional(uint64()),
      force: flag,
      purgeData: flag,
    }),
    answer: message({ header, keyspaceId: uint64(), deleted: bool, waitMs: uint64() }),
  },
);
