/**
 * Serializers for the messages of the peer protocol.
 */

import type { Codec } from "../../../common/wire/protobuf/codec.ts";
import { serializer, type Serializer } from "../../../common/wire/protobuf/messages.ts";
import { ProtoType } from "../../../common/wire/protobuf/schema.ts";

export function peerSerializer<T>(messageName: string, codec: Codec<T>): Serializer<T> {
  return serializer(new ProtoType(`cadastre.peer.v1.${messageName}`), codec);
}
