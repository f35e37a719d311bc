// Whole storage nodes that come back under their id with an empty data directory (law 13).
import { expect, test } from "vitest";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { give, localOnA, makeAutomatic, STOPPED } from "../../backup/operator.ts";
import { backupOf, restore } from "../../backup/support.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { MoverWorld } from "../../../library/replication/world.ts";

const EMPTY = { dataDir: "empty", wait: true };

function takenFor(cause: string): object {
  return { reason: "NODE_ID_TAKEN", refusal: { retryAfterMs: undefined, metadata: { cause } } };
}

test.each(["none", "shared"] as const)("with data %s it waits, and serves again", async (data) => {
  const placed = await VirtualNodes.with(["a"], { data });
  await placed.kill("a");
  const causes = new Set<string>();
  await placed.join("a", { ...EMPTY, onWait: ({ message }) => causes.add(message) });
  await placed.until({ a: 12 });
  expect([...causes]).toEqual([expect.stringMatching(/still has a session.*free by itself/)]);
  await expect(placed.join("a")).rejects.toMatchObject({ reason: "NODE_ID_TAKEN" });
  await placed.pass(10_000);
  expect(placed.events).toHaveLength(24);
});

test("a new id is refused on a directory whose local data another id holds", async () => {
  const placed = await VirtualNodes.with(["a"], { data: "local" });
  await placed.kill("a");
  for (const ms of [0, 30_000]) {
    await placed.pass(ms);
    const renamed = placed.join("b", { dataDir: "a", wait: true });
    await expect(renamed).rejects.toMatchObject(takenFor("renamed"));
    await expect(renamed).rejects.toThrow("has the local data of node a; start it as a");
  }
  await placed.join("a", { address: "renamed:80" });
  await placed.until({ a: 12 });
});

test("a node without local data may be renamed, also beside a local keyspace", async () => {
  const placed = await VirtualNodes.with(["a"], { data: "shared" });
  await placed.create({ data: "local", placement: "manual" }, "other");
  await placed.kill("a");
  await placed.join("b", { dataDir: "a" });
  await placed.until({ b: 12 });
});

test("a node whose local data was drained away may be renamed", async () => {
  const world = await MoverWorld.start("a", { placement: "auto" });
  await world.append("apple", "1");
  await world.start("b");
  await world.cadastre.client.ownership.drainNode({ nodeId: "a" });
  await world.until(() => Object.keys(world.contents("a")).length === 0);
  await world.node("a").leave();
  world.nodes.delete("a");
  world.stores.set("c", world.store("a"));
  await world.start("c", { dataDir: "a" });
  await world.move("c");
  expect(await world.read("apple")).toEqual({ nodeId: "c", value: "1" });
});

test("an operator's drain and overrides stay", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { directory, ownership } = placed.client;
  await placed.run(ownership.updateNode({ nodeId: "a", capacity: 7, setLabels: { rack: "1" } }));
  await placed.run(ownership.drainNode({ nodeId: "a" }));
  await placed.kill("a");
  await placed.join("a", EMPTY);
  const { nodes } = await placed.run(directory.listNodes({}));
  expect(nodes[0]).toMatchObject({ draining: true, capacity: 7, labels: { rack: "1" } });
});

test("local data keeps its node's id, also once its ranges are unowned", async () => {
  const placed = await VirtualNodes.with(["a"], { data: "local" });
  await placed.join("b");
  for (const id of ["a", "b"]) await placed.kill(id);
  await expect(placed.join("a", EMPTY)).rejects.toMatchObject(takenFor("data"));
  await placed.pass(30_000);
  await expect(placed.join("a", EMPTY)).rejects.toMatchObject(takenFor("data"));
  await placed.join("b", EMPTY);
  await placed.join("a");
  await placed.until({ a: 12 });
});

test("a replica keeps its node's id, although another node has the data too", async () => {
  const placed = new VirtualNodes();
  for (const id of ["a", "b"]) await placed.join(id, { mover: new MemoryStore() });
  await placed.create({ data: "local", replicas: 2, partitions: 1 });
  await placed.pass(20_000);
  const replicaId = "a" in placed.counts() ? "b" : "a";
  await placed.kill(replicaId);
  await placed.pass(30_000);
  await expect(placed.join(replicaId, EMPTY)).rejects.toMatchObject(takenFor("data"));
});

test.each([
  ["local", ["kv"], takenFor("report")],
  ["local", [], takenFor("report")],
  ["shared", ["kv"], { id: "b" }],
  // This node may have the data of a keyspace that is newer than the backup.
  ["shared", [], takenFor("report")],
] as const)(
  "after a restore, a node that may have local data must report it: %s, serving %j",
  async (data, keyspaces, outcome) => {
    const before = await VirtualNodes.with(["a"], { data });
    await before.join("b");
    for (const id of ["a", "b"]) await before.kill(id);
    await restore(before.cluster, await backupOf(before.cluster), STOPPED);
    const joining = new VirtualNodes({}, before).join("b", {
      ...EMPTY,
      keyspaces: keyspaces.length === 0 ? "all" : keyspaces,
    });
    expect(await joining.catch((error: unknown) => error)).toMatchObject(outcome);
  },
);

test("after a restore, both errors about a lost directory name a command that works", async () => {
  const before = await VirtualNodes.with(["a"], { data: "local" });
  await before.join("b");
  for (const id of ["a", "b"]) await before.kill(id);
  await restore(before.cluster, await backupOf(before.cluster), STOPPED);
  const placed = new VirtualNodes({}, before);
  await placed.join("a");
  const remove = (acceptDataLoss: boolean) =>
    placed.run(placed.client.ownership.removeNode({ nodeId: "b", acceptDataLoss }));
  const remedy = "`cadastre node remove b --accept-data-loss`";
  await expect(placed.join("b", EMPTY)).rejects.toThrow(remedy);
  await expect(remove(false)).rejects.toThrow(remedy);
  await remove(true);
  await placed.join("b", EMPTY);
  await placed.until({ a: 12 });
});

test("a directory that is newer than the backup is told how to report its data", async () => {
  const before = await localOnA();
  const backup = await backupOf(before.cluster);
  await before.kill("b");
  await before.join("b", EMPTY);
  await before.pass(1_000);
  await give(before, 0, "b");
  for (const id of ["a", "b"]) await before.kill(id);
  await restore(before.cluster, backup);
  const placed = new VirtualNodes({}, before);
  const { cluster, ownership } = placed.client;
  await makeAutomatic(placed);
  await placed.join("a");
  await expect.soft(placed.join("b", EMPTY)).rejects.toThrow(/newer than the backup/);
  await placed.run(ownership.removeNode({ nodeId: "b", acceptDataLoss: true }));
  await placed.join("b", EMPTY);
  await placed.pass(2_000);
  await placed.run(cluster.resumeGrants({ ...STOPPED, acceptDataLoss: false }));
  await placed.until({ b: 1 });
});

test("a retired copy keeps its node's id", async () => {
  const placed = new VirtualNodes();
  await placed.join("a", { mover: new MemoryStore() });
  await placed.create({ data: "local", partitions: 1 });
  await placed.until({ a: 1 });
  await placed.join("b", { mover: new MemoryStore() });
  await placed.run(placed.client.ownership.drainNode({ nodeId: "a" }));
  await placed.until({ b: 1 });
  for (const id of ["a", "b"]) await placed.kill(id);
  await placed.pass(30_000);
  await expect(placed.join("a", EMPTY)).rejects.toMatchObject(takenFor("data"));
});

test("an import that names a stopped node keeps its id", async () => {
  const placed = new VirtualNodes();
  await placed.join("a");
  await placed.kill("a");
  await placed.pass(15_000);
  await placed.create({ data: "local", partitions: undefined, kind: "range", placement: "manual" });
  const { keyspaces } = placed.client;
  const staged = { keyspace: "kv", importId: "i" };
  const rows = [{ startKey: new Uint8Array(), intendedNodeId: "a" }];
  await placed.run(keyspaces.stageImport({ ...staged, part: 0, rows }));
  await placed.run(keyspaces.commitImport({ ...staged, rowCount: 1 }));
  await expect(placed.join("a", EMPTY)).rejects.toMatchObject(takenFor("data"));
});

test("a restore keeps an id while old leases run, and for data of a lost keyspace", async () => {
  const before = new VirtualNodes();
  await before.join("a");
  const backup = await backupOf(before.cluster);
  await before.create({ data: "local" });
  await before.until({ a: 12 });
  await before.kill("a");
  await restore(before.cluster, backup);
  const placed = new VirtualNodes({}, before);
  const early = placed.join("a", { dataDir: "empty" });
  await expect(early).rejects.toMatchObject({ refusal: { metadata: { cause: "restore" } } });
  await placed.join("a");
  await placed.pass(2_000);
  await placed.kill("a");
  await expect(placed.join("a", { dataDir: "empty" })).rejects.toMatchObject(takenFor("data"));
});
