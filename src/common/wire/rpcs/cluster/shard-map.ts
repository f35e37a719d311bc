/**
 * The watch of the top level: which shard has which keys, and which servers have which shard
 * (proto/cadastre/v1/keyspaces.proto).
 */

import type { GroupId, ServerId } from "../../../base/brands.ts";
import { type Codec, optional } from "../../protobuf/codec.ts";
import { list, message, numbers } from "../../protobuf/messages.ts";
import { uint32 } from "../../protobuf/scalars.ts";
import { serverStream, type StreamRpc } from "../../rpc.ts";
import { type Header, header, name } from "../common.ts";
import { type HashFunction, hashFunction, type SpanInShard, spanInShard } from "../keyspaces.ts";

export interface ShardMap {
  readonly keyspaces: readonly KeyspaceShards[];
  /** The shards in use, ascending. */
  readonly shards: readonly ShardServers[];
}

export interface KeyspaceShards {
  readonly name: string;
  readonly hashFunction: HashFunction | undefined;
  /** In key order, without gaps. */
  readonly spans: readonly SpanInShard[];
}

export interface ShardServers {
  readonly group: GroupId;
  /** Empty while the shard moves, or if every server holds it. */
  readonly serverIds: readonly ServerId[];
}

export interface ShardMapFrame {
  /** Of the root. */
  readonly header: Header;
  /** undefined: the last one still holds. */
  readonly map: ShardMap | undefined;
}

const shardMap: Codec<ShardMap> = message({
  keyspaces: list(message<KeyspaceShards>({ name, hashFunction, spans: list(spanInShard) })),
  shards: list(message<ShardServers>({ group: uint32(), serverIds: numbers({ min: 1 }) })),
});

type NoFields = Readonly<Record<never, never>>;

export const watchShardMap: StreamRpc<"keyspaces", NoFields, ShardMapFrame> = serverStream<
  "keyspaces",
  NoFields,
  ShardMapFrame
>("keyspaces", "WatchShardMap", {
  role: "reader",
  scope: () => ({ keyspaces: [] }),
  limitTo: ({ map, ...frame }, names) => ({
    ...frame,
    map: map && { ...map, keyspaces: map.keyspaces.filter((one) => names.includes(one.name)) },
  }),
  request: message({}),
  answer: message({ header, map: optional(shardMap) }),
});
