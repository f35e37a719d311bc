/**
 * The Peer service as grpc-js wants it, and its clients.
 */

import {
  type ChannelCredentials,
  type ChannelOptions,
  makeClientConstructor,
  type MethodDefinition,
} from "@grpc/grpc-js";
import { type OpenChannel, openChannel } from "../../common/channel/channel.ts";
import type {
  PeerClient,
  PeerDefinition,
  ProtoGrpcType,
} from "../../common/wire/generated/peer.ts";
import { parseProtos, plainSerializer } from "../../common/wire/plain.ts";
import { type ProtoMethod, protoMethodsOf } from "../../common/wire/protobuf/schema.ts";

const parsed = parseProtos(["cadastre/peer/v1/peer.proto"]);

function definitionOf(method: ProtoMethod): MethodDefinition<object, object> {
  const request = plainSerializer<object, object>(parsed, method.requestType.fullName);
  const answer = plainSerializer<object, object>(parsed, method.answerType.fullName);
  return {
    path: method.path,
    requestStream: method.streamsRequests,
    responseStream: method.streamsAnswers,
    requestSerialize: request.serialize,
    requestDeserialize: request.deserialize,
    responseSerialize: answer.serialize,
    responseDeserialize: answer.deserialize,
    originalName: method.name.charAt(0).toLowerCase() + method.name.slice(1),
  };
}

const methods = protoMethodsOf("cadastre.peer.v1.Peer").map(
  (method) => [method.name, definitionOf(method)] as const,
);

type PeerClass = ProtoGrpcType["cadastre"]["peer"]["v1"]["Peer"];

const Peer = makeClientConstructor(Object.fromEntries(methods), "Peer") as unknown as PeerClass;

export const PEER_SERVICE: PeerDefinition = Peer.service;

export type PeerChannel = OpenChannel<PeerClient>;

export function openPeerChannel(
  address: string,
  options: ChannelOptions,
  credentials?: ChannelCredentials,
): PeerChannel {
  return openChannel(Peer, { address, options, credentials });
}
