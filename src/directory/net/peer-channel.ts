/**
 * The Peer service as grpc-js wants it, and its clients.
 */

import { type ChannelCredentials, type ChannelOptions, loadPackageDefinition } from "@grpc/grpc-js";
import { type OpenChannel, openChannel } from "../../common/channel/channel.ts";
import type {
  PeerClient,
  PeerDefinition,
  ProtoGrpcType,
} from "../../common/wire/generated/peer.ts";
import { loadProto } from "../../common/wire/load.ts";

const definitions = loadProto("cadastre/peer/v1/peer.proto");
const loaded = loadPackageDefinition(definitions) as unknown as ProtoGrpcType;

const { Peer } = loaded.cadastre.peer.v1;

export const PEER_SERVICE: PeerDefinition = Peer.service;

export type PeerChannel = OpenChannel<PeerClient>;

export function openPeerChannel(
  address: string,
  options: ChannelOptions,
  credentials?: ChannelCredentials,
): PeerChannel {
  return openChannel(Peer, { address, options, credentials });
}
