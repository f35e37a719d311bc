// A program reads the records of its own keyspaces, however many others the cluster has.
import { expect, test, vi } from "vitest";
import type { ListKeyspacesAnswer } from "../../../src/common/wire/api.ts";
import type { Cadastre } from "../../../src/index.ts";
import { World } from "../../kit/virtual/world.ts";

const SPAN = { startKey: Buffer.from("a"), endKey: undefined };
const NODE = { id: "a", address: "a:80", dataDir: "a" };

async function worldWithOthers(): Promise<World> {
  const world = new World();
  await world.keyspace({ partitions: 2, placement: "auto" });
  for (const name of ["aa", "zz"]) await world.cadastre.ensureKeyspace(name, { partitions: 1 });
  return world;
}

test.each<[string, (cadastre: Cadastre, world: World) => Promise<unknown>]>([
  ["ensureKeyspace", (cadastre) => cadastre.ensureKeyspace("kv", { data: "none" })],
  ["routes", (cadastre) => cadastre.routes("kv")],
  [
    "a scan",
    (cadastre) =>
      expect(
        cadastre.client.scan({ keyspace: "kv", keys: SPAN })[Symbol.asyncIterator]().next(),
      ).rejects.toThrow("fanOut"),
  ],
  [
    "join",
    async (cadastre, world) => {
      await cadastre.ensureKeyspace("kv", { data: "none" });
      const node = await cadastre.join(NODE);
      await world.until(() => node.ranges().length === 2);
    },
  ],
  [
    "work",
    async (cadastre, world) => {
      const worker = await cadastre.work("kv", async () => {}, { id: "w" });
      await world.until(() => worker.ranges().length === 2);
    },
  ],
])("%s receives no record of another keyspace", async (_name, use) => {
  const world = await worldWithOthers();
  const cadastre = world.cluster.connect();
  const list = vi.spyOn(cadastre.client.keyspaces, "listKeyspaces");
  await use(cadastre, world);
  // A page of one record is asked for only to see its header.
  const pages = list.mock.settledResults.filter((_, at) => list.mock.calls[at]?.[0].pageSize !== 1);
  const names = pages.flatMap(({ value }) =>
    (value as ListKeyspacesAnswer).keyspaces.map(({ name }) => name),
  );
  expect(new Set(names)).toEqual(new Set(["kv"]));
});

test("a name that no keyspace can have is not found", async () => {
  const { cadastre } = await worldWithOthers();
  await expect(cadastre.routes("k v")).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

test("a node answers a request for another keyspace as if it knew that one", async () => {
  const world = await worldWithOthers();
  const node = await world.cadastre.join({ ...NODE, keyspaces: ["kv"] });
  const all = await world.join("b", { keyspaces: "all", dataDir: "b", labels: {} });
  await world.until(() => all.ranges().some(({ keyspace }) => keyspace === "zz"));
  const epoch = all.ranges().find(({ keyspace }) => keyspace === "zz")?.epoch ?? 0;
  const answer = await node.run({ keyspace: "zz", key: Buffer.from("k"), epoch }, () => 1);
  expect(answer).toMatchObject({ error: { reason: "NOT_OWNER" } });
});
