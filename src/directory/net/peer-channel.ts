/**
 * The Peer service as grpc-js wants it, and its clients.
 */

import { type ChannelCredentials, type ChannelOptions, makeClientConstructor } from "@grpc/grpc-js";
import { type OpenChannel, openChannel } from "../../common/channel/channel.ts";
import type {
  PeerClient,
  PeerDefinition,
  ProtoGrpcType,
} from "../../common/wire/generated/peer.ts";
import { plainService } from "../../common/wire/protobuf/plain.ts";

type PeerClass = ProtoGrpcType["cadastre"]["peer"]["v1"]["Peer"];

const Peer = makeClientConstructor(
  plainService("cadastre.peer.v1.Peer"),
  "Peer",
) as unknown as PeerClass;

export const PEER_SERVICE: PeerDefinition = Peer.service;

export type PeerChannel = OpenChannel<PeerClient>;

export function openPeerChannel(
  address: string,
  options: ChannelOptions,
  credentials?: ChannelCredentials,
): PeerChannel {
  return openChannel(Peer, { address, options, credentials });
}
