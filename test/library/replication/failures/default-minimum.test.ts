// The default minimum of in-sync copies: at creation, after an update, and in the verdict.
import { expect, test } from "vitest";
import { backupOf, restore } from "../../../directory/backup/support.ts";
import { STOPPED } from "../../../directory/backup/operator.ts";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import { requestId, SHORT_LEASES, VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";
import { MoverWorld } from "../world.ts";

type Client = MoverWorld["cadastre"]["client"];

async function recordOf(client: Client): Promise<api.KeyspaceRecord> {
  return there((await client.keyspaces.listKeyspaces({})).keyspaces[0]);
}

async function problemOf(client: Client, kind: string): Promise<api.Problem | undefined> {
  return (await client.directory.getVerdict({})).problems.find((one) => one.kind === kind);
}

async function started(ids: string, replicas: number, minInSync?: number): Promise<MoverWorld> {
  const world = new MoverWorld();
  await world.keyspace({ kind: "range", data: "local", placement: "auto", replicas, minInSync });
  for (const id of ids) await world.start(id);
  if (ids.length > 1) await world.inSync(Math.min(replicas, ids.length));
  await world.pass(3_000);
  return world;
}

test("one node of three takes no write, and the error and the verdict ask for two", async () => {
  const world = await started("a", 3);
  await expect(world.append("apple", "1", { deadlineMs: 2_000 })).rejects.toThrow(
    "writes need 2 running nodes",
  );
  expect((await problemOf(world.cadastre.client, "writesRefused"))?.cause).toContain(
    "writes need 2 running nodes with a mover, and 1 is available",
  );
  await world.start("b");
  expect(await world.append("apple", "2")).toBe("2");
});

test("one node serves a keyspace without replicas", async () => {
  const world = await started("a", 1);
  expect(await world.append("apple", "1")).toBe("1");
  expect((await world.cadastre.client.directory.getVerdict({})).problems).toEqual([]);
});

test("a node without a mover is refused by name, unless the minimum is 1", async () => {
  const strict = await started("ab", 3);
  await expect(strict.join("c", { dataDir: "c" })).rejects.toThrow(
    "node c has no mover, so it cannot replicate keyspace kv",
  );
  await (await started("ab", 3, 1)).join("c", { dataDir: "c" });
});

test("two replicas must state their minimum only when they are new", async () => {
  const { cadastre } = await started("ab", 2, 1);
  await expect(cadastre.ensureKeyspace("new", { replicas: 2 })).rejects.toThrow("state minInSync");
  expect(await cadastre.ensureKeyspace("kv", { replicas: 2 })).toMatchObject({ replicas: 2 });
  expect(await problemOf(cadastre.client, "minInSyncLow")).toBeUndefined();
});

test("three replicas with a minimum of 1 keep it, and the verdict says how to raise it", async () => {
  const world = await started("abc", 3, 1);
  const { client } = world.cadastre;
  expect((await world.cadastre.ensureKeyspace("kv", { replicas: 3 })).minInSync).toBeUndefined();
  await client.keyspaces.updateKeyspace({ keyspace: "kv", replicas: 4 });
  expect((await recordOf(client)).pendingMinInSync).toBeUndefined();
  expect(await problemOf(client, "minInSyncLow")).toMatchObject({
    severity: "notice",
    remedy: expect.stringContaining("`cadastre keyspace update kv --min-in-sync 2`") as unknown,
  });
  await client.keyspaces.updateKeyspace({ keyspace: "kv", minInSync: 2 });
  expect(await problemOf(client, "minInSyncLow")).toBeUndefined();
});

test.each([
  [{ replicas: 3 }, 2],
  [{ replicas: 3, minInSync: 3 }, 3],
])("the update %j refuses no write, and the minimum then becomes %i", async (change, minInSync) => {
  const world = await started("a", 1);
  const { client } = world.cadastre;
  await client.keyspaces.updateKeyspace({ keyspace: "kv", ...change });
  for (const id of "bc") {
    await world.pass(5_000);
    await world.append("apple", id, { deadlineMs: 500 });
    const pending = { minInSync: undefined, pendingMinInSync: minInSync };
    expect(await recordOf(client)).toMatchObject(pending);
    expect((await problemOf(client, "minInSyncLow"))?.cause).toContain("once no copy is missing");
    await world.start(id);
  }
  await world.until(async () => (await recordOf(client)).minInSync === minInSync);
  expect((await recordOf(client)).pendingMinInSync).toBeUndefined();
  await world.pass(2_000);
  for (const id of "abc") if (world.node(id).ranges().length === 0) await world.kill(id);
  await expect(world.append("apple", "!", { deadlineMs: 10_000 })).rejects.toThrow("in-sync");
});

test.each([
  [{ minInSync: 1 }, undefined],
  [{ replicas: 1 }, undefined],
  [{ replicas: 2 }, 2],
  [{ repairAfterMs: 0 }, 3],
])("after the update %j, the pending minimum is %s", async (change, pendingMinInSync) => {
  const { keyspaces } = (await started("a", 1)).cadastre.client;
  await keyspaces.updateKeyspace({ keyspace: "kv", replicas: 3, minInSync: 3 });
  const { keyspace } = await keyspaces.updateKeyspace({ keyspace: "kv", ...change });
  expect(keyspace).toMatchObject({ minInSync: undefined, pendingMinInSync });
});

test("a pending minimum outlasts restarts of the servers and a restore", async () => {
  const placed = new VirtualNodes();
  await placed.create({ data: "local" });
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", replicas: 3 }));
  for (const id of [1, 2, 3] as ServerId[]) placed.cluster.crash(id);
  for (const id of [1, 2, 3] as ServerId[]) placed.cluster.restart(id);
  await placed.pass(5_000);
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await placed.pass(5_000);
  const records = placed.cluster.core(1 as ServerId).groups.rootState.keyspaces.toValues();
  expect(records).toMatchObject([{ replicas: 3, pendingMinInSync: 2 }]);
});

test("the server fills the default in, for a client that does not", async () => {
  const cluster = new VirtualCluster();
  await cluster.create("first");
  const create = (name: string, replicas: number) => {
    const terms = { ...SHORT_LEASES, dataKind: "local", name, replicas } as const;
    const request = { ...terms, requestId: requestId(name, cluster.root.revision) };
    return cluster.result(cluster.at().keyspaces.createKeyspace(request, WAIT));
  };
  expect(await create("three", 3)).toMatchObject({ value: { keyspace: { minInSync: 2 } } });
  expect(await create("two", 2)).toMatchObject({ error: { field: "min_in_sync" } });
});
