// What keeps a large fleet from overloading its cluster (decision 0092), on virtual time.
import { expect, test, vi } from "vitest";
import { createServerCore } from "../../../src/directory/server/process/server-core.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { pass } from "../../kit/virtual/time.ts";

const NEVER = new Promise<never>(() => {});

async function fleetOf(count: number, capacityOf = (_at: number) => 1) {
  const placed = new VirtualNodes();
  for (let at = 0; at < count; at++) await placed.join(`n${at}`, { capacity: capacityOf(at) });
  await placed.pass(1_000);
  return placed;
}

const servedBy = (placed: VirtualNodes) => placed.events.filter((one) => one.endsWith("+")).length;

test("a new map reaches a large fleet in few batches, and needs no hand-over after", async () => {
  const placed = await fleetOf(40, (at) => 1 + (at % 2));
  const accept = vi.spyOn(placed.client.ownership, "accept");
  await placed.create({ partitions: 4_000, leaseMs: 10_000 });
  await placed.cluster.until(() => servedBy(placed) >= 4_000, 10_000);
  await placed.pass(5_000);
  expect(placed.events).toHaveLength(4_000);
  expect(accept.mock.calls.length).toBeLessThanOrEqual(60);
  for (const [id, count] of Object.entries(placed.counts()))
    expect(Math.abs(count - (4_000 / 60) * (1 + (Number(id.slice(1)) % 2)))).toBeLessThan(1);
  const owners = (await placed.ranges()).map(({ descriptor }) => descriptor.owner?.nodeId);
  expect(new Set(owners.slice(0, 4)).size).toBe(4);
});

test("only 16 nodes take over a new map at once, and silent ones hold it up for 5 s", async () => {
  const placed = await fleetOf(48);
  vi.spyOn(placed.client.ownership, "renew").mockReturnValue(NEVER);
  await placed.create({ partitions: 4_800, leaseMs: 10_000 });
  const ownerCount = async () =>
    new Set((await placed.ranges()).flatMap(({ descriptor }) => descriptor.owner?.nodeId ?? []))
      .size;
  await placed.pass(1_000);
  const startMs = placed.cluster.clock.nowMs();
  expect(await ownerCount()).toBe(16);
  while ((await ownerCount()) === 16) await placed.pass(250);
  expect(await ownerCount()).toBeLessThanOrEqual(32);
  expect(placed.cluster.clock.nowMs() - startMs).toBeGreaterThan(4_000);
  expect(placed.cluster.clock.nowMs() - startMs).toBeLessThan(5_000);
});

test("the nodes of a large fleet renew at a new leader first, and report later", async () => {
  const placed = new VirtualNodes();
  const { ownership } = placed.client;
  const report = ownership.reportReadiness.bind(ownership);
  // As the leader of a thousand nodes answers.
  const reports = vi
    .spyOn(ownership, "reportReadiness")
    .mockImplementation(async (...args) => ({ ...(await report(...args)), nextReportMs: 5_000 }));
  for (const id of ["a", "b", "c"]) await placed.join(id);
  await placed.pass(15_000);
  reports.mockClear();
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.cluster.leader(SHARD);
  await placed.pass(4_400);
  expect(reports).not.toHaveBeenCalled();
  await placed.pass(5_000);
  expect(new Set(reports.mock.calls.map(([{ owner }]) => owner.nodeId)).size).toBe(3);
});

test.each([
  { patienceMs: undefined, leaseMs: 10_000, least: 25, most: 35 },
  { patienceMs: 3_000, leaseMs: 10_000, least: 9, most: 12 },
  { patienceMs: 3_000, leaseMs: 4_000, least: 65, most: 80 },
])("slow answers add renewals, unless a crowded server can wait: %j", async (given) => {
  const patienceMs = () => given.patienceMs;
  const placed = await VirtualNodes.with(
    ["a"],
    { leaseMs: given.leaseMs },
    { coreOf: () => (options) => createServerCore({ ...options, patienceMs }) },
  );
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  const renewals = vi.spyOn(ownership, "renew").mockImplementation(async (...args) => {
    const answer = await renew(...args);
    await pass(placed.cluster.clock, 1_500);
    return answer;
  });
  await placed.pass(32_000);
  expect(renewals.mock.calls.length).toBeGreaterThanOrEqual(given.least);
  expect(renewals.mock.calls.length).toBeLessThanOrEqual(given.most);
  expect(placed.events).toEqual([]);
});

test("a node that has never had load sends one empty report, and then rests", async () => {
  const placed = new VirtualNodes();
  const load = vi.spyOn(placed.client.ownership, "reportLoad");
  await placed.pass(30_000);
  await placed.join("a");
  await placed.pass(29_000);
  expect(load).toHaveBeenCalledTimes(1);
});
