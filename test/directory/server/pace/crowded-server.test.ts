// What servers do differently while one of them is crowded with clients (decision 0092).
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { WatchTable } from "../watch/watch-table.ts";

async function withCrowdedLeader(leaseMs: number) {
  const crowded = new Set<ServerId>();
  const coreOf = (id: ServerId): typeof createServerCore => {
    const patienceMs = () => (crowded.has(id) ? 3_000 : undefined);
    return (options) => createServerCore({ ...options, patienceMs });
  };
  const placed = new VirtualNodes({ coreOf });
  await placed.create({ leaseMs }, "demo");
  // Without a lease the shard would be idle, and its followers would wait longer.
  await placed.join("a");
  await placed.pass(20_000);
  const { cluster } = placed;
  const leader = await cluster.leader(SHARD);
  crowded.add(leader);
  await placed.pass(2_000);
  const isReplaced = () =>
    cluster.runningIds.some(
      (id) => id !== leader && cluster.core(id).groups.shards.get(SHARD)?.access.isLeader,
    );
  const msUntilReplaced = async () => {
    const startMs = cluster.clock.nowMs();
    await cluster.until(isReplaced);
    return cluster.clock.nowMs() - startMs;
  };
  return { cluster, crowded, leader, msUntilReplaced };
}

test.each([
  { leaseMs: 10_000, calmMs: 0, least: 1_400, most: 2_200 },
  { leaseMs: 4_000, calmMs: 0, least: 0, most: 1_200 },
  { leaseMs: 10_000, calmMs: 25_000, least: 1_400, most: 2_200 },
  { leaseMs: 10_000, calmMs: 35_000, least: 0, most: 1_200 },
])("a silent leader that was crowded gets the time that leases can spare: %j", async (given) => {
  const { cluster, crowded, leader, msUntilReplaced } = await withCrowdedLeader(given.leaseMs);
  crowded.clear();
  await cluster.clock.advance(given.calmMs);
  cluster.freeze(leader);
  const ms = await msUntilReplaced();
  expect(ms).toBeGreaterThan(given.least);
  expect(ms).toBeLessThan(given.most);
});

test("a crowded leader that is killed is replaced at once", async () => {
  const { cluster, leader, msUntilReplaced } = await withCrowdedLeader(10_000);
  cluster.crash(leader);
  expect(await msUntilReplaced()).toBeLessThan(500);
});

test("a crowded server that is cut off keeps its watches for its patience longer", async () => {
  const { cluster, leader } = await withCrowdedLeader(10_000);
  const watcher = new WatchTable(cluster);
  watcher.attach(leader);
  await watcher.take();
  cluster.cutOff(leader);
  const startMs = cluster.clock.nowMs();
  await expect(watcher.reach(Number.MAX_SAFE_INTEGER as Revision)).rejects.toThrow(/cut off/);
  expect(cluster.clock.nowMs() - startMs).toBeGreaterThan(4_000);
  expect(cluster.clock.nowMs() - startMs).toBeLessThanOrEqual(6_000);
});
