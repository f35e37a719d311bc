// One scale of load for every choice of owner, on whole servers and real storage nodes.
import { describe, expect, test } from "vitest";
import type { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { evenRates, skewedRates } from "../../../../kit/virtual/traffic.ts";
import { there } from "../../../../kit/there.ts";
import { fleetOf, TIMEOUT_MS, withMover } from "./fleet.ts";

const idsBy = (values: Record<string, number>) =>
  Object.keys(values).toSorted((a, b) => there(values[a]) - there(values[b]));
const spread = (values: Record<string, number>) =>
  Math.max(...Object.values(values)) - Math.min(...Object.values(values));

describe("a range that must leave its owner", { timeout: TIMEOUT_MS }, () => {
  const leave = {
    crash: (placed: VirtualNodes, id: string) => placed.kill(id),
    drain: (placed: VirtualNodes, nodeId: string) =>
      placed.run(placed.client.ownership.drainNode({ nodeId })),
    stop: (placed: VirtualNodes, id: string) => placed.run(there(placed.nodes.get(id)).leave()),
    sickness: (_: VirtualNodes, id: string, sickIds: Set<string>) => sickIds.add(id),
  };

  test.each([
    ["crash", "none"],
    ["drain", "none"],
    ["stop", "none"],
    ["sickness", "none"],
    ["drain", "one copy"],
    ["crash", "five copies"],
    ["drain", "five copies"],
  ] as const)(
    "spares the node with one busy range after a %s, with data: %s",
    async (how, data) => {
      const sickIds = new Set<string>();
      const { placed, traffic } = await fleetOf("abcde", (id) => ({
        isHealthy: () => !sickIds.has(id),
        ...(data !== "none" && withMover()),
      }));
      const replicas = data === "one copy" ? 1 : 5;
      await traffic.create("kv", data === "none" ? {} : { data: "local", replicas });
      traffic.offer("kv", evenRates(300, 300).set("star", 95));
      await traffic.run(150);
      const busyId = there(traffic.ownerOf("kv", "star"));
      expect(idsBy(traffic.counts("kv"))[0]).toBe(busyId);
      // Balancing would repair a wrong choice later, and hide it.
      await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
      const goneId = there(idsBy(traffic.counts("kv")).at(-1));
      await leave[how](placed, goneId, sickIds);
      await traffic.run(40);
      placed.nodes.delete(goneId);
      expect(Object.values(traffic.counts("kv")).reduce((a, b) => a + b)).toBeGreaterThanOrEqual(
        64,
      );
      expect(traffic.level()).toBeLessThan(1.1);
    },
  );

  test("avoids a node that is busy in a keyspace that is balanced by count", async () => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("other", { partitions: 4 }, "count");
    await traffic.create("kv");
    await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
    traffic.offer("other", new Map([["star", 100]]));
    traffic.offer("kv", evenRates(200, 200));
    await traffic.run(70);
    const busyId = there(traffic.ownerOf("other", "star"));
    const before = traffic.loads()[busyId];
    await placed.kill(busyId === "a" ? "b" : "a");
    await traffic.run(20);
    expect(traffic.loads("kv")[busyId]).toBe(there(before) - 100);
    expect(spread(traffic.counts("other"))).toBe(1);
  });

  test("goes by count at once while the leader has no window of load", async () => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("kv", { partitions: 12, leaseMs: 3_000 });
    traffic.offer("kv", skewedRates(100, 400));
    await traffic.run(20);
    await placed.kill("a");
    await traffic.run(5);
    expect(traffic.counts("kv")).toEqual({ b: 4, c: 4, d: 4 });
  });

  test("goes by count if one candidate reports no load", async () => {
    const { placed, traffic } = await fleetOf("abcd", (id) => ({ reportLoad: id !== "d" }));
    await traffic.create("kv", { partitions: 12, leaseMs: 3_000 });
    await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
    traffic.offer("kv", skewedRates(100, 400));
    await traffic.run(70);
    await placed.kill("a");
    await traffic.run(5);
    expect(traffic.counts("kv")).toEqual({ b: 4, c: 4, d: 4 });
  });

  test("is spread by count if it is idle, and does not pile up on the lightest node", async () => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("kv", { partitions: 120 });
    await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
    await traffic.run(5);
    const keyAt = (id: string) =>
      there([...evenRates(100, 0).keys()].find((key) => traffic.ownerOf("kv", key) === id));
    traffic.offer("kv", new Map(["b", "c", "d"].map((id, at) => [keyAt(id), 100 + at])));
    await traffic.run(70);
    await placed.kill("a");
    await traffic.run(20);
    expect(traffic.counts("kv")).toEqual({ b: 40, c: 40, d: 40 });
  });

  test("takes its load along although it is not tracked, over many rounds", async () => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("kv", { partitions: 10_000 });
    traffic.offer("kv", evenRates(12_000, 4_000));
    await traffic.run(75);
    await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
    await placed.join("e");
    await traffic.run(10);
    for (const id of "ab") await placed.kill(id);
    await traffic.run(15);
    expect(traffic.level()).toBeGreaterThan(0.99);
    expect(traffic.level()).toBeLessThan(1.08);
  });

  test("leaves room for the ranges that go home, in a rolling restart", async () => {
    const { placed, traffic } = await fleetOf("abcdef");
    await traffic.create("kv");
    traffic.offer("kv", evenRates(600, 600));
    await traffic.run(150);
    const [before, levels] = [traffic.loads(), [] as number[]];
    for (const id of "abcdef") {
      await placed.run(there(placed.nodes.get(id)).leave());
      placed.nodes.delete(id);
      await traffic.run(3);
      levels.push(...(await traffic.run(5)));
      await placed.join(id);
      await traffic.run(1);
    }
    await traffic.run(10);
    expect(Math.max(...levels)).toBeLessThan(1.12);
    expect(traffic.loads()).toEqual(before);
  });
});

describe("balancing", { timeout: TIMEOUT_MS }, () => {
  test.each([
    ["is within a node's share", 4, 50],
    ["is above a node's share in each", 2, 400],
    ["is below the noise in each", 30, 8],
  ])("parts the ranges of a tenant whose load %s", async (_, keyspaceCount, rate) => {
    const { traffic } = await fleetOf("abcdef");
    const names = Array.from({ length: keyspaceCount }, (__, at) => `kv${at}`);
    for (const name of names) await traffic.create(name, { partitions: 24 });
    await traffic.run(5);
    for (const name of names) {
      const keys = [...evenRates(100, 0).keys()];
      const star = there(keys.find((key) => traffic.ownerOf(name, key) === "a"));
      traffic.offer(name, evenRates(200, rate < 10 ? 1 : 100).set(star, rate));
    }
    await traffic.run(300);
    expect(Math.max(...Object.values(traffic.loads()))).toBeLessThan(
      Math.max(1.05 * rate, (1.15 * keyspaceCount * (rate + (rate < 10 ? 1 : 100))) / 6),
    );
    traffic.takeMoves();
    await traffic.run(150);
    expect(traffic.takeMoves()).toBe(0);
  });

  test("evens out the other nodes while another keyspace overloads one, and says so", async () => {
    const { placed, traffic, status } = await fleetOf("ab");
    await traffic.create("other", { partitions: 1 }, "count");
    await traffic.create("kv");
    traffic.offer("other", new Map([["star", 2_000]]));
    traffic.offer("kv", evenRates(300, 300));
    await traffic.run(30);
    for (const id of "cd") await placed.join(id);
    await traffic.run(200);
    const busyId = there(traffic.ownerOf("other", "star"));
    const { [busyId]: left, ...loads } = traffic.loads("kv");
    expect(left).toBe(0);
    expect(Math.max(...Object.values(loads))).toBeLessThan(113);
    const { message, state } = await status();
    expect(state).toBe("balanced");
    expect(message).toContain(`other keyspaces alone overload ${busyId}`);
  });

  test.each(["kv", "other"])("moves nothing for a spike of 30 s in %s", async (name) => {
    const { traffic } = await fleetOf("abcd", () => ({ maxRequestsPerSecond: 200 }));
    for (const one of ["kv", "other"]) await traffic.create(one);
    for (const one of ["kv", "other"]) traffic.offer(one, evenRates(1_000, 200));
    await traffic.run(200);
    traffic.takeMoves();
    traffic.offer(name, evenRates(1_000, 200).set("star", 2_000));
    await traffic.run(30);
    traffic.offer(name, evenRates(1_000, 200));
    await traffic.run(90);
    expect(traffic.takeMoves()).toBe(0);
  });

  test.each([
    ["all state a limit", (id: string) => ({ maxRequestsPerSecond: id === "a" ? 100 : 400 })],
    ["only it states one", (id: string) => (id === "a" ? { maxRequestsPerSecond: 100 } : {})],
    [
      "all state equal capacities too",
      (id: string) => ({ capacity: 1, maxRequestsPerSecond: id === "a" ? 100 : 400 }),
    ],
  ])("keeps a small node within its limit if %s", async (_, options) => {
    const { traffic, status } = await fleetOf("abcd", options);
    await traffic.create("kv");
    traffic.offer("kv", evenRates(650, 650));
    await traffic.run(200);
    expect(traffic.loads()["a"]).toBeLessThanOrEqual(100);
    expect(traffic.loads()["a"]).toBeGreaterThan(35);
    expect(await status()).toMatchObject({ message: "no node stays above its share" });
  });

  test("names the nodes that stay above their limits because all are", async () => {
    const { traffic, status } = await fleetOf("ab", () => ({ maxRequestsPerSecond: 100 }));
    await traffic.create("kv");
    traffic.offer("kv", evenRates(400, 400));
    await traffic.run(100);
    expect((await status()).message).toMatch(/a runs at \d{3} % of its maxRequestsPerSecond; b /);
  });
});

describe("a quiet keyspace", { timeout: TIMEOUT_MS }, () => {
  test.each([
    ["no data", {}],
    ["one copy", { data: "local" }],
    ["two copies", { data: "local", replicas: 2 }],
  ] as const)("with %s spreads onto new nodes", async (_, options) => {
    const more = "data" in options ? withMover : () => ({});
    const { placed, traffic, status } = await fleetOf("ab", more);
    await traffic.create("kv", { partitions: 24, ...options });
    traffic.offer("kv", evenRates(100, 4));
    await traffic.run(70);
    for (const id of "cdef") await placed.join(id, more());
    await traffic.run(90);
    expect(Object.values(traffic.counts("kv"))).toEqual([4, 4, 4, 4, 4, 4]);
    expect(await status()).toMatchObject({ state: "idle", steps: [] });
  });

  test("spreads by the nodes' limits, beside a busy one, and shows its plan first", async () => {
    const limits = (id: string) => ({ maxRequestsPerSecond: id === "c" ? 2_000 : 1_000 });
    const { placed, traffic, status } = await fleetOf("ab", limits);
    await traffic.create("busy");
    await traffic.create("kv", { partitions: 24 });
    const { keyspaces } = placed.client;
    await placed.run(keyspaces.updateBalancing({ keyspace: "kv", adviseOnly: true }));
    traffic.offer("busy", evenRates(400, 400));
    await traffic.run(70);
    await placed.join("c", limits("c"));
    await traffic.run(40);
    const { message, state, steps } = await status();
    expect([state, steps.length, traffic.counts("kv")["c"]]).toEqual(["balancing", 12, 0]);
    expect(message).toContain("filled by count");
    await placed.run(keyspaces.updateBalancing({ keyspace: "kv", adviseOnly: false }));
    await traffic.run(40);
    expect(traffic.counts("kv")).toEqual({ a: 6, b: 6, c: 12 });
  });

  test("moves nothing for a spike of 30 s, although its few requests were uneven", async () => {
    const { traffic } = await fleetOf("abcd");
    await traffic.create("kv");
    traffic.offer("kv", skewedRates(10, 6));
    await traffic.run(100);
    traffic.takeMoves();
    traffic.offer("kv", skewedRates(100, 2_000));
    await traffic.run(30);
    traffic.offer("kv", skewedRates(10, 6));
    await traffic.run(90);
    expect(traffic.takeMoves()).toBe(0);
  });

  test("keeps the arrangement that its load has made, and still fills a new node", async () => {
    const { placed, traffic } = await fleetOf("abcd");
    await traffic.create("kv");
    traffic.offer("kv", evenRates(300, 300).set("star", 90));
    await traffic.run(200);
    const [busyId, before] = [there(traffic.ownerOf("kv", "star")), traffic.counts("kv")];
    expect(spread(before)).toBeGreaterThan(10);
    traffic.offer("kv", new Map());
    await traffic.run(200);
    expect(traffic.counts("kv")).toEqual(before);
    await placed.join("e");
    await traffic.run(30);
    expect(traffic.counts("kv")[busyId]).toBe(before[busyId]);
    expect(traffic.counts("kv")["e"]).toBeGreaterThanOrEqual(12);
  });
});
