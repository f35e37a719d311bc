/**
 * Clusters that have grown: they come back after a restart, newcomers meet servers that they were
 * not told of, and no empty or misled store takes a place in them (law 30, etcd #3699).
 */

import { rm } from "node:fs/promises";
import { expect, test } from "vitest";
import {
  CLUSTER_ID,
  type ConfigOf,
  delay,
  RealCluster,
  type ServerAddresses,
  until,
} from "../support/real-cluster.ts";
import { cadastre, change, notReadyText } from "./operator.ts";

async function withCluster(
  size: number,
  run: (cluster: RealCluster) => Promise<void>,
  config: ConfigOf = {},
): Promise<void> {
  const cluster = await RealCluster.start(size, config);
  try {
    await run(cluster);
  } catch (error) {
    process.stdout.write(cluster.output.slice(-60).join(""));
    throw error;
  } finally {
    await cluster.stop();
  }
}

/** Adds servers as voters, one after the other, until there are so many. */
async function growTo(cluster: RealCluster, size: number): Promise<void> {
  while (cluster.servers.length < size) {
    const { id, grpc } = await cluster.join();
    await change(cluster, "add", grpc, "--voter");
    await cluster.waitReady([id]);
  }
}

test(
  "a grown cluster comes back after a power loss, and after a stop, of all its servers",
  () =>
    withCluster(1, async (cluster) => {
      await growTo(cluster, 3);
      const ids = [1, 2, 3];
      await Promise.all(ids.map((id) => cluster.kill(id)));
      for (const id of ids) await cluster.startServer(id);
      await cluster.waitReady();
      await Promise.all(ids.map((id) => cluster.terminate(id)));
      for (const id of ids) await cluster.startServer(id);
      await cluster.waitReady();
      await cluster.kill(1);
      await delay(2_000);
      await cluster.startServer(1);
      await cluster.waitReady();
    }),
  120_000,
);

test(
  "three that have grown to five need no more than three after a power loss",
  () =>
    withCluster(3, async (cluster) => {
      await growTo(cluster, 5);
      await Promise.all([1, 2, 3, 4, 5].map((id) => cluster.kill(id)));
      for (const id of [1, 4, 5]) await cluster.startServer(id);
      await cluster.waitReady([1, 4, 5]);
    }),
  120_000,
);

test(
  "a server that slept through a replacement makes a majority with the newcomer alone",
  () =>
    withCluster(3, async (cluster) => {
      await cluster.kill(1);
      const { grpc } = await cluster.join();
      await change(cluster, "replace", "3", grpc);
      await cluster.waitReady([4]);
      await Promise.all([2, 3].map((id) => cluster.kill(id)));
      await cluster.startServer(1);
      await cluster.waitReady([1, 4]);
    }),
  120_000,
);

test("a newcomer that lists one server meets the others by its word, whoever leads", () => {
  let listed: ServerAddresses | undefined;
  const config: ConfigOf = (own) =>
    own.id > 3
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: [listed, own], join: true } }
      : {};
  return withCluster(
    3,
    async (cluster) => {
      const leader = await cluster.leaderOf(0);
      listed = cluster.servers.find(({ id }) => id !== leader);
      await growTo(cluster, 4);
    },
    config,
  );
}, 120_000);

test("an empty store in the place of a lost one takes no part, though all have gone that met it", () => {
  let isLost = false;
  const config: ConfigOf = (own) =>
    own.id === 3 && isLost
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: known.filter(({ id }) => id >= 3) } }
      : {};
  let known: readonly ServerAddresses[] = [];
  return withCluster(
    3,
    async (cluster) => {
      await delay(1_000);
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
    },
    config,
  );
}, 120_000);

test(
  "a server that was removed while it was down is told so, also the one with the largest id",
  () =>
    withCluster(3, async (cluster) => {
      await cluster.kill(3);
      await delay(1_500);
      await change(cluster, "remove", "3");
      await cluster.startServer(3);
      await until(async () => (await notReadyText(cluster, 3)).includes("removed"));
    }),
  120_000,
);

test("a server that was told of a first configuration is not added: it would count by that", () => {
  let born: readonly ServerAddresses[] = [];
  const nobody = { id: 5, grpc: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3" };
  const config: ConfigOf = (own) =>
    own.id > 3
      ? { cluster: { name: "test", id: CLUSTER_ID, servers: [...born, own, nobody] } }
      : {};
  return withCluster(
    3,
    async (cluster) => {
      born = [...cluster.servers];
      const { grpc } = await cluster.join();
      const { exit, err } = await cadastre(cluster, "cluster", "add", grpc);
      expect(err).toContain("was not started with cluster.join");
      expect(exit).not.toBe(0);
    },
    config,
  );
}, 120_000);
