// What a server knows of the others stays small, however many come and go.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../src/common/base/brands.ts";
import { encode } from "../../../src/common/base/codec.ts";
import {
  type ServerEntry,
  type ServerList,
  serverListCodec,
} from "../../../src/directory/machine/root/types.ts";
import { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import type { Hello__Output } from "../../../src/common/wire/generated/peer.ts";
import { protoToHello } from "../../../src/directory/net/wire/peer-forward.ts";
import { configOf } from "../../kit/virtual/cluster.ts";

const BORN = [1, 2, 3] as ServerId[];

/** A cluster of three in which the oldest was replaced again and again. */
function listAfter(replacements: number): ServerList {
  const servers = Array.from({ length: BORN.length + replacements }, (_, at): ServerEntry => {
    const host = `cadastre-${at + 1}.directory.svc.cluster.example.com`;
    return {
      serverId: (at + 1) as ServerId,
      grpcAddress: `${host}:7100`,
      peerAddress: `${host}:7101`,
      httpAddress: `${host}:7102`,
      storeUuid: "3e9c0b7a-51d0-4c3e-9d3e-2f6d1a0c8b11",
      isBorn: at < BORN.length,
      isLeaving: at < replacements,
      isRemoved: at < replacements,
    };
  });
  return { revision: 9_000 as Revision, servers };
}

function knowing(list: ServerList): ClusterServers {
  const servers = new ClusterServers(configOf(1 as ServerId, BORN));
  servers.learn(list);
  return servers;
}

test("after thousands of replacements a Hello with the servers is still one that peers take", () => {
  const { list } = knowing(listAfter(5_000));
  const hello = protoToHello({
    protocolVersion: 1,
    clusterId: "a",
    fromServer: "5001",
    toServer: "5002",
    bootNonce: "beef",
    attempt: "1",
    storeUuid: "s",
    isJoined: true,
    acknowledged: [],
    servers: Buffer.from(encode(serverListCodec, list as ServerList)),
  } as unknown as Hello__Output);
  expect(hello).toMatchObject({ ok: true });
});

test("who was removed long ago stays removed, though the configuration still lists it", () => {
  const servers = knowing(listAfter(5_000));
  expect(servers.all.map(({ serverId }) => serverId)).toEqual([5_001, 5_002, 5_003]);
  expect([1, 2, 4_000, 5_000].map((id) => servers.isRemoved(id as ServerId))).not.toContain(false);
  expect([5_001, 5_004].map((id) => servers.isRemoved(id as ServerId))).toEqual([false, false]);
  // One that was never named is unknown, not removed, as long as nobody was forgotten.
  const young = listAfter(3);
  const gap = { ...young, servers: young.servers.filter(({ serverId }) => serverId !== 2) };
  expect(knowing(gap).isRemoved(2 as ServerId)).toBe(false);
});

test("a list that says the same again is no newer one: peers are not told of it", () => {
  const list = listAfter(1);
  const servers = knowing(list);
  servers.learn({ ...list, revision: (list.revision + 4) as Revision });
  expect(servers.list?.revision).toBe(list.revision);
});

test.each([
  [[2, 3, 4], {}, []],
  [[2, 3, 4, 5], {}, ["5 notMember"]],
  [[2, 3], {}, ["4 unlisted"]],
  [[2, 3], { join: true }, []],
  [[1, 2, 3], { isIdGiven: false }, ["1 removed", "4 unlisted"]],
  [[1, 2, 3], { isIdGiven: true }, []],
])("the list %j with %o adds no member, and differs by %j", (ids, more, expected) => {
  const listed = listAfter(2)
    .servers.filter(({ serverId }) => ids.includes(serverId))
    .map((one) => ({
      id: one.serverId,
      grpc: one.grpcAddress,
      peer: one.peerAddress,
      http: one.httpAddress,
    }));
  const config = configOf(2 as ServerId, BORN);
  const servers = new ClusterServers({
    ...config,
    cluster: { ...config.cluster, servers: listed, ...more },
  });
  servers.learn(listAfter(1));
  expect(servers.others).toEqual([3, 4]);
  expect(servers.differences.map(({ kind, serverId }) => `${serverId} ${kind}`)).toEqual(expected);
});
