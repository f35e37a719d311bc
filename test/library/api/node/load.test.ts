// Load reports, from the requests that a storage node admits to what the shard's leader tells.
import { expect, test, vi } from "vitest";
import { Trend } from "../../../../src/directory/balancer/observe/load/trend.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { headroomOf } from "../../../../src/common/base/headroom.ts";
import { NO_USAGE } from "../../../../src/common/base/usage.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { StorageNode } from "../../../../src/index.ts";
import type { GetLoadAnswer, ReportLoadRequest } from "../../../../src/common/wire/api.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

/** 1,000 requests a second to the first range. */
async function serve(
  world: World,
  node: StorageNode,
  seconds: number,
  keyOf: (count: number) => string,
): Promise<void> {
  const { epoch } = there((await world.ranges())[0]);
  for (let count = 0; count < 1_000 * seconds; count++) {
    const admitted = node.seat.guard({ keyspace: "kv", key: keyOf(count), epoch });
    if (admitted.ok) admitted.value.finish();
    if (count % 1_000 === 999) await world.pass(1_000);
  }
}

function loadOf(world: World): Promise<GetLoadAnswer> {
  return world.cadastre.client.ownership.getLoad({ keyspace: "kv", limit: 0 });
}

const skewed = (count: number): string => (count % 4 === 0 ? "a-hot" : `k${(count * 37) % 1_000}`);

test("the leader learns a range's rate, hot key and split key, and keeps them over a move", async () => {
  const { node, world } = await World.withNode({ maxRequestsPerSecond: 4_000 });
  await serve(world, node, 10, skewed);
  expect(await loadOf(world)).toMatchObject({ isWarm: false, ranges: [{ isFull: false }] });
  node.seat.addLoad(there(node.ranges()[0]).rangeId, { storedBytes: 5_000 });
  await serve(world, node, 57, skewed);
  const load = await loadOf(world);
  const [range, hottest] = [there(load.ranges[0]), there(load.keys[0])];
  expect(load).toMatchObject({ isWarm: true, nodes: [{ maxRequestsPerSecond: 4_000 }] });
  expect(range).toMatchObject({ isFull: true, isAppendOnly: false, rates: { storedBytes: 5_000 } });
  expect(Math.abs(range.rates.requests - 1_000)).toBeLessThan(50);
  expect(bytesToUtf8(hottest.key)).toBe("a-hot");
  expect(Math.abs(hottest.requestsPerSecond - 250)).toBeLessThan(50);
  expect(bytesToUtf8(there(range.splitKey))).toMatch(/^k[34]/);

  await world.grant(await world.join("b"));
  const moved = there((await loadOf(world)).ranges[0]);
  expect(moved).toMatchObject({ nodeId: "b", isFull: true });
  expect(moved.rates.requests).toBeGreaterThan(800);
  await world.pass(66_000);
  expect((await loadOf(world)).ranges).toEqual([]);
});

test("ascending keys are an append-only edge, and a split restarts the window", async () => {
  const { node, world } = await World.withNode();
  await serve(world, node, 11, (count) => String(count).padStart(8, "0"));
  expect(await loadOf(world)).toMatchObject({ ranges: [{ isAppendOnly: true }], keys: [] });
  const range = there((await world.ranges())[0]);
  const split = {
    range: expectedOf(range),
    group: range.group,
    splitKey: utf8ToBytes("00005000"),
    atOnce: true,
  };
  await world.cadastre.client.ownership.splitRange(split);
  await world.until(() => node.ranges().length === 2);
  await world.pass(6_000);
  expect((await loadOf(world)).ranges).toEqual([]);
});

test("bad reports are rejected, and repeated, hasty or foreign ones change nothing", async () => {
  const { node, world } = await World.withNode({ reportLoad: false });
  const other = await world.join("b", { reportLoad: false });
  await world.pass(1_000);
  const { group, rangeId } = there((await world.ranges())[0]);
  const send = (from: StorageNode, fields: Partial<ReportLoadRequest>, logBytes = 0) =>
    world.cadastre.client.ownership.reportLoad({
      owner: { nodeId: from.id, incarnation: from.seat.incarnation },
      group,
      sequence: 1,
      elapsedMs: 5_000,
      nodeRequests: 500,
      maxRequestsPerSecond: 0,
      ranges: [{ rangeId, usage: { ...NO_USAGE, requests: 500, logBytes }, keys: [] }],
      ...fields,
    });
  for (const bad of [NaN, -1, Infinity, 2e15]) {
    await expect(send(node, {}, bad)).rejects.toThrow("logBytes of range");
    await expect(send(node, { nodeRequests: bad })).rejects.toThrow("requests per second");
    await expect(send(node, { elapsedMs: bad })).rejects.toThrow("elapsed_ms");
  }
  const rests = (requests: number) => [{ keyspace: "kv", usage: { ...NO_USAGE, requests } }];
  await expect(send(node, { rests: rests(2e15) })).rejects.toThrow("requests of keyspace kv");
  await expect(send(node, { rests: rests(1) })).rejects.toThrow("node_requests");
  await expect(send(node, { nodeRequests: 499 })).rejects.toThrow("node_requests");
  for (const from of [node, node, other]) await send(from, {});
  for (const sequence of [2, 3]) await send(node, { sequence });
  expect((await loadOf(world)).requestsPerSecond).toBe(100);
});

test("a store's absurd amount throws, and a cluster that rejects reports causes no warning", async () => {
  const { node, world } = await World.withNode();
  expect(() => node.seat.addLoad("1.1.0", { logBytes: NaN })).toThrow("logBytes is NaN");
  const [warn, { ownership }] = [vi.fn<() => void>(), world.cadastre.client];
  node.on("warning", warn);
  const report = vi.spyOn(ownership, "reportLoad").mockRejectedValue(new Error("too old"));
  await world.pass(16_000);
  expect(report).toHaveBeenCalledTimes(3);
  expect(warn).not.toHaveBeenCalled();
  expect(node.ranges()).toHaveLength(1);
});

test("headroom assumes the loss of the largest node and of the largest zone", () => {
  const node = (zone: string, maxRequestsPerSecond: number) => {
    return { zone, maxRequestsPerSecond, requestsPerSecond: 100 };
  };
  const nodes = [node("a", 400), node("b", 300), node("b", 300)];
  expect(headroomOf(nodes)).toEqual({ now: 0.3, nodeLost: 0.5, zoneLost: 0.75 });
  expect(headroomOf([node("a", 400)])).toMatchObject({ nodeLost: Infinity });
  expect(headroomOf([...nodes, node("c", 0)])).toBeUndefined();
});

test("a tenant's share is estimated from its key prefix", async () => {
  const { node, world } = await World.withNode();
  await serve(world, node, 21, (count) => (count % 5 < 2 ? `big/${count}` : `t${count % 50}/x`));
  const request = { keyspace: "kv", limit: 1, tenantSeparator: utf8ToBytes("/") };
  const { requestsPerSecond, tenants } = await world.cadastre.client.ownership.getLoad(request);
  expect(tenants.map(({ prefix }) => bytesToUtf8(prefix))).toEqual(["big"]);
  expect(there(tenants[0]).requestsPerSecond / requestsPerSecond).toBeCloseTo(0.4, 1);
});

test("the forecast extends steady growth once it has five samples, a minute apart", () => {
  const trend = new Trend();
  for (let seconds = 0; seconds <= 240; seconds += 5) {
    expect(trend.growth()).toBeUndefined();
    trend.observe(1_000 * seconds, () => 660 + seconds);
  }
  expect(trend.growth()).toBeCloseTo(2);
});

test("a node with many ranges reports its busiest 500, and the total of all", async () => {
  const splitAt = Array.from({ length: 600 }, (_, at) => `k${1_000 + at}`);
  const { node, world } = await World.withNode({}, { kind: "range", splitAt });
  const report = vi.spyOn(world.cadastre.client.ownership, "reportLoad");
  const { directory } = world.cadastre.client;
  const keys = [...splitAt, "k1599"];
  const routes = await Promise.all(keys.map((key) => directory.lookup({ keyspace: "kv", key })));
  await world.until(() => node.ranges().length === 601);
  for (const [at, key] of keys.entries()) {
    node.seat.guard({ keyspace: "kv", key, epoch: there(routes[at]).route.descriptor.epoch });
  }
  await world.pass(6_000);
  const [sent] = there(report.mock.calls.find(([one]) => one.nodeRequests > 0));
  expect([sent.nodeRequests, sent.ranges.length]).toEqual([601, 500]);
  expect(sent.ranges[0]?.usage.requests).toBe(2);
  expect(sent.rests).toMatchObject([{ keyspace: "kv", usage: { requests: 100 } }]);
  const load = await loadOf(world);
  expect(load.requestsPerSecond).toBe(load.nodes[0]?.requestsPerSecond);
});
