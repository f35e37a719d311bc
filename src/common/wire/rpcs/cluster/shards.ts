/**
 * Listing, enabling and splitting the metadata shards (proto/cadastre/v1/shards.proto).
 */

import type {
  AbandonShardSplitRequest,
  HeaderAnswer,
  ListShardsAnswer,
  MoveShardRequest,
  NoFields,
  SplitShardAnswer,
  SplitShardRequest,
} from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

export const listShards: Rpc<"keyspaces", NoFields, ListShardsAnswer> = unary(
  "keyspaces",
  "ListShards",
  {
    role: "reader",
    retry: "read",
    group: "root",
    onSplit: "byHandler",
  },
);

/** Cannot be undone. */
export const enableShards: Rpc<"keyspaces", NoFields, HeaderAnswer> = unary(
  "keyspaces",
  "EnableShards",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
  },
);

/** Answers once the split is recorded. `listShards` shows it until it has ended. */
export const splitShard: Rpc<"keyspaces", SplitShardRequest, SplitShardAnswer> = unary(
  "keyspaces",
  "SplitShard",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
  },
);

export const abandonShardSplit: Rpc<"keyspaces", AbandonShardSplitRequest, HeaderAnswer> = unary(
  "keyspaces",
  "AbandonShardSplit",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
  },
);

/** Answers once the move is recorded. `listShards` shows it until it has ended. */
export const moveShard: Rpc<"keyspaces", MoveShardRequest, HeaderAnswer> = unary(
  "keyspaces",
  "MoveShard",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
  },
);
