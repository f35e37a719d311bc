// The setting `maxClusterVersion` holds the cluster version for as long as any member has it.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { requireVersion } from "../../../src/directory/server/calls/versions.ts";
import { loadConfig } from "../../../src/directory/server/config/load.ts";
import { backupOf, restore } from "../backup/support.ts";
import { ROOT, VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { holding } from "./held-cluster.ts";

const [ONE, TWO, THREE, FOUR] = [1, 2, 3, 4] as [ServerId, ServerId, ServerId, ServerId];
const ADDRESSES = { grpcAddress: "h:1", peerAddress: "h:2", httpAddress: "h:3" };

/** A new cluster. `holds` and `olds` count from a server's next start. */
async function found(initial: Readonly<Record<number, number>>) {
  const holds = new Map(Object.entries(initial).map(([id, hold]) => [Number(id), hold]));
  const olds = new Set<number>();
  const cluster = new VirtualCluster({
    coreOf: holding((id) => holds.get(id)),
    versionOf: (id) => (olds.has(id) ? 8 : undefined),
  });
  const settled = async (): Promise<number> => {
    await cluster.clock.advance(5_000);
    return cluster.root.version;
  };
  const restart = (id: ServerId): Promise<number> => {
    cluster.crash(id);
    cluster.restart(id);
    return settled();
  };
  const change = async (changed: object) => {
    const none = { addServerIds: [], promoteServerIds: [], removeServerIds: [] };
    const leader = cluster.at(await cluster.leader(ROOT));
    const { groups } = await cluster.answer(leader.cluster.getStatus({}, WAIT));
    const asOf = groups[0]?.membership.changeCount ?? 0;
    const request = { ...none, group: ROOT, asOf, dryRun: false, ...changed };
    return await cluster.result(leader.cluster.changeMembers(request, WAIT));
  };
  const add = async (serverId: ServerId) => {
    cluster.join(serverId);
    const server = { serverId, ...ADDRESSES, storeUuid: "new" };
    await cluster.answer(cluster.at(ONE).cluster.putServer(server, WAIT));
    return await change({ addServerIds: [serverId] });
  };
  await settled();
  return { add, change, cluster, holds, olds, restart, settled };
}

test.each([8, 9])("a cluster that is founded with %i rises to it", async (hold) => {
  const { cluster } = await found({ 1: hold, 2: hold, 3: hold });
  expect(cluster.root.version).toBe(hold);
  expect(cluster.warnings.map(({ event }) => event)).not.toContain("maxClusterVersionPassed");
});

test.each([ONE, TWO, THREE])("server %i alone holds it, also while it is down", async (id) => {
  const { cluster, holds, settled } = await found({ [id]: 8 });
  expect(cluster.root.version).toBe(8);
  cluster.crash(id);
  expect(await settled()).toBe(8);
  holds.clear();
  cluster.restart(id);
  expect(await settled()).toBe(9);
});

test("the lowest setting counts, and the version rises when the last is removed", async () => {
  const { cluster, holds, restart } = await found({ 1: 8, 2: 9, 3: 8 });
  const versions = [cluster.root.version];
  holds.clear();
  for (const id of cluster.ids) versions.push(await restart(id));
  expect(versions).toEqual([8, 8, 8, 9]);
});

test("what a server said before it was rolled back does not raise the version", async () => {
  const { holds, olds, restart } = await found({ 1: 8 });
  olds.add(THREE);
  await restart(THREE);
  holds.clear();
  expect(await restart(ONE)).toBe(8);
});

test("every server refuses a feature of the next version, and names the holder", async () => {
  const { cluster, holds, olds, restart } = await found({ 2: 8 });
  const refusalAt = (id: ServerId) =>
    cluster.result(requireVersion(cluster.core(id).groups, "a novelty", WAIT, 9));
  const message =
    "a novelty needs cluster version 9, and the cluster is at 8, " +
    "held by maxClusterVersion on server 2; restart without that setting once you need no rollback";
  for (const id of cluster.ids)
    expect(await refusalAt(id)).toMatchObject({ reason: "DENIED", message });
  holds.clear();
  olds.add(TWO);
  await restart(TWO);
  expect((await refusalAt(ONE))?.message).toContain("upgrade and start every server");
});

test("a setting below the cluster's version stops nothing, and is warned of once", async () => {
  const { cluster, holds, restart } = await found({});
  holds.set(TWO, 8);
  expect(await restart(TWO)).toBe(9);
  await cluster.create("kv", 1, TWO);
  const warned = cluster.warnings.filter(({ event }) => event === "maxClusterVersionPassed");
  expect(warned.map(({ server }) => server)).toEqual([TWO]);
});

test("a server that joins with a setting below the cluster's version is told so", async () => {
  const { add } = await found({ 4: 8 });
  const message =
    "server 4 has maxClusterVersion 8, and the cluster is at 9 already; " +
    "restart it without that setting";
  expect(await add(FOUR)).toMatchObject({ error: { message } });
});

test("a server that joins with the last release is told to upgrade", async () => {
  const { add, olds } = await found({});
  olds.add(FOUR);
  const message = "server 4 does not support cluster version 9; upgrade it";
  expect(await add(FOUR)).toMatchObject({ error: { message } });
});

test("a server that joins holds the version until it is removed", async () => {
  const { add, change, cluster, holds, restart, settled } = await found({ 1: 8, 4: 8 });
  expect(await add(FOUR)).toMatchObject({ ok: true });
  holds.delete(ONE);
  expect(await restart(ONE)).toBe(8);
  const holders = async () =>
    (await cluster.answer(cluster.at(TWO).cluster.getStatus({}, WAIT))).versionHolds;
  expect(await holders()).toEqual([{ serverId: 4, maxClusterVersion: 8 }]);
  expect(await change({ removeServerIds: [FOUR] })).toMatchObject({ ok: true });
  expect(await settled()).toBe(8);
  await cluster.answer(cluster.at(ONE).cluster.removeServer({ serverId: FOUR }, WAIT));
  expect([await settled(), await holders()]).toEqual([9, undefined]);
});

test("a restore keeps the version while it is held, and never lowers it", async () => {
  const { cluster, holds, settled } = await found({ 1: 8 });
  const backup = await backupOf(cluster);
  await restore(cluster, backup);
  expect(await settled()).toBe(8);
  holds.clear();
  await restore(cluster, backup, { generation: 2 });
  expect(await settled()).toBe(9);
  holds.set(ONE, 8);
  await restore(cluster, await backupOf(cluster), { generation: 3 });
  expect(await settled()).toBe(9);
});

test("the file, a variable and a flag give it, within the versions that exist", () => {
  const text = "server: {id: 1, dataDir: d}\nlisten: {grpc: 'h:1', peer: 'h:2', http: 'h:3'}\n";
  const given = (more: string, env = {}, flags = {}): unknown => {
    const loaded = loadConfig({ file: { name: "c.yaml", text: text + more }, env, flags });
    return loaded.ok ? loaded.value.config.maxClusterVersion : loaded.error.join();
  };
  expect([
    given(""),
    given("maxClusterVersion: 4"),
    given("", { CADASTRE_MAX_CLUSTER_VERSION: "4" }),
    given("", {}, { "max-cluster-version": "4" }),
    given("maxClusterVersion: 0"),
    given("maxClusterVersion: 10"),
    given("", { CADASTRE_MAX_CLUSTER_VERSION: "0.3.0" }),
  ]).toEqual([
    undefined,
    4,
    4,
    4,
    "maxClusterVersion: must be at least 1, not 0",
    "maxClusterVersion: must be at most 9, not 10",
    'maxClusterVersion (CADASTRE_MAX_CLUSTER_VERSION): must be a whole number, not "0.3.0"',
  ]);
});
