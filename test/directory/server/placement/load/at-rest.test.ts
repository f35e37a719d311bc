// What must not make the balancer move or split ranges, now that it sees the whole load.
import { describe, expect, test } from "vitest";
import type { GroupId } from "../../../../../src/common/base/brands.ts";
import type { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { evenRates, type Traffic } from "../../../../kit/virtual/traffic.ts";
import { there } from "../../../../kit/there.ts";
import { fleetOf, TIMEOUT_MS, withMover } from "./fleet.ts";

const keyAt = (traffic: Traffic, keyspace: string, id: string | undefined) =>
  there([...evenRates(300, 0).keys()].find((key) => traffic.ownerOf(keyspace, key) === id));

async function spike(traffic: Traffic, keyspace: string, id: string | undefined) {
  traffic.offer(keyspace, new Map([[keyAt(traffic, keyspace, id), 1_000]]));
  await traffic.run(30);
  traffic.offer(keyspace, new Map());
  await traffic.run(100);
}

async function changeLeader(placed: VirtualNodes, traffic: Traffic) {
  placed.cluster.crash(await placed.cluster.leader(1 as GroupId));
  await traffic.run(120);
}

describe("a quiet keyspace", { timeout: TIMEOUT_MS }, () => {
  const events = {
    "a spike": (_: VirtualNodes, traffic: Traffic) =>
      spike(traffic, "kv", traffic.ownerOf("kv", "star") === "a" ? "b" : "a"),
    "a change of leader": changeLeader,
    "a restart of all servers": async (placed: VirtualNodes, traffic: Traffic) => {
      placed.cluster.restartAll();
      await traffic.run(120);
    },
    "a rolling restart": async (placed: VirtualNodes, traffic: Traffic) => {
      for (const id of "abcd") {
        await placed.run(there(placed.nodes.get(id)).leave());
        placed.nodes.delete(id);
        await traffic.run(8);
        await placed.join(id);
        await traffic.run(15);
      }
    },
  };

  test.each(Object.entries(events))("keeps the day's arrangement through %s", async (_, event) => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("kv");
    traffic.offer("kv", evenRates(300, 300).set("star", 90));
    await traffic.run(200);
    traffic.offer("kv", new Map());
    await traffic.run(100);
    const before = traffic.counts("kv");
    expect(Math.min(...Object.values(before))).toBeLessThan(8);
    await event(placed, traffic);
    await traffic.run(30);
    expect(traffic.counts("kv")).toEqual(before);
  });

  test("copies no replicas at dusk, although its nodes' limits differ", async () => {
    const { placed, traffic } = await fleetOf("abcd", (id) => {
      return { ...withMover(), maxRequestsPerSecond: id < "c" ? 1_000 : 3_000 };
    });
    await traffic.create("kv", { partitions: 32, data: "local", replicas: 2 });
    const copies = async () =>
      (await placed.ranges()).map(({ descriptor }) =>
        descriptor.replicas.map(({ nodeId }) => nodeId).toSorted((a, b) => a.localeCompare(b)),
      );
    traffic.offer("kv", evenRates(400, 400));
    await traffic.run(200);
    const before = await copies();
    traffic.offer("kv", new Map());
    await traffic.run(150);
    expect(await copies()).toEqual(before);
  });

  test("lets an operator's move stand", async () => {
    const { placed, traffic } = await fleetOf("abcd", withMover);
    await traffic.create("kv", { partitions: 16, data: "local" });
    await traffic.run(100);
    const range = (await placed.ranges()).find((one) => one.descriptor.owner?.nodeId === "a");
    await placed.cli(`move start ${there(range).descriptor.rangeId} --to b`);
    await traffic.run(60);
    expect(traffic.counts("kv")).toEqual({ a: 3, b: 5, c: 4, d: 4 });
  });

  test("does not refill a node that another keyspace overloads, under a new leader", async () => {
    const { placed, traffic } = await fleetOf("abcd", withMover);
    await traffic.create("other", { partitions: 1 }, "count");
    await traffic.create("kv", { partitions: 32, data: "local" });
    traffic.offer("other", new Map([["star", 200]]));
    traffic.offer("kv", evenRates(200, 12));
    await traffic.run(200);
    expect(traffic.counts("kv")[there(traffic.ownerOf("other", "star"))]).toBe(0);
    traffic.takeMoves();
    await changeLeader(placed, traffic);
    expect(traffic.takeMoves()).toBe(0);
  });

  test("fills a node whose ranges have moved away for good, once it is back", async () => {
    const { placed, traffic } = await fleetOf("abcd", withMover);
    await traffic.create("kv", { partitions: 16, data: "local" });
    await traffic.run(70);
    await placed.cli("node drain a");
    await traffic.run(60);
    expect(traffic.counts("kv")["a"]).toBe(0);
    await placed.cli("node undrain a");
    await traffic.run(200);
    expect(traffic.counts("kv")).toEqual({ a: 4, b: 4, c: 4, d: 4 });
  });
});

describe("a busy keyspace", { timeout: TIMEOUT_MS }, () => {
  test("does not draw the ranges of keyspaces by count onto its emptiest node", async () => {
    const { traffic } = await fleetOf("abcd");
    await traffic.create("kv");
    const names = ["c0", "c1", "c2", "c3"];
    for (const name of names) await traffic.create(name, { partitions: 1 }, "count");
    await traffic.run(20);
    traffic.offer("kv", evenRates(400, 400));
    for (const name of names) traffic.offer(name, new Map([["x", name === "c0" ? 140 : 80]]));
    await traffic.run(300);
    expect(new Set(names.map((name) => traffic.ownerOf(name, "x"))).size).toBe(4);
    expect(traffic.level()).toBeLessThan(1.12);
  });

  test("leaves its hot key in place during a spike in another keyspace", async () => {
    const { traffic } = await fleetOf("abcd");
    await traffic.create("kv");
    await traffic.create("other", {}, "count");
    traffic.offer("kv", evenRates(300, 300).set("star", 300));
    await traffic.run(400);
    traffic.takeMoves();
    await spike(traffic, "other", traffic.ownerOf("kv", "star"));
    expect(traffic.takeMoves()).toBe(0);
  });

  test("keeps its part of a node's limit during a spike in another shard", async () => {
    const { placed, traffic } = await fleetOf("abcd", (id) =>
      id === "a" ? { maxRequestsPerSecond: 150 } : {},
    );
    await traffic.create("kv");
    await placed.cluster.create("filler");
    await placed.cluster.split("filler", "m");
    await traffic.create("other", {}, "count");
    traffic.offer("kv", evenRates(400, 400));
    await traffic.run(130);
    traffic.takeMoves();
    await spike(traffic, "other", "b");
    expect(traffic.takeMoves()).toBe(0);
  });

  test("empties a node with a tiny limit, and splits nothing for it", async () => {
    const { placed, traffic } = await fleetOf("abcd", (id) =>
      id === "a" ? { maxRequestsPerSecond: 1 } : {},
    );
    await traffic.create("kv", { partitions: 128 });
    traffic.offer("kv", evenRates(2_000, 1_000));
    await traffic.run(100);
    expect(traffic.loads()["a"]).toBeLessThanOrEqual(1);
    expect(await placed.ranges()).toHaveLength(128);
  });
});
