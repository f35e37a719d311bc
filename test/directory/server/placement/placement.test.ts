import { expect, test } from "vitest";
import { BLAME_TUNING } from "../../../../src/directory/balancer/observe/blame/suspects.ts";
import { register } from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD } from "../../../kit/virtual/cluster.ts";
import { byCode, LEASE_MS, VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";
import { grantItem } from "../../../kit/values.ts";

test("a dead node's ranges fail over when its lease ends, and no others move", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c"]);
  await placed.kill("a");
  await placed.pass(LEASE_MS / 2);
  expect(placed.counts()).toEqual({ b: 4, c: 4 });
  await placed.until({ b: 6, c: 6 }, LEASE_MS);
  await placed.pass(15_000);
  expect(placed.events.filter((event) => event !== "a-").toSorted(byCode)).toEqual([
    "b+",
    "b+",
    "c+",
    "c+",
  ]);
  const [metrics] = placed.cluster.core(await placed.cluster.leader(SHARD)).placementMetrics();
  expect(metrics).toMatchObject({
    keyspaces: [{ name: "kv", placement: "auto", rangeCount: 12, unownedCount: 0 }],
    nodes: { up: 2, silent: 0, down: 1 },
    leaseExpiries: 4,
    moves: { assign: 12, failover: 4 },
  });
});

test("a manual keyspace is left alone until it is switched to auto", async () => {
  const placed = await VirtualNodes.with([], { placement: "manual" });
  await placed.join("a");
  await placed.pass(3_000);
  expect([placed.counts(), await placed.reasons()]).toEqual([{}, ["manual"]]);
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  await placed.until({ a: 12 }, 1_000);
});

test("ranges wait for a restarting node, and go elsewhere when it stays away", async () => {
  const placed = await VirtualNodes.with(["a", "b"], { reassignAfterMs: 8_000 });
  await placed.kill("a");
  await placed.pass(LEASE_MS + 4_000);
  expect(await placed.reasons()).toEqual(["awaitingOwner", "balanced"]);
  await placed.join("a");
  await placed.until({ a: 6, b: 6 }, 1_000);
  expect(placed.events.filter((event) => event.startsWith("b"))).toEqual([]);
  await placed.kill("a");
  await placed.until({ b: 12 }, LEASE_MS + 9_000);
});

test.each([0, 2, 5, 10, 20])(
  "a leader that dies %i ms into a plan repeats and loses no move",
  async (afterMs) => {
    const placed = await VirtualNodes.with(["a", "b"], { leaseMs: 9_000 });
    const { cluster } = placed;
    const leader = await cluster.leader(SHARD);
    await placed.join("c");
    await cluster.until(
      () => there(cluster.core(leader).groups.shards.get(SHARD)).state.succeeding.size > 0,
    );
    await placed.pass(afterMs);
    cluster.crash(leader);
    await placed.until({ a: 4, b: 4, c: 4 });
    await placed.pass(8_000);
    expect(placed.events.toSorted(byCode).join("")).toBe("a-a-b-b-c+c+c+c+");
  },
);

test("a node that keeps crashing stops being given ranges", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  for (let life = 0; life < 6; life++) {
    await placed.join("c");
    await placed.pass(6_000);
    await placed.kill("c");
    await placed.pass(8_000);
  }
  expect(placed.events.filter((event) => event === "c+")).toHaveLength(BLAME_TUNING.crashCount * 4);
  expect(placed.counts()).toEqual({ a: 6, b: 6 });
});

test("a process that registers and dies does not stop grants to the one that runs", async () => {
  const placed = await VirtualNodes.with([]);
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "manual" }));
  await placed.join("a");
  const [{ dataUuid }] = placed.cluster
    .core(await placed.cluster.leader(SHARD))
    .groups.rootState.nodes.toValues() as [never];
  await register(placed.cluster, there(placed.cluster.ids[0]), "a", { dataUuid });
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  await placed.until({ a: 12 }, 1_000);
});

test("nodes get ranges only of keyspaces that they name and have the labels for", async () => {
  const placed = await VirtualNodes.with([], { requiredLabels: { disk: "ssd" } });
  await placed.create({ placement: "manual" }, "other");
  await placed.join("plain");
  await placed.join("elsewhere", { keyspaces: ["other"], labels: { disk: "ssd" } });
  await placed.pass(2_000);
  const rangeId = there((await placed.ranges())[0]).descriptor.rangeId;
  expect((await placed.run(placed.client.ownership.explainRange({ rangeId }))).message).toBe(
    "no node is eligible (elsewhere serves other keyspaces, plain lacks a required label); " +
      "start a storage node that serves kv with the labels disk=ssd",
  );
  await placed.join("fast", { keyspaces: ["kv"], labels: { disk: "ssd" } });
  await placed.until({ fast: 12 }, 1_000);
});

test("local data waits for its node, and a grant to another is rejected", async () => {
  const placed = await VirtualNodes.with(["a", "b"], { data: "local" });
  await placed.kill("a");
  await placed.pass(15_000);
  expect(await placed.reasons()).toEqual(["awaitingData", "localData"]);
  const { descriptor } = there(
    (await placed.ranges()).find((one) => one.descriptor.owner === undefined),
  );
  const items = [grantItem(descriptor, { nodeId: "b" })];
  const grant = placed.client.ownership.grant({
    group: SHARD,
    items,
    onlyUnowned: true,
    requireData: true,
  });
  expect((await placed.error(grant)).message).toMatch(/b would give range .* up.* disk of a/);
  await placed.join("a");
  await placed.until({ a: 6, b: 6 }, 1_000);
});

test("a node with the epochs of an earlier cluster says once why it serves nothing", async () => {
  const placed = await VirtualNodes.with([]);
  const epochs = { highWater: () => 1e6, lowWater: () => 1e6, remember: async () => {} };
  const node = await placed.join("a", { epochs: epochs as never });
  const warnings: string[] = [];
  node.on("warning", ({ message }) => warnings.push(message));
  await placed.pass(3_000);
  expect(warnings).toHaveLength(1);
  expect(warnings[0]).toMatch(
    /^storage node a cannot serve.*another cluster.*empty data directory/,
  );
  expect([placed.counts(), await placed.reasons()]).toEqual([{}, ["noEligibleNode"]]);
});

test("ranges fail over while the shard's leader cannot reach the root's leader", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { cluster } = placed;
  const root = await cluster.leader(ROOT);
  if ((await cluster.leader(SHARD)) === root) {
    const { replica } = there(cluster.core(root).groups.shards.get(SHARD)).access;
    await placed.run(replica.transferLeadership());
  }
  cluster.network.cut(root, await cluster.leader(SHARD));
  await placed.pass(6_000);
  await placed.kill("a");
  await placed.until({ b: 12 }, 2 * LEASE_MS);
});

test("without any current root, leadership is passed on ever more rarely", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { cluster } = placed;
  for (const id of cluster.ids) {
    Object.defineProperty(cluster.core(id).groups.root.replica, "currentAtMs", { value: 0 });
  }
  await placed.pass(120_000);
  const passes = cluster.warnings.filter(({ event }) => event === "placementLacksRoot");
  expect(passes.length).toBeGreaterThan(2);
  expect(passes.length).toBeLessThan(16);
});
