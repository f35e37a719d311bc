// Route caches and routers drop the addresses of removed nodes, and of no others (law 45).
import { expect, test } from "vitest";
import { configOf, VirtualCluster } from "../../kit/virtual/cluster.ts";
import { routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { bytesToSavedMap } from "../../../src/library/client/routing/map/saved-map.ts";

test("a cache and a router forget removed nodes, and keep one that has no range", async () => {
  const { raft } = configOf(1 as never, [], 1_000);
  const cluster = new VirtualCluster({ count: 1, raft, nodes: { expireAfterMs: 1_000 } });
  await cluster.clock.advance(40_000);
  const world = new VirtualNodes(cluster);
  await world.create({ partitions: 1, placement: "manual" });
  const router = routerOver(new VirtualClients(cluster).client("router"), cluster.clock);
  void router.shards.run();
  let saved = Buffer.alloc(0);
  const save = async (parts: Iterable<Uint8Array>) => void (saved = Buffer.concat([...parts]));
  const store = { load: async () => undefined, save };
  await world.run(world.client.routes({ keyspace: "kv", store }));
  for (const id of ["idle", "a", "b", "c"]) await world.join(id);
  await world.pass(1_000);
  expect(router.shards.first.mirror?.addresses.size).toBe(4);
  for (const id of ["a", "b", "c"]) await world.kill(id);
  await world.pass(150_000);
  expect(router.shards.first.mirror?.addresses.size).toBe(1);
  expect(router.shards.first.mirror?.addresses.get("idle")?.addresses).toEqual(["idle:1"]);
  const read = bytesToSavedMap(saved);
  const targets = read.ok ? read.value.map.targets.all : [];
  expect(targets.flatMap((one) => one?.addresses ?? [])).toEqual(["idle:1"]);
});
