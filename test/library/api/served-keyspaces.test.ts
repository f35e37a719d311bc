// A process is given only the keyspaces that it has asked for (law 55).
import { expect, onTestFinished, test } from "vitest";
import type { Cadastre, JoinOptions } from "../../../src/index.ts";
import { type SeatOptions, takeSeat } from "../../../src/library/fence/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { World } from "../../kit/virtual/world.ts";

const TERMS = { partitions: 4, data: "shared", leaseMs: 3_000 } as const;

function join(cadastre: Cadastre, id: string, more: Partial<JoinOptions> = {}) {
  return cadastre.join({ id, address: `${id}:80`, dataDir: id, ...more });
}

async function registered({ client }: Cadastre): Promise<Record<string, unknown>> {
  const { nodes } = await client.directory.listNodes({});
  return Object.fromEntries(nodes.map(({ keyspaces = [], nodeId }) => [nodeId, keyspaces]));
}

async function connections(...ensured: string[][]): Promise<Cadastre[]> {
  const { cluster } = new World();
  return Promise.all(
    ensured.map(async (names) => {
      const cadastre = cluster.connect();
      onTestFinished(() => cadastre.close());
      for (const name of names) await cadastre.ensureKeyspace(name, TERMS);
      return cadastre;
    }),
  );
}

test("a node serves the one keyspace that its own connection has ensured, or all if it says so", async () => {
  const [orders, thumbnails] = await connections(["orders", "orders"], ["thumbnails"]);
  await join(orders, "o");
  await join(thumbnails, "t", { dataDir: undefined });
  await join(thumbnails, "every", { keyspaces: "all" });
  expect(await registered(orders)).toEqual({ o: ["orders"], t: ["thumbnails"], every: [] });
});

test("a choice that is not clear is refused by name, before anything is registered", async () => {
  const [none, two] = await connections([], ["a", "b"]);
  await expect(join(none, "n")).rejects.toThrow(/ensured none; .* keyspaces: "all"/);
  await expect(join(two, "n")).rejects.toThrow(/ensured several \(a, b\); list those/);
  await expect(join(two, "n", { keyspaces: [] })).rejects.toThrow(/^keyspaces is \[\]; list/);
  const seat = { client: two.client, nodeId: "n" } as SeatOptions;
  await expect(takeSeat(seat)).rejects.toThrow(/^keyspaces is undefined; list/);
  expect(await registered(two)).toEqual({});
});

test.each([
  ["its marks", () => undefined],
  ["its store", () => new MemoryStore()],
])("a node does not leave local data unserved that %s can show", async (_, storeOf) => {
  const [placed, mover] = [new VirtualNodes({ count: 1 }), storeOf()];
  await placed.create({ data: "local", partitions: 1 }, "old");
  await placed.create();
  const node = await placed.join("a", { mover });
  await placed.pass(5_000);
  expect(node.ranges().map(({ keyspace }) => keyspace)).toContain("old");
  await placed.kill("a");
  const again = new VirtualNodes({}, placed);
  await again.create();
  await expect(again.join("a", { mover, keyspaces: undefined })).rejects.toThrow(
    "it would serve only kv, but it has local data of old",
  );
  await again.join("a", { mover, keyspaces: ["kv", "old"] });
});

test("a handler gets no request of a keyspace that its node did not join for", async () => {
  const world = new World();
  await world.cadastre.ensureKeyspace("mine", TERMS);
  await world.keyspace({ kind: "range", placement: "manual" });
  const node = await world.join("a", { keyspaces: ["mine"] });
  const seen: string[] = [];
  node.on("warning", () => {}).http(({ keyspace }) => void seen.push(keyspace));
  await world.grant(node);
  const routes = await world.cadastre.routes("kv");
  await expect(routes.fetch("k", { method: "PUT", deadlineMs: 1_000 })).rejects.toThrow(
    "did not join for keyspace kv",
  );
  expect(seen).toEqual([]);
});
