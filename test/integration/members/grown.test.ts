/**
 * Clusters that have grown: they come back after a restart, newcomers meet servers that they were
 * not told of, and no empty or misled store takes a place in them (law 30, etcd #3699).
 */

import { readFile, rm } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import {
  decodeServerList,
  SERVER_LIST_FILE,
} from "../../../src/directory/server/process/server-list-file.ts";
import {
  CLUSTER_ID,
  type ConfigOf,
  RealCluster,
  type ServerAddresses,
} from "../../kit/processes/cluster.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { change, notReadyText } from "./operator.ts";

/** Adds servers as voters, one after the other, until there are so many. */
async function growTo(cluster: RealCluster, size: number): Promise<void> {
  while (cluster.servers.length < size) {
    const { id, grpc } = await cluster.join();
    await change(cluster, "add", grpc, "--voter");
    await cluster.waitReady([id]);
  }
}

/** Waits until the survivors of a kill lead both groups, and serve. */
async function untilLedBy(cluster: RealCluster, survivors: readonly number[]): Promise<void> {
  for (const group of [0, 1]) {
    await until(async () => survivors.includes((await cluster.leaderOf(group)) ?? 0), WAIT_MS);
  }
  await cluster.waitReady(survivors);
}

/** Whether the root has recorded the UUID of a server's store, which newcomers then learn. */
async function isStoreRecorded(cluster: RealCluster, id: number): Promise<boolean> {
  const file = path.join(cluster.dataDir(id), SERVER_LIST_FILE);
  const list = await readFile(file).then(decodeServerList, () => undefined);
  return Boolean(list?.servers.find(({ serverId }) => serverId === id)?.storeUuid);
}

test("a grown cluster comes back after a power loss, and after a stop, of all its servers", async () => {
  const cluster = await RealCluster.start(1);
  await growTo(cluster, 3);
  const ids = [1, 2, 3];
  await Promise.all(ids.map((id) => cluster.kill(id)));
  for (const id of ids) await cluster.startServer(id);
  await cluster.waitReady();
  await Promise.all(ids.map((id) => cluster.terminate(id)));
  for (const id of ids) await cluster.startServer(id);
  await cluster.waitReady();
  await cluster.kill(1);
  await untilLedBy(cluster, [2, 3]);
  await cluster.startServer(1);
  await cluster.waitReady();
});

test("three that have grown to five need no more than three after a power loss", async () => {
  const cluster = await RealCluster.start(3);
  await growTo(cluster, 5);
  await Promise.all([1, 2, 3, 4, 5].map((id) => cluster.kill(id)));
  for (const id of [1, 4, 5]) await cluster.startServer(id);
  await cluster.waitReady([1, 4, 5]);
});

test("a server that slept through a replacement makes a majority with the newcomer alone", async () => {
  const cluster = await RealCluster.start(3);
  await cluster.kill(1);
  const { grpc } = await cluster.join();
  await change(cluster, "replace", "3", grpc);
  await cluster.waitReady([4]);
  await Promise.all([2, 3].map((id) => cluster.kill(id)));
  await cluster.startServer(1);
  await cluster.waitReady([1, 4]);
});

test("a newcomer that lists one server meets the others by its word, whoever leads", async () => {
  const config: ConfigOf = (own) =>
    own.id > 3
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: [listed, own], join: true } }
      : {};
  const cluster = await RealCluster.start(3, config);
  const leader = await cluster.leaderOf(0);
  const listed: ServerAddresses | undefined = cluster.servers.find(({ id }) => id !== leader);
  await growTo(cluster, 4);
});

test("an empty store in the place of a lost one takes no part, though all have gone that met it", async () => {
  let isLost = false;
  const config: ConfigOf = (own) =>
    own.id === 3 && isLost
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: known.filter(({ id }) => id >= 3) } }
      : {};
  let known: readonly ServerAddresses[] = [];
  const cluster = await RealCluster.start(3, config);
  await until(() => isStoreRecorded(cluster, 3), WAIT_MS);
  await cluster.kill(3);
  await growTo(cluster, 5);
  for (const id of [1, 2]) {
    await change(cluster, "remove", String(id));
    await cluster.kill(id);
  }
  known = cluster.servers;
  await rm(cluster.dataDir(3), { recursive: true, force: true });
  isLost = true;
  await cluster.startServer(3);
  await until(async () => (await notReadyText(cluster, 3)).includes("disowned"));
  await cluster.waitReady([4, 5]);
});

test("a server that was removed while it was down is told so, also the one with the largest id", async () => {
  const cluster = await RealCluster.start(3);
  await cluster.kill(3);
  await untilLedBy(cluster, [1, 2]);
  await change(cluster, "remove", "3");
  await cluster.startServer(3);
  await until(async () => (await notReadyText(cluster, 3)).includes("removed"));
});

test("a server that was told of a first configuration is not added: it would count by that", async () => {
  let born: readonly ServerAddresses[] = [];
  const nobody = { id: 5, grpc: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3" };
  const config: ConfigOf = (own) =>
    own.id > 3
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: [...born, own, nobody] } }
      : {};
  const cluster = await RealCluster.start(3, config);
  born = [...cluster.servers];
  const { grpc } = await cluster.join();
  const { exit, stderr } = await cluster.verbs.run("cluster", "add", grpc);
  expect(stderr).toContain("was not started with cluster.join");
  expect(exit).not.toBe(0);
});
