// The notices that name trouble before it strikes, as each of three servers lists them.
import { expect, test } from "vitest";
import { MIB } from "../../../src/common/base/room.ts";
import type { ResourceUsage } from "../../../src/common/wire/rpcs/cluster/status.ts";
import { idleFindings } from "../../../src/directory/health/findings/idle-nodes.ts";
import {
  createServerCore,
  type ServerCoreOptions,
} from "../../../src/directory/server/process/server-core.ts";
import { SHARD, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";

/** The notices, after checking that every server lists the same ones under `healthy`. */
async function noticesOf({ cluster }: VirtualNodes, keyspaces?: string[]): Promise<string[]> {
  const caller = { identity: { role: "reader", name: "r", keyspaces }, remote: "" } as const;
  const lists: string[][] = [];
  for (const id of cluster.ids) {
    const asked = cluster.core(id).services.directory.getVerdict({}, { ...WAIT, caller });
    const { problems, verdict } = await cluster.answer(asked);
    expect(verdict).toBe("healthy");
    lists.push(problems.map(({ kind, subject }) => `${kind} ${subject}`));
  }
  expect(lists.slice(1)).toEqual(lists.slice(0, -1));
  return lists[0] ?? [];
}

async function withFacts(factsOf: (id: number) => Partial<ServerCoreOptions>) {
  const world = new VirtualNodes({
    coreOf: (id) => (options) => createServerCore({ ...options, ...factsOf(id) }),
  });
  await world.pass(5_000);
  return world;
}

test.each([
  ["descriptors", 900, 1_000, "descriptorsLow", "900 of 1000 are open"],
  ["connections", 108, 120, "descriptorsLow", "108 of the 120 connections"],
  ["heap", 300 * MIB, 400 * MIB, "memoryLow", "heap holds 300 of 400 MiB"],
  ["cgroup", 900 * MIB, 1_000 * MIB, "memoryLow", "cgroup uses 900 of 1000 MiB"],
])("a server is low on %s from %i of %i on", async (resource, used, limit, kind, cause) => {
  const later = { resource: "ofLaterRelease", used: 1, limit: 1 };
  let usage: ResourceUsage[] = [{ resource, used: used - 1, limit }, later];
  const world = await withFacts((id) => (id === 2 ? { usage: () => usage } : {}));
  expect(await noticesOf(world)).toEqual([]);
  usage = [{ resource, used, limit }];
  expect(await noticesOf(world)).toEqual([`${kind} 2`]);
  const { stdout } = await world.cli("status");
  expect(stdout).toMatch(/^healthy: .*\nnote: server 2 is running out of/);
  expect(stdout).toContain(cause);
});

test("a shard's leader is low on CPU once it needs over half of it", async () => {
  let used = 100;
  const world = await withFacts(() => ({ usage: () => [{ resource: "cpu", used, limit: 200 }] }));
  expect(await noticesOf(world)).toEqual([]);
  used = 101;
  expect(await noticesOf(world)).toEqual([`cpuLow ${await world.cluster.leader(SHARD)}`]);
  expect((await world.cli("status")).stdout).toContain("uses 0.101 of its 0.2 cores");
});

test("the certificates that one server knows of are listed by all, within scope", async () => {
  const end = { remainingMs: 3 * 86_400_000, isIssuer: false };
  const certificateEnd = { remainingMs: 0, isIssuer: true };
  const tls = { mode: "require", plainConnections: [], certificateProblem: "", certificateEnd };
  const world = await withFacts((id) => ({
    nodeCertificates: () => new Map(id === 3 ? [["a", end]] : []),
    ...(id === 2 && { tls: () => tls }),
  }));
  await world.create();
  await world.join("a", { keyspaces: ["kv"] });
  await world.until({ a: 12 });
  const ofServer = "certificateExpiring server 2";
  expect(await noticesOf(world)).toEqual(["certificateExpiring a", ofServer]);
  expect(await noticesOf(world, ["other"])).toEqual([ofServer]);
  const { stdout } = await world.cli("status");
  expect(stdout).toMatch(/certificate of node a is near its end: replace .*\n.*expires in 3d\n/);
  expect(stdout).toMatch(/certificate of server 2 .*: renew or replace its CA.*\n.*has expired\n/);
});

test("a drained node is listed once it has returned, until it is undrained", async () => {
  const world = await VirtualNodes.with(["a", "b"]);
  expect(await noticesOf(world)).toEqual([]);
  await world.cli("node drain a --wait");
  expect(await noticesOf(world)).toEqual([]);
  await world.run(world.nodes.get("a")?.leave() ?? Promise.reject(new Error("a has joined")));
  await world.pass(1_000);
  expect(await noticesOf(world)).toEqual([]);
  await world.join("a");
  await world.pass(2_000);
  expect(await noticesOf(world)).toEqual(["nodeIdle a"]);
  expect((await world.cli("status")).stdout).toContain("run `cadastre node undrain a`");
  await world.cli("node undrain a");
  expect(await noticesOf(world)).toEqual([]);
});

test("a drained node that keeps a range of a manual keyspace is not idle", async () => {
  const world = await VirtualNodes.with(["a", "b"]);
  await world.cli("keyspace create pinned --placement manual --data none");
  await world.cli("grant --keyspace pinned --all --to a");
  await world.cli("node drain a");
  await world.until({ a: 1, b: 12 });
  expect(await noticesOf(world)).toEqual([]);
});

test("nor is one that has a range in another shard, or a copy", () => {
  const shard = (idleIds: string[], copies = 0) => ({
    findings: [],
    keyspaces: [],
    present: [{ nodeId: "a", trouble: undefined, copies, requestsPerSecond: undefined }],
    idleIds,
  });
  expect(idleFindings([shard(["a"]), shard(["a"])])).toHaveLength(1);
  expect(idleFindings([shard([]), shard(["a"])])).toEqual([]);
  expect(idleFindings([shard(["a"], 1)])).toEqual([]);
});
