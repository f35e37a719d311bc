/**
 * The watch of the top level: which shard has which keys, and which servers have which shard
 * (proto/cadastre/v1/keyspaces.proto).
 */

import type { ShardMapFrame } from "../../generated/messages.ts";
import { serverStream, type StreamRpc } from "../../rpc.ts";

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
});
