// `balanceBy` and `splitBytes` as settings of a keyspace, through the library and the CLI.
import { expect, test } from "vitest";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";

const BY_LOAD = { balanceBy: "load", splitBytes: 2 ** 40 } as const;

const balancerOf = (placed: VirtualNodes) =>
  placed.run(placed.client.keyspaces.getBalancer({ keyspace: "kv" }));

test("ensureKeyspace sets them, they outlast a restart, and an update changes one", async () => {
  const placed = await VirtualNodes.with(["a"], BY_LOAD);
  placed.cluster.restartAll();
  await placed.pass(5_000);
  expect(await balancerOf(placed)).toMatchObject({ ...BY_LOAD, adviseOnly: false });
  const update = placed.client.keyspaces.updateKeyspace({ keyspace: "kv", splitBytes: 0 });
  const { keyspace } = await placed.run(update);
  expect([keyspace.balanceBy, keyspace.splitBytes]).toEqual(["load", undefined]);
  expect(await balancerOf(placed)).toMatchObject({ balanceBy: "load", splitBytes: 0 });
});

test("keyspace create takes their flags, and update shows the new values", async () => {
  const placed = new VirtualNodes({ count: 1 });
  const flags = "--placement auto --balance-by load --split-above 1TiB";
  expect((await placed.cli(`keyspace create kv ${flags}`)).stdout).toContain("balanced by load");
  expect(await balancerOf(placed)).toMatchObject(BY_LOAD);
  const { stdout } = await placed.cli("keyspace update kv --balance-by count -o json");
  expect(JSON.parse(stdout)).toMatchObject({
    keyspace: { balanceBy: "count", splitBytes: String(2 ** 40) },
  });
});

test.for([
  ["--balance-by load", /automatic placement/],
  ["--placement auto --split-above 1GB", /balancing by load/],
] as const)("%s would do nothing, so it creates nothing", async ([flags, why]) => {
  const placed = new VirtualNodes({ count: 1 });
  expect((await placed.cli(`keyspace create kv ${flags}`)).stderr).toMatch(why);
  expect((await placed.run(placed.client.keyspaces.listKeyspaces({}))).keyspaces).toEqual([]);
});
