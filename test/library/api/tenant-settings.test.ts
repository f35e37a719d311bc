// A keyspace's tenant settings through the library and the CLI, on whole servers.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { KeyspaceRecord } from "../../../src/common/wire/api.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

const keyspace = "kv";

async function withTenants(): Promise<VirtualNodes> {
  const placed = new VirtualNodes({ count: 1 });
  for (const id of "ab") await placed.join(id);
  await placed.create({ partitions: undefined, tenantSeparator: "/" });
  await placed.pass(5_000);
  return placed;
}

async function recordOf(placed: VirtualNodes): Promise<KeyspaceRecord> {
  return there((await placed.run(placed.client.keyspaces.listKeyspaces({}))).keyspaces[0]);
}

test("the setting implies a range keyspace, and an update replaces, keeps or removes it", async () => {
  const placed = await withTenants();
  expect(await recordOf(placed)).toMatchObject({ kind: "range", tenantSeparator: "/" });
  const update = async (change: object): Promise<unknown[]> => {
    const answer = await placed.run(
      placed.client.keyspaces.updateKeyspace({ keyspace, ...change }),
    );
    const { leaseDurationMs, tenantFields, tenantSeparator } = answer.keyspace;
    return [tenantSeparator, tenantFields, leaseDurationMs];
  };
  expect(await update({ tenantFields: 2 })).toEqual([undefined, 2, 3_000]);
  expect(await update({ leaseDurationMs: 6_000 })).toEqual([undefined, 2, 6_000]);
  expect(await update({ tenantSeparator: "\0" })).toEqual(["\0", undefined, 6_000]);
  expect(await update({ tenantSeparator: "" })).toEqual([undefined, undefined, 6_000]);
});

test("the setting outlasts a split of the metadata shard, a backup and a restore", async () => {
  const placed = await withTenants();
  await placed.cli("split a --keyspace kv --at m/");
  const key = utf8ToBytes("m/");
  await placed.run(placed.client.keyspaces.splitShard({ keyspace, key, enable: true }));
  await placed.pass(10_000);
  await restore(placed.cluster, await backupOf(placed.cluster));
  const record = await recordOf(new VirtualNodes({}, placed));
  expect([record.tenantSeparator, record.spans?.length]).toEqual(["/", 2]);
});

test.each([
  ["update ring --tenant-fields 1", "tenant_fields needs a range keyspace"],
  ["update ring --tenant-separator / --tenant-fields 1", "give only one of them"],
  ["create x --tenant-separator ::", "one ASCII character"],
  ["create x --tenant-separator é", "one ASCII character"],
  ["create x --tenant-fields 17", "16"],
])("`keyspace %s` is rejected", async (line, cause) => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.create({}, "ring");
  const { exitCode, stderr } = await placed.cli(`keyspace ${line}`);
  expect([exitCode, stderr]).toEqual([2, expect.stringContaining(cause)]);
});

test("the CLI shows the setting when it creates, updates and lists", async () => {
  const placed = new VirtualNodes({ count: 1 });
  const out = async (line: string): Promise<string> =>
    (await placed.cli(`keyspace ${line}`)).stdout;
  expect(await out("create kv --tenant-separator :")).toContain('tenants end at ":".');
  expect(await out("list")).toContain('range, tenants end at ":"');
  expect(await out("update kv --tenant-fields 2")).toBe(
    "Keyspace kv: tenants of 2 tuple fields.\n",
  );
  expect(JSON.parse(await out("list -o json"))).toMatchObject({
    keyspaces: [{ tenantSeparator: "", tenantFields: 2 }],
  });
  expect(await out("update kv --tenant-fields 0")).toBe("Keyspace kv: no tenants.\n");
});

test.each([
  "split a --keyspace kv --at acme/5",
  "balancer spread --keyspace kv --span acme/..acme0 --at acme/5 --to a,b",
  "keyspace create more --tenant-separator / --split-at acme/5",
])("`%s` asks before it parts the tenant", async (line) => {
  const placed = await withTenants();
  const before = await placed.cli("keyspace list");
  for (const typed of [undefined, "n"]) {
    const { exitCode, stderr } = await placed.cli(line, { typed });
    expect(exitCode).not.toBe(0);
    expect(stderr).toContain("acme/5 is inside the tenant [acme/, acme0)");
  }
  expect(await placed.cli("keyspace list")).toEqual(before);
  expect(await placed.cli(line, { typed: "y" })).toMatchObject({ exitCode: 0 });
  expect(await (await withTenants()).cli(`${line} --yes`)).toMatchObject({ exitCode: 0 });
});

test("an import warns of a boundary inside a tenant", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.cli("keyspace create kv --tenant-separator /");
  const input = '{"start":"","end":"acme/5"}\n{"start":"acme/5","end":null}\n';
  const { exitCode, stderr } = await placed.cli("import map.jsonl --keyspace kv --apply", {
    input,
  });
  expect([exitCode, stderr]).toEqual([0, expect.stringContaining("acme/5 is inside the tenant")]);
});
