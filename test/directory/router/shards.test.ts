/** Reads, watches and route caches over three metadata shards, at servers and through a router. */

import { expect, test } from "vitest";
import type { GroupId, Revision } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { WatchFrame } from "../../../src/common/wire/api.ts";
import { clusterWith, SETTINGS } from "../../kit/virtual/calls.ts";
import { routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { watchRequest } from "../../kit/values.ts";

const key = utf8ToBytes("k");

async function threeShards() {
  const cluster = await clusterWith(["g"], { shards: 3 });
  const clients = new VirtualClients(cluster);
  const client = clients.client("user");
  const { connect, shards } = routerOver(clients.client("router"), cluster.clock);
  void shards.run();
  const routed = connect();
  const create = (name: string, shard?: number) =>
    cluster.result(client.keyspaces.createKeyspace({ name, ...SETTINGS, shard: shard as GroupId }));
  const enable = () => cluster.result(client.keyspaces.enableShards({}));
  return { cluster, client, routed, shards, create, enable };
}

/** The keyspaces that a watch has told of, once for each time. */
function follow(frames: AsyncIterable<WatchFrame>) {
  const seen = { names: [] as string[], snapshots: [] as number[], last: [] as WatchFrame[] };
  void (async () => {
    for await (const frame of frames) {
      seen.last = [frame];
      if (frame.kind === "snapshot") seen.snapshots.push(frame.header.group);
      const changes = frame.kind === "changes" ? frame.revisions.flatMap((r) => r.changes) : [];
      for (const { after } of changes) if (after) seen.names.push(after.descriptor.keyspace);
    }
  })();
  return seen;
}

test("a watch grows to all shards, and misses and repeats nothing while servers crash", async () => {
  const { cluster, client, routed, create, enable } = await threeShards();
  const watchers = [client, routed].map((one) => follow(one.watch({ everyRevision: true })));
  await cluster.until(() => watchers.every(({ snapshots }) => snapshots.length === 1));
  await enable();
  await cluster.clock.advance(8_000);
  // A router has no history of a shard from before it followed it, and starts its watchers over.
  const counts = () => watchers.map(({ snapshots }) => snapshots.length);
  expect(counts()).toEqual([1, 2]);
  const names: string[] = [];
  for (const id of cluster.ids) {
    cluster.crash(id);
    for (const shard of [1, 2, 3]) {
      names.push(`k${id}-${shard}`);
      await create(`k${id}-${shard}`, shard);
    }
    cluster.restart(id);
    await cluster.clock.advance(3_000);
  }
  await cluster.until(() => watchers.every((seen) => seen.names.length >= names.length));
  for (const seen of watchers) {
    expect(seen.names.toSorted((a, b) => a.localeCompare(b))).toEqual(names);
  }
  expect(counts()).toEqual([1, 2]);

  // A router's token is good at a server, and a server's at a router.
  const [atServer, atRouter] = watchers.map(({ last }) => last[0]?.resumeToken);
  await create("late", 3);
  const resumed = [
    follow(client.watch({ resumeToken: atRouter })),
    follow(routed.watch({ resumeToken: atServer })),
  ];
  await cluster.until(() => resumed.every((seen) => seen.names.length > 0));
  for (const seen of resumed) expect(seen).toMatchObject({ names: ["late"], snapshots: [] });
});

test("a released library's watch ends when shards are enabled, and is then denied", async () => {
  const { cluster, enable } = await threeShards();
  const { directory } = cluster.at(await cluster.leader(SHARD));
  const request = watchRequest({ keyspace: undefined });
  const endOf = async () => {
    for await (const frame of directory.watch(request, {})) if (!frame.ok) return frame.error;
    return undefined;
  };
  const before = endOf();
  await enable();
  expect(await cluster.result(before)).toMatchObject({ reason: "TRANSIENT" });
  expect(await cluster.result(endOf())).toMatchObject({ reason: "DENIED" });
});

test("a router answers from its copy of each shard, and no foreign revision is awaited", async () => {
  const { cluster, client, routed, shards, create, enable } = await threeShards();
  await enable();
  await create("third", 3);
  await cluster.clock.advance(3_000);
  const foreign = { kind: "atLeast", revision: 1e6 as Revision, group: SHARD } as const;
  for (const one of [client, routed]) {
    for (const read of [{ kind: "local" } as const, foreign]) {
      const answer = await cluster.result(one.directory.lookup({ keyspace: "third", key, read }));
      expect(answer.header.group).toBe(3);
    }
  }
  expect(shards.lookups).toEqual({ cache: 1, directory: 1 });
});

test("a keyspace that is deleted and created again stays in its shard", async () => {
  const { cluster, client, create, enable } = await threeShards();
  await enable();
  await create("other", 3);
  for (const keyspace of ["demo", "other"]) {
    await cluster.result(client.keyspaces.deleteKeyspace({ keyspace }));
  }
  await cluster.clock.advance(3_000);
  for (const name of ["demo", "other"]) {
    await expect(create(name, 2)).rejects.toThrow("must stay in metadata shard");
  }
  await create("other");
  const { keyspaces } = await cluster.result(client.keyspaces.listKeyspaces({}));
  expect(keyspaces.find(({ name }) => name === "other")?.group).toBe(3);
});
