// What a new keyspace gets if `replicas` is left out, and what becomes of stored ones.
import { expect, test } from "vitest";
import type { KeyspaceRecord } from "../../../../src/common/wire/api.ts";
import { createKeyspace } from "../../../../src/common/wire/rpcs/keyspaces.ts";
import { there } from "../../../kit/there.ts";
import { requestId } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { World } from "../../../kit/virtual/world.ts";
import { keepState } from "./keepers.ts";

const WITH_STATE = {
  name: "kv",
  kind: "hash",
  hashFunction: "xxh64",
  leaseMode: "exclusive",
  dataKind: "local",
  hasState: true,
  leaseDurationMs: 0,
  renewIntervalMs: 0,
} as const;

async function recordOf(placed: VirtualNodes, name: string): Promise<KeyspaceRecord> {
  return await placed.run(placed.cadastre.ensureKeyspace(name));
}

async function lowKeyspaces(placed: VirtualNodes): Promise<string[]> {
  const { problems } = await placed.run(placed.client.directory.getVerdict({}));
  return problems.filter(({ kind }) => kind === "replicasLow").map(({ subject }) => subject);
}

test("the library and the CLI make the same keyspace, with three replicas", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.run(placed.cadastre.ensureKeyspace("library", { state: true }));
  expect((await placed.cli("keyspace create cli --state")).stdout).toContain("3 replicas");
  const byLibrary = await recordOf(placed, "library");
  expect(byLibrary).toMatchObject({ replicas: 3, minInSync: 2, placement: "auto" });
  const { createdRevision, keyspaceId, name } = byLibrary;
  const byCli = await recordOf(placed, "cli");
  expect({ ...byCli, createdRevision, keyspaceId, name }).toEqual(byLibrary);
  expect(await lowKeyspaces(placed)).toEqual([]);
});

test("the client and the server each apply the default, because the other may be older", () => {
  expect(createKeyspace.complete?.(WITH_STATE)).toMatchObject({ replicas: 3 });
  const bytes = createKeyspace.encodeRequest({ ...WITH_STATE, requestId: requestId("c") });
  expect(createKeyspace.decodeRequest(bytes)).toMatchObject({ value: { replicas: 3 } });
});

test("a stated minimum is checked against the default", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.cli("keyspace create cli --state --min-in-sync 3");
  await placed.run(placed.cadastre.ensureKeyspace("library", { state: true, minInSync: 3 }));
  for (const name of ["cli", "library"])
    expect(await recordOf(placed, name)).toMatchObject({ replicas: 3, minInSync: 3 });
});

test("state with affinity cannot be replicated, so it must state one copy", async () => {
  const ensured = new World().cadastre.ensureKeyspace("kv", { state: true, mode: "affinity" });
  await expect(ensured).rejects.toThrow("state 1 to keep one copy");
  const placed = new VirtualNodes({ count: 1 });
  const line = "keyspace create kv --state --mode affinity";
  expect((await placed.cli(line)).stderr).toContain("--replicas 1");
  expect((await placed.cli(`${line} --replicas 1`)).stdout).toContain("Created");
});

test("a test cluster takes writes on one node, unless the replicas are stated", async () => {
  const { cadastre } = new World();
  const relaxed = await cadastre.ensureKeyspace("kv", { state: true, partitions: 1 });
  expect(relaxed).toMatchObject({ replicas: 3, minInSync: undefined });
  const node = await cadastre.join({ id: "a", address: "a:80" });
  node.http(({ state }) => state.put("row", "1"));
  const routes = await cadastre.routes("kv");
  expect((await routes.fetch("key", { method: "POST" })).ok).toBe(true);
  const stated = await cadastre.ensureKeyspace("stated", { state: true, replicas: 3 });
  expect(stated.minInSync).toBe(2);
});

test("state with one copy keeps it, and the verdict has the command that raises it", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.cli("keyspace create kv --state --replicas 1");
  const ensured = await placed.run(placed.cadastre.ensureKeyspace("kv", { state: true }));
  expect(ensured.replicas).toBeUndefined();
  await placed.cli("keyspace create kv --state --if-not-exists");
  expect(await recordOf(placed, "kv")).toEqual(ensured);
  const { stdout } = await placed.cli("status");
  await placed.cli(there(/`cadastre (keyspace update .*?)`/.exec(stdout)?.[1]));
  expect(await recordOf(placed, "kv")).toMatchObject({ replicas: 3, pendingMinInSync: 2 });
  expect(await lowKeyspaces(placed)).toEqual([]);
});

test("only local data without a stated number is marked, and the mark is stored", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.cli("keyspace create omitted");
  await placed.cli("keyspace create stated --replicas 1");
  await placed.cli("keyspace create shared --data shared");
  placed.cluster.restartAll();
  await placed.pass(5_000);
  const { keyspaces } = await placed.run(placed.client.keyspaces.listKeyspaces({}));
  const marked = keyspaces.filter(({ replicasUnstated }) => replicasUnstated === true);
  expect(marked).toMatchObject([{ name: "omitted", replicas: undefined }]);
});

test("a keyspace from before the fleet version is not marked, but is listed", async () => {
  const placed = new VirtualNodes({ count: 1, versionOf: () => 8 });
  await placed.create({ data: "local" }, "stored");
  await placed.create({ data: "local" }, "other");
  expect((await recordOf(placed, "stored")).replicasUnstated).toBeUndefined();
  keepState(placed.client);
  await placed.join("a", { keyspaces: ["stored"] });
  expect(await lowKeyspaces(placed)).toEqual(["stored"]);
});
