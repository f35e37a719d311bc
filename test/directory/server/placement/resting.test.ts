// Idle nodes rest from their reports (decision 0090), with whole servers on virtual time.
import { expect, test, vi } from "vitest";
import type { ListKeyspacesAnswer } from "../../../../src/common/wire/api.ts";
import { SHARD, type VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";

/** Three nodes with four ranges each, which have been idle for a while. */
async function idle(idleMs = 5_000, options: VirtualClusterOptions = {}) {
  const placed = new VirtualNodes(options);
  const sick = new Set<string>();
  for (const id of ["a", "b", "c"]) await placed.join(id, { isHealthy: () => !sick.has(id) });
  await placed.create({ leaseMs: 10_000 });
  await placed.until({ a: 4, b: 4, c: 4 });
  await placed.pass(idleMs);
  const readiness = vi.spyOn(placed.client.ownership, "reportReadiness");
  const load = vi.spyOn(placed.client.ownership, "reportLoad");
  const reporters = (spy: typeof readiness | typeof load): Set<string> =>
    new Set(spy.mock.calls.map(([{ owner }]) => owner.nodeId));
  return { load, placed, readiness, reporters, sick };
}

test("an idle node makes a few reports a minute, and stays known to the leader", async () => {
  const { load, placed, readiness } = await idle(65_000);
  await placed.pass(60_000);
  expect(readiness.mock.calls.length).toBeLessThanOrEqual(3);
  expect(load.mock.calls.length).toBeLessThanOrEqual(3 * 3);
  const { nodes } = await placed.run(placed.client.ownership.getLoad({ keyspace: "kv" }));
  expect(nodes).toHaveLength(3);
});

test("a resting node hears of an ask at once, and the others are left alone", async () => {
  const { placed, readiness } = await idle(20_000);
  await placed.run(placed.client.ownership.drainNode({ nodeId: "a" }));
  await placed.cluster.until(() => readiness.mock.calls.length > 0, 300);
  expect(readiness.mock.calls.map(([{ owner }]) => owner.nodeId)).toEqual(["a"]);
  await placed.until({ b: 6, c: 6 }, 1_000);
  const states = readiness.mock.calls.flatMap(([{ handOvers }]) => handOvers);
  expect(new Set(states.map(({ askId }) => askId)).size).toBe(4);
});

test("a new leader hears from every resting node at once, and they rest again", async () => {
  const { load, placed, readiness, reporters } = await idle(65_000);
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.cluster.leader(SHARD);
  await placed.pass(2_500);
  expect(reporters(readiness).size).toBe(3);
  await placed.pass(5_000);
  expect(reporters(load).size).toBe(3);
  // The two remaining servers may yet spread their leaderships.
  await placed.pass(20_000);
  readiness.mockClear();
  await placed.pass(20_000);
  expect(readiness.mock.calls.length).toBe(0);
});

test("a resting node that falls sick is relieved by resting ones within seconds", async () => {
  const { placed, sick } = await idle();
  sick.add("a");
  await placed.until({ b: 6, c: 6 }, 5_000);
});

test("a node whose watch is silent rests for only 5 s at a time", async () => {
  const placed = await VirtualNodes.with([], { leaseMs: 10_000 });
  const watch = placed.client.watch.bind(placed.client);
  let isSilent = false;
  vi.spyOn(placed.client, "watch").mockImplementation(async function* (...args) {
    for await (const frame of watch(...args)) if (!isSilent) yield frame;
  });
  await placed.join("a");
  await placed.pass(10_000);
  const readiness = vi.spyOn(placed.client.ownership, "reportReadiness");
  isSilent = true;
  // The last frame has announced a pause of 20 s.
  await placed.pass(24_000);
  readiness.mockClear();
  await placed.pass(30_000);
  expect(readiness.mock.calls.length).toBeOneOf([5, 6]);
});

test("a node whose renewals go unanswered sends no load reports", async () => {
  const { load, placed } = await idle();
  for (const id of placed.cluster.ids) placed.cluster.crash(id);
  await placed.pass(7_000);
  load.mockClear();
  await placed.pass(15_000);
  expect(load.mock.calls.length).toBe(0);
});

test("after a grant, a node with a health check reads that keyspace's record alone", async () => {
  const placed = await VirtualNodes.with([]);
  for (const name of ["x", "y", "z"]) await placed.create({ placement: "manual" }, name);
  await placed.join("a", { isHealthy: () => true });
  const list = vi.spyOn(placed.client.keyspaces, "listKeyspaces");
  await placed.until({ a: 12 });
  const answers = await Promise.all(
    list.mock.results.map(({ value }) => value as Promise<ListKeyspacesAnswer>),
  );
  const names = answers.flatMap(({ keyspaces }) => keyspaces.map(({ name }) => name));
  expect(new Set(names)).toEqual(new Set(["kv"]));
});
