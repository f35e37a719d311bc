/**
 * The peer protocol's proto file, loaded once, and serializers for its messages.
 */

import type { PackageDefinition } from "@grpc/proto-loader";
import { loadProto } from "../../../common/wire/load.ts";
import type { Codec } from "../../../common/wire/protobuf/codec.ts";
import { serializer, type Serializer } from "../../../common/wire/protobuf/messages.ts";
import { ProtoType } from "../../../common/wire/protobuf/schema.ts";

export const PEER_PROTO: PackageDefinition = loadProto("cadastre/peer/v1/peer.proto");

export function peerSerializer<T>(messageName: string, codec: Codec<T>): Serializer<T> {
  return serializer(ProtoType.find(PEER_PROTO, messageName, "cadastre.peer.v1"), codec);
}
