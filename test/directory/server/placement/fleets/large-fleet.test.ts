// What keeps a large fleet from overloading its cluster (decision 0113), on virtual time.
import { expect, onTestFinished, test, vi } from "vitest";
import type { ServerId } from "../../../../../src/common/base/brands.ts";
import { AGENDA_TUNING } from "../../../../../src/directory/balancer/view/agenda/agenda.ts";
import { localError } from "../../../../../src/library/client/errors.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { pass } from "../../../../kit/virtual/time.ts";
import { there } from "../../../../kit/there.ts";

const LONG = { timeout: 120_000 };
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

/** Every renewal is answered so much later. */
function slowRenewals(placed: VirtualNodes, ms: number) {
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  return vi.spyOn(ownership, "renew").mockImplementation(async (...args) => {
    const answer = await renew(...args);
    await pass(placed.cluster.clock, ms);
    return answer;
  });
}

test.each([
  { leaseMs: 10_000, most: 11 },
  { leaseMs: 4_000, most: 22 },
])("slow answers add no renewals (law 51): %j", async ({ leaseMs, most }) => {
  const placed = await VirtualNodes.with(["a"], { leaseMs });
  const renewals = slowRenewals(placed, 1_500);
  await placed.pass(32_000);
  expect(renewals.mock.calls.length).toBeLessThanOrEqual(most);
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

test.each([
  { answerMs: 0, count: 20 },
  { answerMs: 1_500, count: 4 },
])("empty load reports that fail are not repeated while renewals are late: %j", async (given) => {
  const placed = await VirtualNodes.with(["a"], { leaseMs: 10_000 });
  slowRenewals(placed, given.answerMs);
  const load = vi.spyOn(placed.client.ownership, "reportLoad").mockRejectedValue(new Error("late"));
  await placed.cluster.until(() => load.mock.calls.length > 0, 30_000);
  await placed.pass(5_500);
  load.mockClear();
  await placed.pass(100_000);
  expect(load).toHaveBeenCalledTimes(given.count);
});

test.each([
  { answerMs: 0, least: 50, most: 61 },
  { answerMs: 1_500, least: 5, most: 7 },
])(
  "a node with something to report keeps to its share while renewals are late: %j",
  async (given) => {
    const placed = new VirtualNodes();
    const { ownership } = placed.client;
    const report = ownership.reportReadiness.bind(ownership);
    const reports = vi
      .spyOn(ownership, "reportReadiness")
      .mockImplementation(async (...args) => ({ ...(await report(...args)), restMs: 0 }));
    await placed.join("a");
    slowRenewals(placed, given.answerMs);
    await placed.pass(10_000);
    reports.mockClear();
    await placed.pass(30_000);
    expect(reports.mock.calls.length).toBeGreaterThanOrEqual(given.least);
    expect(reports.mock.calls.length).toBeLessThanOrEqual(given.most);
  },
);

function refuseOneRenewal(placed: VirtualNodes, reason: "TRANSIENT" | "VIEW_TOO_OLD", afterMs = 0) {
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  return vi.spyOn(ownership, "renew").mockImplementationOnce(async (...args) => {
    await renew(...args);
    await pass(placed.cluster.clock, afterMs);
    throw localError(reason, "refused");
  });
}

test("a failed renewal does not end a node's rest", async () => {
  const placed = await VirtualNodes.with(["a"], { leaseMs: 10_000 });
  await placed.pass(10_000);
  const reports = vi.spyOn(placed.client.ownership, "reportReadiness");
  const renewals = refuseOneRenewal(placed, "TRANSIENT");
  await placed.pass(10_000);
  expect(renewals.mock.calls.length).toBeGreaterThan(2);
  expect(reports).not.toHaveBeenCalled();
});

test.each([
  { afterMs: 0, restarts: 1 },
  { afterMs: 1_500, restarts: 0 },
])("a view that is too old waits for a late server's next frame: %j", async (given) => {
  // The refusal is made up, so a watch with sparse progress would see no reason for a frame.
  const placed = await VirtualNodes.with(["a"], { leaseMs: 60_000 });
  await placed.pass(10_000);
  const watches = vi.spyOn(placed.client, "watch");
  refuseOneRenewal(placed, "VIEW_TOO_OLD", given.afterMs);
  await placed.pass(15_000);
  expect(watches).toHaveBeenCalledTimes(given.restarts);
  expect(placed.events).toEqual([]);
});

test.each([
  { count: 101, data: "none", isPaced: true },
  { count: 101, data: "local", isPaced: true },
  { count: 100, data: "none", isPaced: false },
] as const)("after an outage, ranges go to 16 nodes at a time: %j", LONG, async (given) => {
  const placed = await fleetOf(given.count);
  // Small keyspaces are dealt out in turns, so each node's ranges lie all over the key space.
  for (const name of ["kv", "more"])
    await placed.create({ partitions: 900, leaseMs: 10_000, data: given.data }, name);
  await placed.cluster.until(() => servedBy(placed) >= 1_800, 20_000);
  const { ownership } = placed.client;
  const sessions = () =>
    there(placed.cluster.core(1 as ServerId).groups.shards.get(SHARD)).state.sessions.toValues();
  const ownerCount = () =>
    sessions().filter(({ held }) => [...held.values()].some(({ size }) => size > 0)).length;
  const away = () => Promise.reject(localError("TRANSIENT", "cut off"));
  const renew = ownership.renew.bind(ownership);
  const renewals = vi.spyOn(ownership, "renew").mockImplementation((request, options) => {
    const hasSession = sessions().some(({ nodeId }) => nodeId === request.owner.nodeId);
    return hasSession ? away() : renew(request, options);
  });
  const [open, healed] = [
    ownership.openSession.bind(ownership),
    pass(placed.cluster.clock, 15_000),
  ];
  vi.spyOn(ownership, "openSession").mockImplementation((...args) =>
    healed.then(() => open(...args)),
  );
  await placed.pass(14_900);
  expect(sessions()).toEqual([]);
  // All nodes are back, and none confirms a grant yet.
  await placed.cluster.until(() => ownerCount() > 0, 10_000);
  await placed.pass(3_000);
  if (given.isPaced) expect(ownerCount()).toBeLessThanOrEqual(16);
  else expect(ownerCount()).toBeGreaterThan(16);
  renewals.mockRestore();
  const servedCount = () => Object.values(placed.counts()).reduce((a, b) => a + b, 0);
  await placed.cluster.until(() => servedCount() === 1_800, 15_000);
});

test.each([
  { killed: 1, takers: 60 },
  { killed: 40, takers: 16 },
])("only a large failover waits for the nodes that take over: %j", LONG, async (given) => {
  const placed = await fleetOf(101);
  await placed.create({ partitions: 6_060, leaseMs: 10_000 });
  await placed.cluster.until(() => servedBy(placed) >= 6_060, 20_000);
  const { keyspaces, ownership } = placed.client;
  await placed.run(keyspaces.updateKeyspace({ keyspace: "kv", placement: "manual" }));
  for (let at = 0; at < given.killed; at++) await placed.kill(`n${at}`);
  await placed.pass(12_000);
  vi.spyOn(ownership, "renew").mockReturnValue(NEVER);
  await placed.run(keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  await placed.pass(2_000);
  const owners = (await placed.ranges()).flatMap(({ descriptor }) => descriptor.owner ?? []);
  const counts = [...placed.nodes.keys()].map(
    (id) => owners.filter(({ nodeId }) => nodeId === id).length,
  );
  const takers = counts.filter((count) => count > 60);
  expect(takers).toHaveLength(given.takers);
  // Each gets all that it lacks at once.
  expect(new Set(takers)).toEqual(new Set([Math.max(61, Math.floor(6_060 / counts.length))]));
});

test(
  "a large outage holds up no ordinary failover, and says why its ranges wait",
  LONG,
  async () => {
    const placed = await fleetOf(101);
    await placed.create({ partitions: 101, leaseMs: 10_000 }, "small");
    await placed.cluster.until(() => servedBy(placed) >= 101, 20_000);
    const { state } = there(placed.cluster.core(1 as ServerId).groups.shards.get(SHARD));
    const small = there(state.keyspaces.toValues()[0]);
    const { ownership } = placed.client;
    const renew = ownership.renew.bind(ownership);
    // Whoever is granted anything confirms it only after 4.9 s.
    vi.spyOn(ownership, "renew").mockImplementation(async (request, options) => {
      const { changes = [] } = state.sessions.get(request.owner.nodeId) ?? {};
      if (changes.length > 0) await pass(placed.cluster.clock, 4_900);
      return renew(request, options);
    });
    await placed.kill("n99");
    await placed.create({ partitions: 10_000, leaseMs: 10_000 });
    await placed.cluster.until(() => small.unownedCount > 0, 11_000);
    await placed.cluster.until(() => small.unownedCount === 0, 300);
    const { rangeId } = there((await placed.ranges()).at(-1)).descriptor;
    const explained = await placed.run(ownership.explainRange({ rangeId }));
    expect(JSON.stringify(explained)).toContain("may have to wait its turn");
  },
);

test("the nodes that take over in one small keyspace do so in the others too", LONG, async () => {
  const placed = await fleetOf(101);
  const names = Array.from({ length: 30 }, (_, at) => `k${at}`);
  for (const name of names) await placed.create({ partitions: 40, placement: "manual" }, name);
  const { state } = there(placed.cluster.core(1 as ServerId).groups.shards.get(SHARD));
  const unownedCount = () =>
    state.keyspaces.toValues().reduce((sum, one) => sum + one.unownedCount, 0);
  const { keyspaces, ownership } = placed.client;
  vi.spyOn(ownership, "renew").mockReturnValue(NEVER);
  const updates = names.map((keyspace) =>
    keyspaces.updateKeyspace({ keyspace, placement: "auto" }),
  );
  await placed.run(Promise.all(updates));
  await placed.cluster.until(() => unownedCount() < 1_200, 2_000);
  expect(unownedCount()).toBe(1_200 - 30 * 16);
});

test.each([
  { asIfSessions: 2, readsMin: 38, readsMax: 41 },
  { asIfSessions: 1_000, readsMin: 8, readsMax: 11 },
])("an idle leader reads its nodes' health less often in a large fleet: %j", async (given) => {
  const { msPerSession } = AGENDA_TUNING;
  Object.assign(AGENDA_TUNING, { msPerSession: given.asIfSessions / 2 });
  onTestFinished(() => void Object.assign(AGENDA_TUNING, { msPerSession }));
  const placed = await VirtualNodes.with(["a", "b"], { leaseMs: 10_000 });
  await placed.pass(20_000);
  const { shards } = placed.cluster.core(await placed.cluster.leader(SHARD)).groups;
  const reads = vi.spyOn(there(shards.get(SHARD)).state.sessions, "toValues");
  await placed.pass(10_000);
  expect(reads.mock.calls.length).toBeGreaterThanOrEqual(given.readsMin);
  expect(reads.mock.calls.length).toBeLessThanOrEqual(given.readsMax);
});
