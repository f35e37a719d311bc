/**
 * The header of every answer, and the codecs that hand-written messages take from
 * proto/cadastre/v1/common.proto.
 */

import { described } from "../described.ts";
import { address } from "../formats.ts";
import type { Header, Owner } from "../generated/messages.ts";
import { ADDRESSES_MAX } from "../limits.ts";
import type { Codec } from "../protobuf/codec.ts";
import { list } from "../protobuf/messages.ts";

type ClusterIdentity = Pick<Header, "clusterId" | "founderMark">;

export function isSameCluster(one: ClusterIdentity, other: ClusterIdentity): boolean {
  const [mark, otherMark] = [one.founderMark, other.founderMark];
  return one.clusterId === other.clusterId && (mark ?? otherMark) === (otherMark ?? mark);
}

export const header: Codec<Header> = described();

export const owner: Codec<Owner> = described();

/** Each is a host:port that a client may dial. */
export const addresses: Codec<readonly string[]> = list(address, { max: ADDRESSES_MAX });
