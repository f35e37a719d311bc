/** Clients cache and watch the top level, and read from the servers of each key's shard. */

import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { WatchedShardMap } from "../../../../src/library/client/index.ts";
import { ok } from "../../../../src/common/base/result.ts";
import type { ClusterStatus, ServerStatus } from "../../../../src/common/wire/api.ts";
import { join } from "../../../kit/virtual/calls.ts";
import { VirtualClients } from "../../../kit/virtual/clients.ts";
import { ROOT, SHARD, SHORT_LEASES, VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { keyspace, PATIENT, splittable } from "./world.ts";

const mapWatches = ({ opened }: VirtualClients) =>
  opened.filter(({ method }) => method === "watchShardMap");
const groupsOf = (map: WatchedShardMap) => map.keyspaces[0].spans.map(({ group }) => group);

function collect(stream: AsyncIterable<WatchedShardMap>) {
  const items: WatchedShardMap[] = [];
  void (async () => {
    for await (const item of stream) items.push(item);
  })();
  return items;
}

/** Shard 1 is on servers 1 to 3, and the next one will be on 4 to 6. */
async function sevenServers() {
  const cluster = new VirtualCluster({ count: 7 });
  await cluster.settled();
  await cluster.create(keyspace);
  const clients = new VirtualClients(cluster);
  const client = clients.client("reader");
  const pass = (ms: number) => new Promise((resolve) => void cluster.clock.after(ms, resolve));
  const lookup = (key: string, more = {}) =>
    client.directory.lookup({ keyspace, key, ...more }, PATIENT);
  const headerOf = async (key: string, more = {}) =>
    (await cluster.result(lookup(key, more))).header;
  const keepReading = async () => {
    for (;;) await lookup("a").then(() => pass(200));
  };
  return {
    cluster,
    clients,
    client,
    headerOf,
    keepReading,
    wait: (ms: number) => cluster.result(pass(ms)),
  };
}

const LOCAL = { read: { kind: "local" } };

test("a busy client learns of a split and a move from the watch, before it reads their keys", async () => {
  const { clients, cluster, headerOf, keepReading } = await sevenServers();
  void keepReading();
  await cluster.split(keyspace, "m");
  await cluster.settled();
  expect([4, 5, 6]).toContain((await headerOf("x", LOCAL)).serverId);
  const former = (await headerOf("x", LOCAL)).serverId;
  const goal = [4, 5, 6, 7].filter((id) => id !== former);
  await cluster.move(2, goal);
  await cluster.settled();
  expect(goal).toContain((await headerOf("x", LOCAL)).serverId);
  expect(mapWatches(clients)).toHaveLength(1);
});

test("reads by key go to their shard's leader, and local ones stay at one replica", async () => {
  const { client, cluster, headerOf, wait } = await sevenServers();
  await cluster.split(keyspace, "m");
  await cluster.settled();
  for (const key of "ax") await headerOf(key);
  await wait(100);
  const local = new Set();
  for (const key of "axaxaxax") local.add((await headerOf(key, LOCAL)).serverId);
  expect(local.size).toBe(2);
  const { directory } = client;
  for (const read of [
    (key: string) => directory.lookup({ keyspace, key }),
    (key: string) => directory.lookupBatch({ keyspace, keys: [key] }),
    (key: string) => directory.listRanges({ keyspace, span: { startKey: utf8ToBytes(key) } }),
  ]) {
    expect((await cluster.result(read("a"))).header.serverId).toBe(await cluster.leader(1));
    expect((await cluster.result(read("x"))).header.serverId).toBe(await cluster.leader(2));
  }
});

test("a key of a hash keyspace is routed by its position", async () => {
  const { client, cluster, headerOf, wait } = await sevenServers();
  const middle = "@".repeat(8);
  const hashed = { ...SHORT_LEASES, name: "hashed", kind: "hash", hashFunction: "xxh64" } as const;
  await cluster.result(
    client.keyspaces.createKeyspace({ ...hashed, splitKeys: [utf8ToBytes(middle)] }),
  );
  await cluster.split("hashed", middle);
  await cluster.settled();
  await headerOf("a");
  await wait(100);
  const groups = new Set();
  for (const key of "abcdefghijklmnop") {
    const { group, serverId } = await headerOf(key, { keyspace: "hashed", hashKey: true });
    expect(cluster.holders(group)).toContain(serverId);
    groups.add(group);
  }
  expect(groups.size).toBe(2);
});

test("a quiet client ends its watch, and starts it again when an answer contradicts its copy", async () => {
  const { after, clients, cluster, run, split } = await splittable();
  const own = new VirtualClients(cluster);
  const { directory } = own.client("quiet");
  const watchesAfterRead = async () => {
    await run(directory.lookup({ keyspace, key: "h" }));
    await run(after(1_500));
    return mapWatches(own).length;
  };
  expect(await watchesAfterRead()).toBe(0);
  expect(mapWatches(clients)).toEqual([]);
  await run(split("e"));
  expect([await watchesAfterRead(), await watchesAfterRead()]).toEqual([1, 1]);
  await run(split("g"));
  expect([await watchesAfterRead(), await watchesAfterRead()]).toEqual([2, 2]);
  for (const ms of [15_000, 15_000]) await run(after(ms));
  expect(await watchesAfterRead()).toBe(3);
});

test("a watch gets a map after each change, and none for other entries of the root", async () => {
  const { after, client, cluster, run, split } = await splittable();
  const maps = collect(client.watchShardMap());
  await run(after(100));
  await join(cluster, await cluster.leader(SHARD), "n3");
  await run(after(15_000));
  expect(maps.map(groupsOf)).toEqual([[1]]);
  await run(split("e"));
  expect(maps.at(-1).keyspaces[0].spans).toEqual([
    { group: 1, span: { startKey: utf8ToBytes(""), endKey: utf8ToBytes("e") } },
    { group: 2, span: { startKey: utf8ToBytes("e") } },
  ]);
  await run(client.keyspaces.deleteKeyspace({ keyspace }, PATIENT));
  await run(after(1_000));
  expect(maps.at(-1)).toMatchObject({ keyspaces: [], shards: [{ group: 1 }, { group: 2 }] });
});

test.each(["cutOff", "drain", "crash"] as const)(
  "a watch leaves a server after its %s",
  async (fault) => {
    const { after, cluster, run, split } = await splittable();
    const clients = new VirtualClients(cluster);
    const maps = collect(clients.client("watcher").watchShardMap());
    await run(after(100));
    const { server } = there(mapWatches(clients)[0]);
    cluster[fault](server);
    await run(after(12_000));
    await run(split("e"));
    expect(groupsOf(maps.at(-1))).toEqual([1, 2]);
    expect(maps.at(-1).header.serverId).not.toBe(server);
  },
);

test("without a quorum of the root, reads still go to their shard's leader", async () => {
  const { cluster, headerOf, keepReading, wait } = await sevenServers();
  await cluster.split(keyspace, "m");
  await cluster.settled();
  void keepReading();
  await headerOf("x");
  await wait(100);
  for (const id of cluster.ids) cluster.stall(id, ROOT);
  for (let second = 0; second < 40; second++) {
    await wait(1_000);
    expect((await headerOf("x")).serverId).toBe(await cluster.leader(2));
  }
});

test("a router refuses the watch by name, and its clients read on without asking again", async () => {
  const { after, routed, run, services, split } = await splittable();
  const asked = vi.spyOn(services.keyspaces, "watchShardMap");
  await run(split("e"));
  for (const key of "efgh") {
    expect((await run(routed.directory.lookup({ keyspace, key }))).header.group).toBe(2);
    await run(after(2_000));
  }
  expect(asked).toHaveBeenCalledTimes(1);
  const first = routed.watchShardMap()[Symbol.asyncIterator]().next();
  await expect(run(first)).rejects.toThrow("this is a router");
});

test("five servers with one shard are not watched, though each has two addresses", async () => {
  const { after, client, clients, run } = await splittable({ count: 5 });
  const aliased = (server: ServerStatus) => ({
    ...server,
    grpcAddress: `server-${server.serverId}:2`,
  });
  clients.tamper = ({ method }, answer) =>
    method === "getStatus"
      ? ok({ ...answer.value, servers: (answer.value as ClusterStatus).servers.map(aliased) })
      : answer;
  expect((await run(client.cluster.getStatus({}))).servers).toHaveLength(5);
  await run(client.directory.lookup({ keyspace, key: "a" }));
  await run(after(100));
  expect(mapWatches(clients)).toEqual([]);
});
