/**
 * Listing and enabling the metadata shards (proto/cadastre/v1/shards.proto).
 */

import type { GroupId, ServerId } from "../../base/brands.ts";
import { MOVES_VERSION } from "../../base/cluster-version.ts";
import type { Span } from "../../base/span.ts";
import { type Codec, optional } from "../protobuf/codec.ts";
import { list, message, numbers } from "../protobuf/messages.ts";
import { bool, uint32, uint64 } from "../protobuf/scalars.ts";
import { type Rpc, unary } from "../rpc.ts";
import { type Header, header, type HeaderAnswer, name, span } from "./common.ts";

export interface ShardRecord {
  readonly group: GroupId;
  /** Today a span is always a whole keyspace. */
  readonly spans: readonly { readonly keyspace: string; readonly span: Span }[];
  readonly rangeCount: number;
  /** The voters. */
  readonly serverIds: readonly ServerId[];
  readonly leaderServerId: ServerId | undefined;
}

export interface ListShardsAnswer {
  readonly header: Header;
  readonly shards: readonly ShardRecord[];
  /** Whether new keyspaces go to every shard. If not, they go to the first. */
  readonly enabled: boolean;
}

type NoFields = Readonly<Record<never, never>>;

const shardRecord: Codec<ShardRecord> = message({
  group: uint32(),
  spans: list(message({ keyspace: name, span })),
  rangeCount: uint64(),
  serverIds: numbers({ min: 1 }),
  leaderServerId: optional(uint32()),
});

export const listShards: Rpc<"keyspaces", NoFields, ListShardsAnswer> = unary(
  "keyspaces",
  "ListShards",
  {
    role: "reader",
    retry: "read",
    group: "root",
    request: message({}),
    answer: message({ header, shards: list(shardRecord), enabled: bool }),
  },
);

/** Cannot be undone. Afterwards, storage nodes and routers of 0.1.0 are refused. */
export const enableShards: Rpc<"keyspaces", NoFields, HeaderAnswer> = unary(
  "keyspaces",
  "EnableShards",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    needs: () => [MOVES_VERSION, "using several metadata shards"],
    request: message({}),
    answer: message({ header }),
  },
);
