// The leader holds log time while every node of a shard is silent (law 59), on virtual time.
import { expect, test, vi } from "vitest";
import { AWAITED_MS } from "../../../../../src/directory/server/groups/silence.ts";
import { WAIT, SHARD } from "../../../../kit/virtual/cluster.ts";
import { LEASE_MS, VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { there } from "../../../../kit/there.ts";
import { Site } from "../../../../sim/gray/overload/site.ts";
import { HOLD_MS_MAX, GRACE_MS } from "../../../../../src/common/base/time/lease-timing.ts";
import { freshId } from "../../../../kit/virtual/calls.ts";
import { pass } from "../../../../kit/virtual/time.ts";

async function stalledSite(stallMs: number) {
  const site = new Site(1, { nodeCount: 6, scale: 1, hasTls: false, periodMs: 100 });
  await site.start(0.01);
  const { cluster, leader } = site.servers;
  const shard = there(cluster.core(there(leader)).groups.shards.get(SHARD));
  const grantCount = shard.counts.grants().count;
  for (const { clock } of site.nodes) clock.pause();
  await site.pass(stallMs);
  return { site, shard, newGrants: () => shard.counts.grants().count - grantCount };
}

const heldMs = ({ cluster }: VirtualNodes): number =>
  cluster.runningIds.reduce((ms, id) => ms + cluster.core(id).groups.heldTime.heldMs, 0);

const ownedCount = async (placed: VirtualNodes): Promise<number> =>
  (await placed.ranges()).filter(({ descriptor }) => descriptor.owner).length;

/** Its nodes have been dead for several leases. */
async function deadFleet(ids = ["a"]): Promise<VirtualNodes> {
  const placed = await VirtualNodes.with(ids);
  await placed.pass(GRACE_MS);
  for (const id of ids) await placed.kill(id);
  await placed.pass(20_000);
  expect(await ownedCount(placed)).toBe(12);
  return placed;
}

test("a stalled fleet is served again at once, without a grant, and is named meanwhile", async () => {
  const { newGrants, shard, site } = await stalledSite(40_000);
  const problems = await site.problems();
  expect(problems.map(({ kind }) => kind)).toEqual([
    "noRenewals",
    ...site.nodes.map(() => "nodeSilent"),
  ]);
  expect(problems[0]).toMatchObject({ severity: "critical", subject: "1" });
  for (const { clock } of site.nodes) clock.resume();
  await site.pass(300);
  expect([site.lapses.length, site.servedCount]).toEqual([site.rangeCount, site.rangeCount]);
  expect(shard.silence.isHeld).toBe(false);
  await site.pass(20_000);
  expect([newGrants(), shard.counts.leaseExpiries, await site.problems()]).toEqual([0, 0, []]);
});

test("when half of a fleet returns, the others are awaited for 5 s and their leases", async () => {
  const { newGrants, shard, site } = await stalledSite(20_000);
  for (const [at, { clock }] of site.nodes.entries()) clock[at < 3 ? "resume" : "kill"]();
  await site.pass(AWAITED_MS - 200);
  expect([...there(shard.silence.missingIds)]).toEqual(["n3", "n4", "n5"]);
  expect(new Set((await site.problems()).map(({ kind }) => kind))).toEqual(new Set(["nodeSilent"]));
  expect(await site.pass(5_700, () => site.servedCount === site.rangeCount)).toBe(true);
  expect(newGrants()).toBe(site.rangeCount / 2);
});

test("nodes that trickle back do not stretch the hold", async () => {
  const { shard, site } = await stalledSite(20_000);
  for (const { clock } of site.nodes.slice(0, 3)) {
    clock.resume();
    await site.pass(1_800);
  }
  expect(shard.silence.isHeld).toBe(false);
});

test("nodes that return more slowly than the hold lasts still get their own ranges", async () => {
  const { shard, site } = await stalledSite(20_000);
  for (const { clock } of site.nodes) {
    clock.resume();
    await site.pass(3_000);
  }
  expect(shard.counts.leaseExpiries).toBeGreaterThan(0);
  expect([site.servedCount, site.moves, await site.problems()]).toEqual([site.rangeCount, [], []]);
});

test("a hold ends after a minute, and the fleet then gets its ranges by grants", async () => {
  const { newGrants, shard, site } = await stalledSite(HOLD_MS_MAX);
  expect(shard.counts.leaseExpiries).toBe(0);
  await site.pass(10_500);
  expect(shard.counts.leaseExpiries).toBe(site.rangeCount);
  for (const { clock } of site.nodes) clock.resume();
  expect(await site.pass(2_000, () => newGrants() === site.rangeCount)).toBe(true);
  expect(site.moves).toEqual([]);
});

test("a new leader holds no time, and still knows who is missing", async () => {
  const placed = await VirtualNodes.with(["a", "b"], { leaseMs: 10_000 });
  for (const id of ["a", "b"]) await placed.kill(id);
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  const { shards } = placed.cluster.core(await placed.cluster.leader(SHARD)).groups;
  await placed.pass(5_500);
  expect([shards.get(SHARD)?.silence.missingIds, heldMs(placed)]).toEqual([new Set("ab"), 0]);
});

test("a new leader does not go on with the hold", async () => {
  const placed = await deadFleet();
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.pass(8_000);
  expect([await ownedCount(placed), heldMs(placed)]).toEqual([0, 0]);
});

test.each([
  { what: "a new node", address: "b:1", leftMs: LEASE_MS / 2 },
  { what: "a new node at the same address", address: "a:1", leftMs: 8_500 },
])("$what waits only for what was left when the hold began", async ({ address, leftMs }) => {
  const placed = await deadFleet();
  const startMs = placed.cluster.clock.nowMs();
  await placed.join("b", { address });
  await placed.until({ b: 12 });
  expect(placed.cluster.clock.nowMs() - startMs).toBeLessThan(leftMs + 1_000);
});

test("an attempt to take the id over with an empty directory ends the hold", async () => {
  const placed = await deadFleet();
  await expect(placed.join("a", { dataDir: "empty" })).rejects.toThrow("still has a session");
  await placed.pass(8_600);
  await placed.join("a", { dataDir: "empty" });
  await placed.until({ a: 12 });
});

test.each([1, 2, 3])(
  "a refused deletion ends the hold, whichever server is asked: %i",
  async (id) => {
    const placed = await deadFleet();
    const request = { requestId: freshId(), keyspace: "kv", force: false };
    const refused = await placed.run(placed.cluster.at(id).keyspaces.deleteKeyspace(request, WAIT));
    expect(refused).toMatchObject({ error: { reason: "LEASE_HELD" } });
    await placed.pass(LEASE_MS / 2 + 200);
    expect(await ownedCount(placed)).toBe(0);
  },
);

test("after a hold, the nodes that are not back stay silent and get no range", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c"], { leaseMs: 10_000 });
  await placed.pass(GRACE_MS);
  for (const id of ["a", "b", "c"]) await placed.kill(id);
  await placed.pass(30_000);
  await placed.create({ leaseMs: 10_000 }, "more");
  await placed.join("d");
  await placed.until({ d: 12 }, 1_000);
  const { nodes } = await placed.run(placed.client.directory.getVerdict({}));
  expect(nodes.map(({ state }) => state)).toEqual(["silent", "silent", "silent", "up"]);
});

test("a node that dies just after a hold fails over within its lease", async () => {
  const placed = await VirtualNodes.with(["a", "b", "c"]);
  await placed.pass(GRACE_MS);
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  const thawed = pass(placed.cluster.clock, LEASE_MS);
  vi.spyOn(ownership, "renew").mockImplementation((...args) => thawed.then(() => renew(...args)));
  await placed.pass(LEASE_MS + 300);
  expect(heldMs(placed)).toBeGreaterThan(0);
  await placed.kill("c");
  await placed.until({ a: 6, b: 6 }, LEASE_MS + 300);
});

test("the held time counts toward the reassignment delay", async () => {
  const placed = await VirtualNodes.with(["a"], { reassignAfterMs: 20_000 });
  await placed.kill("a");
  await placed.pass(30_000);
  await placed.join("b");
  await placed.until({ b: 12 }, LEASE_MS);
});

test.each([
  "node remove a --yes",
  "node drain a",
  "release --node a --all --yes",
  "keyspace update kv --placement manual",
])("`%s` ends the hold", async (line) => {
  const placed = await deadFleet(["a", "b"]);
  await placed.cli(line);
  await placed.pass(100);
  const before = heldMs(placed);
  await placed.pass(20_000);
  expect([before > 15_000, heldMs(placed)]).toEqual([true, before]);
});

test("a dead owner fails over within its lease while a node without ranges renews", async () => {
  const placed = await VirtualNodes.with(["a"], { partitions: 12 });
  await placed.pass(GRACE_MS);
  await placed.join("b");
  await placed.kill("a");
  await placed.until({ b: 12 }, LEASE_MS + 300);
  expect(heldMs(placed)).toBe(0);
});

test("neither a sound fleet with short and long leases nor one without any is silent", async () => {
  const placed = new VirtualNodes();
  await placed.join("empty");
  await placed.kill("empty");
  await placed.pass(15_000);
  await placed.create({ leaseMs: 60_000 });
  await placed.create({ leaseMs: 1_000 }, "short");
  await placed.join("slow", { keyspaces: ["kv"] });
  await placed.pass(45_000);
  await placed.join("quick", { keyspaces: ["short"] });
  await placed.pass(15_000);
  await placed.kill("quick");
  await placed.pass(60_000);
  expect([placed.counts(), heldMs(placed)]).toEqual([{ slow: 12 }, 0]);
});

test("a shard is held by itself", async () => {
  const placed = new VirtualNodes({ count: 1, shards: 2 });
  await placed.join("a");
  await placed.create();
  await placed.until({ a: 12 });
  await placed.kill("a");
  await placed.pass(30_000);
  const { shards } = placed.cluster.core(there(placed.cluster.ids[0])).groups;
  const sessions = [...shards.values()].map(({ state }) => [
    state.rangesById.size,
    state.sessions.size,
  ]);
  expect(sessions.toSorted(([a], [b]) => a - b)).toEqual([
    [0, 0],
    [12, 1],
  ]);
});
