// The grants of a new map or a large outage leave as fast as their nodes accept them (law 59).
import { expect, onTestFinished, test, vi } from "vitest";
import { WINDOW_TUNING } from "../../../../../src/directory/server/features/placement/grant-window.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { pass } from "../../../../kit/virtual/time.ts";
import { there } from "../../../../kit/there.ts";
import { Readiness } from "../../../../../src/directory/balancer/observe/readiness/readiness.ts";

const NEVER = new Promise<never>(() => {});
const { forgetMs, nodesMin } = WINDOW_TUNING;

/** A fleet, and a map with so many ranges for each node that nobody places yet. */
async function fleetOf(count: number, each = 20, serverCount = 1) {
  const placed = new VirtualNodes({ count: serverCount });
  for (let at = 0; at < count; at++) await placed.join(`n${at}`);
  await placed.create({ partitions: count * each, leaseMs: 10_000, placement: "manual" });
  await placed.pass(4_000);
  const { clock } = placed.cluster;
  const { keyspaces, ownership } = placed.client;
  const state = () =>
    there(placed.cluster.core(there(placed.cluster.runningIds[0])).groups.shards.get(SHARD)).state;
  const accept = ownership.accept.bind(ownership);
  const accepts = vi.spyOn(ownership, "accept");
  return {
    placed,
    accepts,
    state,
    place: (placement: "auto" | "manual" = "auto") =>
      placed.run(keyspaces.updateKeyspace({ keyspace: "kv", placement })),
    ownerIds: () =>
      state()
        .sessions.toValues()
        .flatMap(({ held, nodeId }) => (held.toValues().some(({ size }) => size) ? nodeId : [])),
    served: () => Object.values(placed.counts()).reduce((a, b) => a + b, 0),
    delayAccepts: (msOf: (at: number) => number) =>
      accepts.mockImplementation(async (request, options) => {
        const ms = msOf(Number(request.owner.nodeId.slice(1)));
        await (ms === Infinity ? NEVER : pass(clock, ms));
        return accept(request, options);
      }),
  };
}

test("a new map is served by a large fleet within a second, evenly and in few calls", async () => {
  const { accepts, place, placed, served } = await fleetOf(200, 30);
  await place();
  await placed.cluster.until(() => served() === 6_000, 1_000);
  await placed.pass(10_000);
  expect(new Set(Object.values(placed.counts()))).toEqual(new Set([30]));
  expect(placed.events).toHaveLength(6_000);
  expect(accepts.mock.calls.length).toBeLessThanOrEqual(205);
});

test.each([
  { count: 100, reached: 100 },
  { count: 101, reached: nodesMin },
])("until a node accepts, the window of a large fleet stays small: %j", async (given) => {
  const { delayAccepts, ownerIds, place, placed } = await fleetOf(given.count);
  delayAccepts(() => Infinity);
  await place();
  await placed.pass(forgetMs - 500);
  expect(ownerIds()).toHaveLength(given.reached);
  await placed.pass(1_000);
  expect(ownerIds()).toHaveLength(Math.min(given.count, 2 * given.reached));
});

test("nodes that got their ranges together do not go on reporting together", async () => {
  const { place, placed, served } = await fleetOf(120);
  await place();
  await placed.cluster.until(() => served() === 2_400);
  await placed.pass(30_000);
  const reports = vi.spyOn(placed.client.ownership, "reportReadiness");
  await placed.pass(23_000);
  expect(Math.abs(reports.mock.calls.length - 60)).toBeLessThan(20);
});

test("nodes that are all slow to accept do not keep the window small", async () => {
  const { delayAccepts, place, placed, served } = await fleetOf(240);
  delayAccepts(() => 1_000);
  await place();
  await placed.cluster.until(() => served() === 4_800, 4_800);
});

test("a queue of accepts keeps the window near what is accepted in half a second", async () => {
  const { delayAccepts, place, placed, served } = await fleetOf(300);
  const { clock } = placed.cluster;
  // The accepts are served one after the other, 50 in a second.
  let [busyUntilMs, longestMs] = [0, 0];
  delayAccepts(() => {
    busyUntilMs = Math.max(busyUntilMs, clock.nowMs()) + 20;
    longestMs = Math.max(longestMs, busyUntilMs - clock.nowMs());
    return busyUntilMs - clock.nowMs();
  });
  await place();
  await placed.cluster.until(() => served() === 6_000, 7_000);
  expect(longestMs).toBeLessThan(1_000);
});

test("nodes that never accept do not hold the window shut", async () => {
  const { delayAccepts, place, placed, served } = await fleetOf(240);
  delayAccepts((at) => (at % 4 === 0 ? 10 : Infinity));
  await place();
  await placed.cluster.until(() => served() === 1_200, forgetMs - 500);
});

test("an ordinary failover passes the queue, whose ranges say why they wait", async () => {
  const { delayAccepts, place, placed, state } = await fleetOf(120);
  await placed.create({ partitions: 120, leaseMs: 10_000 }, "small");
  const small = there(state().keyspaces.toValues()[1]);
  await placed.cluster.until(() => small.unownedCount === 0, 1_000);
  await placed.pass(1_000);
  delayAccepts(() => Infinity);
  await placed.kill("n99");
  await place();
  await placed.cluster.until(() => small.unownedCount > 0, 11_000);
  await placed.cluster.until(() => small.unownedCount === 0, 300);
  const { rangeId } = there(
    (await placed.ranges()).findLast((one) => !one.descriptor.owner),
  ).descriptor;
  const explained = await placed.run(placed.client.ownership.explainRange({ rangeId }));
  expect(JSON.stringify(explained)).toContain("may have to wait its turn");
});

test("a node that is drained or dies gets none of the grants that waited for it", async () => {
  const { delayAccepts, ownerIds, place, placed, served, state } = await fleetOf(120);
  delayAccepts(() => Infinity);
  await place();
  await placed.pass(300);
  const idle = [...placed.nodes.keys()].filter((id) => !ownerIds().includes(id));
  const [drainedId, deadId] = [there(idle[0]), "n99"];
  await placed.run(placed.client.ownership.drainNode({ nodeId: drainedId }));
  await placed.kill(deadId);
  await placed.pass(7_000);
  delayAccepts(() => 0);
  const everIds = new Set<string>();
  await placed.cluster.until(() => {
    for (const id of ownerIds()) everIds.add(id);
    return state().keyspaces.toValues()[0]?.unownedCount === 0;
  }, 10_000);
  expect([everIds.has(drainedId), everIds.has(deadId), served() > 0]).toEqual([false, false, true]);
});

test("a range goes back to an owner that returns while its grant waits (law 35)", async () => {
  const { delayAccepts, place, placed, served, state } = await fleetOf(110, 40);
  const keyspace = there(state().keyspaces.toValues()[0]);
  await place();
  await placed.cluster.until(() => served() === 4_400);
  const ids = [...placed.nodes.keys()].slice(0, 40);
  await place("manual");
  for (const id of ids) await placed.kill(id);
  await placed.pass(11_000);
  delayAccepts(() => 2_000);
  await place();
  await placed.pass(300);
  for (const id of ids) await placed.join(id);
  const { unownedCount } = keyspace;
  expect(unownedCount).toBeGreaterThan(1_000);
  await placed.cluster.until(() => keyspace.unownedCount === 0);
  const counts = ids.map((id) => state().sessions.get(id)?.held.toValues()[0]?.size ?? 0);
  expect(counts.reduce((a, b) => a + b)).toBe(unownedCount);
});

test("a node that falls sick gets none of the grants that waited for it (law 39)", async () => {
  const { delayAccepts, place, placed, state } = await fleetOf(120);
  delayAccepts(() => Infinity);
  await place();
  await placed.pass(300);
  const sick = { state: "sick", room: 0, isServing: false, reportAgeMs: 0 };
  const fitness = Reflect.get(Readiness.prototype, "fitness");
  const spy = vi.spyOn(Readiness.prototype, "fitness").mockImplementation(function (...args) {
    return args[2] === "n99" ? sick : fitness.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
  delayAccepts(() => 0);
  const keyspace = there(state().keyspaces.toValues()[0]);
  await placed.cluster.until(() => keyspace.unownedCount === 0);
  expect(state().sessions.get("n99")?.held.size).toBe(0);
});

test("a keyspace that becomes manual gets none of the grants that waited", async () => {
  const { delayAccepts, ownerIds, place, placed } = await fleetOf(120);
  delayAccepts(() => 1_000);
  await place();
  await placed.pass(300);
  await place("manual");
  await placed.pass(8_000);
  expect(ownerIds()).toHaveLength(nodesMin);
});

test("a new leader plans the grants again that waited at the old one", async () => {
  const { delayAccepts, ownerIds, place, placed, served } = await fleetOf(120, 20, 3);
  delayAccepts(() => 1_000);
  await place();
  await placed.pass(500);
  expect(ownerIds()).toHaveLength(nodesMin);
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.cluster.until(() => served() === 2_400, 10_000);
  expect(new Set(Object.values(placed.counts()))).toEqual(new Set([20]));
});
