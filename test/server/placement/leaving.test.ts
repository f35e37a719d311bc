// What a clean stop leaves behind: no session, no problem in `status`, and in the end no name.
import { expect, test } from "vitest";
import { COPIES_VERSION } from "../../../src/common/base/cluster-version.ts";
import { NODES_MAX } from "../../../src/directory/machine/root/nodes.ts";
import {
  ABSENT_MS_MIN,
  FORGET_LEFT_AFTER_MS,
} from "../../../src/directory/server/features/nodes/forgetting.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../there.ts";

const ONE_SERVER = { count: 1 };

async function nodeIds(placed: VirtualNodes): Promise<string[]> {
  const { nodes } = await placed.run(placed.client.directory.listNodes({}));
  return nodes.map(({ nodeId }) => nodeId);
}

async function status(placed: VirtualNodes): Promise<string[]> {
  const { problems, verdict } = await placed.run(placed.client.directory.getVerdict({}));
  return [verdict, ...new Set(problems.map(({ kind }) => kind))];
}

async function leave(placed: VirtualNodes, nodeId: string): Promise<void> {
  await placed.run(there(placed.nodes.get(nodeId)).leave());
  placed.nodes.delete(nodeId);
}

/** Registers nodes that never open a session. Rejects if one of them is rejected. */
async function register(
  placed: VirtualNodes,
  prefix: string,
  count: number,
  labels: Record<string, string> = {},
): Promise<void> {
  const facts = { dataUuid: "0".repeat(32), addresses: [], zone: "", labels, capacity: 0 };
  for (let from = 0; from < count; from += 200) {
    const calls = Array.from({ length: Math.min(200, count - from) }, (_, at) =>
      placed.client.ownership.register({ ...facts, nodeId: `${prefix}${from + at}` }),
    );
    await placed.run(Promise.all(calls));
  }
}

async function isRegistered(placed: VirtualNodes, ...ids: string[]): Promise<boolean[]> {
  const calls = ids.map((nodeId) => placed.client.ownership.describeNode({ nodeId }));
  const answers = await placed.run(Promise.allSettled(calls));
  return answers.map((answer) => answer.status === "fulfilled");
}

test("a node that has left comes back at once with an empty directory", async () => {
  const placed = await VirtualNodes.with(["a"]);

  const { group, owner } = there((await placed.ranges())[0]).descriptor;
  const early = placed.client.ownership.closeSession({ owner: there(owner), group });
  expect((await placed.error(early)).reason).toBe("LEASE_HELD");
  await leave(placed, "a");
  await placed.join("a", { dataDir: "empty" });
  await placed.until({ a: 12 }, 1_000);
});

test("in an older cluster a node leaves without a wait or a warning", async () => {
  const placed = await VirtualNodes.with(["a"], {}, { versionOf: () => COPIES_VERSION });
  const warnings: Error[] = [];
  there(placed.nodes.get("a")).on("warning", (error) => void warnings.push(error));
  const startMs = placed.cluster.clock.nowMs();
  await leave(placed, "a");
  expect(placed.cluster.clock.nowMs() - startMs).toBeLessThan(400);
  expect(warnings).toEqual([]);
  const { nodes } = await placed.run(placed.client.directory.listNodes({}));
  expect(nodes).toMatchObject([{ sessionOpen: true }]);
  expect(await status(placed)).toEqual(["healthy"]);
});

test("a keyspace is idle if its nodes left, and critical if they crashed, also once removed", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await leave(placed, "a");
  expect(await status(placed)).toEqual(["healthy", "keyspaceIdle"]);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "a" }));
  expect(await status(placed)).toEqual(["healthy", "keyspaceIdle"]);
  await placed.join("b");
  await placed.until({ b: 12 });
  await placed.kill("b");
  await placed.pass(15_000);
  expect(await status(placed)).toEqual(["degraded", "nodeDown", "rangesUnowned"]);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "b" }));
  expect(await status(placed)).toEqual(["degraded", "rangesUnowned"]);
});

test.each([
  { nodes: {}, forgotten: ["left"] },
  { nodes: { expireAfterMs: 0 }, forgotten: [] },
])("an hour after a clean stop, $nodes forgets $forgotten", async ({ forgotten, nodes }) => {
  const placed = await VirtualNodes.with(["data"], { data: "local" }, { ...ONE_SERVER, nodes });
  const all = ["crashed", "data", "drained", "labelled", "left"];
  await placed.create({ partitions: 1 }, "other");
  for (const id of all) if (id !== "data") await placed.join(id, { keyspaces: ["other"] });
  const { ownership } = placed.client;
  await placed.run(ownership.drainNode({ nodeId: "drained" }));
  await placed.run(ownership.updateNode({ nodeId: "labelled", setLabels: { rack: "1" } }));
  await placed.kill("crashed");
  for (const id of all.slice(1)) await leave(placed, id);
  await placed.pass(FORGET_LEFT_AFTER_MS - 5_000);
  expect(await nodeIds(placed)).toEqual(all);
  await placed.pass(20_000);
  expect(await nodeIds(placed)).toEqual(all.filter((id) => !forgotten.some((one) => one === id)));
});

test("a full registry forgets the nodes that are absent longest, and no others", async () => {
  const placed = await VirtualNodes.with(["data"], { data: "local" }, ONE_SERVER);
  await placed.kill("data");
  for (const id of ["live", "recent"]) await placed.join(id);
  await placed.pass(15_000);
  await register(placed, "old", 600);
  await placed.kill("recent");
  await placed.pass(ABSENT_MS_MIN + 15_000);
  await register(placed, "young", NODES_MAX - 703);
  await placed.pass(1_000);
  expect(await isRegistered(placed, "old0")).toEqual([true]);
  await register(placed, "new", 1);
  await placed.pass(1_000);
  expect(await isRegistered(placed, "old0", "old100")).toEqual([false, false]);
  expect(await isRegistered(placed, "old101", "data", "live", "recent")).not.toContain(false);
  for (let wave = 0; wave < 3; wave++) {
    await register(placed, `wave${wave}-`, 90);
    await placed.pass(100);
  }
}, 60_000);

test("a registry that is full of new nodes is a problem until they have been absent a while", async () => {
  const placed = new VirtualNodes(ONE_SERVER);
  const labels = Object.fromEntries(
    Array.from({ length: 32 }, (_, at) => [`l${at}`, "x".repeat(256)]),
  );
  await register(placed, "early", 1_500, labels);
  expect(await status(placed)).toEqual(["healthy", "nodeDown"]);
  await expect(register(placed, "late", 200, labels)).rejects.toThrow(/no room/);
  await placed.pass(ABSENT_MS_MIN - 10_000);
  expect(await status(placed)).toEqual(["degraded", "nodeDown", "registryFull"]);
  await placed.pass(25_000);
  expect(await status(placed)).toEqual(["healthy", "nodeDown"]);
  await register(placed, "next", 10, labels);
}, 60_000);
