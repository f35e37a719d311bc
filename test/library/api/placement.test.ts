// The `cadastre` entry point with automatic placement, where no test grants anything.
import { expect, test } from "vitest";
import type { KeyspaceOptions, OwnedRange, StorageNode } from "../../../src/index.ts";
import { LEASE_MS, World } from "../../kit/virtual/world.ts";

const AUTO = { partitions: 6, placement: "auto" } as const;
const KEYS = Array.from({ length: 30 }, (_, at) => `key-${at}`);

async function twoNodes(): Promise<{ world: World; a: StorageNode; b: StorageNode }> {
  const world = new World();
  await world.keyspace(AUTO);
  const [a, b] = [await world.join("a"), await world.join("b")];
  for (const node of [a, b]) node.http(() => ({ body: node.id }));
  await world.until(() => a.ranges().length === 3 && b.ranges().length === 3);
  return { world, a, b };
}

async function owners(world: World): Promise<Set<string>> {
  const kv = await world.cadastre.routes("kv");
  return new Set(await Promise.all(KEYS.map(async (key) => (await kv.fetch(key)).text())));
}

test("processes that ensure a keyspace at once get the same one, hashed and automatic", async () => {
  const { cluster } = new World();
  const records = await Promise.all([1, 2, 3].map(() => cluster.connect().ensureKeyspace("kv")));
  expect(records[0]).toMatchObject({ hashFunction: "xxh64", placement: "auto", rangeCount: 64 });
  expect(records).toEqual([records[0], records[0], records[0]]);
});

test("an existing keyspace keeps its settings", async () => {
  const world = new World();
  await world.keyspace({ splitAt: ["t", Uint8Array.of(1)] });
  const record = await world.cadastre.ensureKeyspace("kv", { leaseMs: 9_000 });
  expect(record).toMatchObject({ placement: "manual", leaseDurationMs: LEASE_MS, rangeCount: 3 });
});

test.each<[string, KeyspaceOptions, string]>([
  ["kv", { data: "shared" }, "exists with data none, not shared"],
  ["kv", { partitions: 4 }, "exists with kind range, not hash"],
  ["new", { partitions: 0 }, "give 1 to 10000"],
  ["new", { partitions: 4, splitAt: ["m"] }, 'need kind "hash"'],
  ["new", { splitAt: ["m", "m"] }, "repeated key"],
  ["new", { leaseMs: 10 }, "lease_duration_ms"],
  ["new", { data: "disk" as "none" }, "use one of none, shared, local"],
  ["no spaces", {}, "name"],
])("ensuring %s with %o is rejected, and creates nothing", async (name, options, message) => {
  const world = new World();
  await world.keyspace();
  await expect(world.cadastre.ensureKeyspace(name, options)).rejects.toThrow(message);
  expect((await world.cadastre.client.keyspaces.listKeyspaces({})).keyspaces).toHaveLength(1);
});

test("a node that leaves has handed its ranges over when the call returns", async () => {
  const { world, a } = await twoNodes();
  expect(await owners(world)).toEqual(new Set(["a", "b"]));
  await a.leave();
  const ids = (await world.ranges()).map(({ owner }) => owner?.nodeId);
  expect(ids).toEqual(Array.from({ length: 6 }, () => "b"));
});

test("requests outlast the crash of their owner", async () => {
  const { world, a } = await twoNodes();
  await a.abandon();
  expect(await owners(world)).toEqual(new Set(["b"]));
});

test("a node gets only the keyspaces that it names", async () => {
  const { world, a, b } = await twoNodes();
  await world.cadastre.ensureKeyspace("other", { data: "none" });
  const c = await world.join("c", { keyspaces: ["other"] });
  await world.until(() => c.ranges().length === 64);
  expect([a, b].map((node) => node.ranges().length)).toEqual([3, 3]);
});

test("a keyspace created again is hashed anew, above the old epochs, with no replays", async () => {
  const world = new World();
  await world.keyspace({ partitions: 2, placement: "auto" });
  const [node, acquired] = [await world.join("a"), [] as OwnedRange[]];
  node.on("acquired", (range) => acquired.push(range));
  node.http(({ epochFloor, position }) => ({ body: `${epochFloor} ${position.length}` }));
  const put = async (): Promise<string> => {
    const kv = await world.cadastre.routes("kv");
    return (await kv.fetch("apple", { method: "PUT", operationId: "same" })).text();
  };
  expect(await put()).toBe("0 8");
  const oldEpoch = Math.max(...node.ranges().map(({ epoch }) => epoch));

  const deletion = { keyspace: "kv", force: true };
  await world.cadastre.client.keyspaces.deleteKeyspace(deletion);
  await world.keyspace({ kind: "range", placement: "auto" });
  const answer = await put();
  const { epoch = 0, epochFloor = 0 } = acquired.at(-1) ?? {};
  expect(answer).toBe(`${epochFloor} ${"apple".length}`);
  expect([oldEpoch <= epochFloor, epochFloor < epoch]).toEqual([true, true]);
});
