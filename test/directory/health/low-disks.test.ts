// Low disks of servers and storage nodes, as each of three servers reports them (law 52).
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { MIB } from "../../../src/common/base/room.ts";
import { createServerCore } from "../../../src/directory/server/process/server-core.ts";
import { followerAndLeader } from "../../kit/virtual/calls.ts";
import { cadastreOf, VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { DiskStore } from "../../library/replication/room/disks.ts";

async function summariesAt(cluster: VirtualCluster, id: ServerId): Promise<string[]> {
  const verdict = await cluster.answer(cluster.core(id).services.directory.getVerdict({}, WAIT));
  return verdict.problems.map(({ kind, summary }) => `${kind}: ${summary}`);
}

/** Node "1" has a range, and node "2" has no room. The services are those of a follower. */
async function withFullNode(cluster: VirtualCluster) {
  const { follower } = await followerAndLeader(cluster);
  const client = new VirtualClients(cluster).client("nodes");
  const channel = new VirtualClients(cluster).channel(`server-${follower}:1`);
  const cadastre = cadastreOf(client, cluster.clock);
  const join = (id: string, diskBytes: number): Promise<unknown> => {
    const mover = Object.assign(new DiskStore(), { diskBytes });
    return cluster.result(
      cadastre.join({ keyspaces: "all", id, address: `n${id}:1`, dataDir: id, mover }),
    );
  };
  await join("1", 1024 * MIB);
  await cluster.result(cadastre.ensureKeyspace("kv", { kind: "range", data: "local" }));
  await cluster.clock.advance(5_000);
  await join("2", MIB);
  await cluster.clock.advance(5_000);
  return { client, services: channel.services };
}

test("a server's disk is low from one byte below its reserve", async () => {
  let freeBytes = 256 * MIB;
  const disk = () => ({ freeBytes, reserveBytes: 256 * MIB });
  const world = new VirtualNodes({
    coreOf: (id) => (options) => createServerCore({ ...options, ...(id === 2 && { disk }) }),
  });
  await world.pass(5_000);
  expect((await world.cli("status")).stdout).not.toContain("nearly full");
  freeBytes--;
  for (const id of world.cluster.ids) {
    const summaries = await summariesAt(world.cluster, id);
    expect(summaries).toEqual(["diskLow: the disk of server 2 is nearly full"]);
  }
  expect((await world.cli("status")).stdout).toContain("256 MiB free and a reserve of 256 MiB");
});

test("every server knows of a node's low disk, also after a change of leader", async () => {
  const cluster = new VirtualCluster();
  const { client, services } = await withFullNode(cluster);
  const low = "diskLow: the disk of node 2 is nearly full";
  for (const id of cluster.ids) expect(await summariesAt(cluster, id)).toEqual([low]);
  await cluster.result(client.ownership.drainNode({ nodeId: "1" }));
  await cluster.clock.advance(1_000);
  for (const id of cluster.ids) {
    const { moves, ownership } = cluster.core(id).services;
    const { obstacles } = await cluster.answer(moves.canStop({ nodeIds: ["1"] }, WAIT));
    expect(obstacles[0]?.message).toContain("2 has no room for a copy");
    const node = await cluster.answer(ownership.describeNode({ nodeId: "1" }, WAIT));
    expect(node.rangesWithoutTarget).toBe(1);
  }
  cluster.crash(await cluster.leader(SHARD));
  await cluster.clock.advance(8_000);
  const { problems } = await cluster.answer(services.directory.getVerdict({}, WAIT));
  expect(problems.map(({ kind }) => kind)).toContain("diskLow");
});

test("a check-in that arrives at a follower tells the leader the node's room", async () => {
  const cluster = new VirtualCluster();
  const { follower } = await followerAndLeader(cluster);
  const client = new VirtualClients(cluster).client("node");
  const joining = cadastreOf(client, cluster.clock).join({
    keyspaces: "all",
    id: "a",
    address: "a:1",
    dataDir: "a",
  });
  await cluster.result(joining);
  await cluster.clock.advance(2_000);
  const { incarnation } = await cluster.result(client.ownership.describeNode({ nodeId: "a" }));
  const room = { freeBytes: 1, reserveBytes: 2, roomBytes: 0, urgentRoomBytes: 0, refused: [] };
  const request = {
    owner: { nodeId: "a", incarnation },
    group: SHARD,
    address: "a:2",
    deleted: [],
    fleetVersion: 9,
  };
  await cluster.answer(cluster.core(follower).services.moves.checkIn({ ...request, room }, WAIT));
  expect(await summariesAt(cluster, follower)).toHaveLength(1);
  await cluster.clock.advance(14_000);
  expect(await summariesAt(cluster, follower)).toHaveLength(1);
  await cluster.clock.advance(1_000);
  expect(await summariesAt(cluster, follower)).toEqual([]);
});
