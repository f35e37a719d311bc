// The fleet version (law 63), and the lookups that depend on it. A call that goes straight to a
// server's services sends only what the test gives, as a program of 0.7.0 would.
import { describe, expect, test } from "vitest";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { fleetVersionOf } from "../../../src/directory/machine/root/registry/fleet.ts";
import {
  addHashKeyspace,
  clusterWith,
  join,
  LINEARIZABLE,
  LOCAL,
  register,
  registerRequest,
} from "../../kit/virtual/calls.ts";
import { startCommand } from "../../kit/virtual/cli.ts";
import { routerOver, VirtualClients } from "../../kit/virtual/clients.ts";
import { ROOT, SHARD, VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";

const KEY = Buffer.from("user-100");
const NEW = { fleetVersion: 9 };

/** A cluster that had a keyspace at version 8, after `before` and its servers' upgrade. */
async function upgraded(before?: (cluster: VirtualCluster) => Promise<unknown>) {
  let version: number | undefined = 8;
  const storage = { checkpointBytesMin: 1, logTrailingBytes: 0, snapshotBytesPerSecond: 1e9 };
  const cluster = await clusterWith([], { versionOf: () => version, storage });
  await addHashKeyspace(cluster, "users", "xxh64");
  await before?.(cluster);
  version = undefined;
  cluster.restartAll();
  await cluster.until(() => cluster.ids.every((id) => versionsAt(cluster, id)[0] === 9));
  await cluster.leader(SHARD);
  return cluster;
}

function versionsAt(cluster: VirtualCluster, id: number) {
  const { rootState } = cluster.core(id as never).groups;
  return [rootState.version, fleetVersionOf(rootState)];
}

async function fleetOf(cluster: VirtualCluster) {
  const request = { pageSize: 0, pageToken: "" };
  return (await cluster.answer(cluster.at().keyspaces.listKeyspaces(request, WAIT))).fleetVersion;
}

async function run(cluster: VirtualCluster, line: string) {
  const clients = new VirtualClients(cluster);
  const connect = () => ({
    client: clients.client("cli"),
    endpoints: cluster.ids.map((id) => `server-${id}:1`),
    channels: (address: string) => clients.channel(address),
  });
  const running = startCommand(line.split(" "), { clock: cluster.clock, connect } as never);
  await running.loaded;
  return cluster.result(running);
}

function checkIn(cluster: VirtualCluster, owner: object, more = {}) {
  const request = { owner, group: SHARD, address: "m:1", deleted: [], protocol: 2, ...more };
  return cluster.result(cluster.at().moves.checkIn(request as never, WAIT));
}

test("a new cluster starts at the highest version, even if a founder is late", async () => {
  expect(await fleetOf(await clusterWith())).toBe(9);
  const cluster = new VirtualCluster();
  cluster.crash(3 as never);
  await cluster.until(() => cluster.root.cluster !== undefined);
  expect(versionsAt(cluster, 1)).toEqual([8, 8]);
  cluster.restart(3 as never);
  await cluster.until(() => cluster.root.version === 9);
  expect(await fleetOf(cluster)).toBe(9);
});

test("it rises with the last node's report, and outlasts restarts and older nodes", async () => {
  const cluster = await upgraded(async (old) => {
    await register(old, 1 as never, "a");
    // Below cluster version 9, a report cannot be stored.
    await register(old, 1 as never, "b", NEW);
  });
  const leader = await cluster.leader(ROOT);
  await register(cluster, leader, "a", NEW);
  cluster.restartAll();
  expect(await fleetOf(cluster)).toBe(8);
  await register(cluster, leader, "b", { fleetVersion: 12 });
  expect(await fleetOf(cluster)).toBe(9);
  await register(cluster, leader, "a");
  await cluster.clock.advance(2_000);
  cluster.restartAll();
  expect(await fleetOf(cluster)).toBe(9);
});

test("only the latest registration counts, and status names who holds it back", async () => {
  const cluster = await upgraded();
  expect((await run(cluster, "status")).stdout).toContain("fleet version 8 waits for a node");
  const at = await cluster.leader(ROOT);
  await register(cluster, at, "gone");
  await register(cluster, at, "back", NEW);
  await join(cluster, at, "back");
  expect((await run(cluster, "status")).stdout).toMatch(
    /fleet version 8 is held back by gone \(stopped\), back\n.*node remove ID.*\n.*raise-fleet/,
  );
  await register(cluster, at, "back", NEW);
  expect(JSON.parse((await run(cluster, "status -o json")).stdout)).toMatchObject({
    fleetVersion: 8,
    fleetHeldBy: ["gone"],
  });
  expect((await run(cluster, "node remove gone --yes")).exitCode).toBe(0);
  expect(await fleetOf(cluster)).toBe(9);
  expect((await run(cluster, "status")).stdout).not.toContain("fleet");
});

test.each(["the ready store", "a mover of its own"])(
  "an older node with %s prevents the raise by hand, and cannot join after it",
  async (store) => {
    const cluster = await upgraded();
    const at = await cluster.leader(ROOT);
    const old = { keepsState: store === "the ready store" };
    const foreign = await join(cluster, at, "python");
    expect((await checkIn(cluster, foreign, { usesOwnTool: true })).ok).toBe(true);
    if (old.keepsState) await register(cluster, at, "n", old);
    else expect((await checkIn(cluster, await join(cluster, at, "n"))).ok).toBe(true);
    const refused = await run(cluster, "cluster raise-fleet-version --yes");
    expect(refused.stderr).toMatch(/have not reported fleet version 9: n; restart/);

    await register(cluster, at, "n", { ...old, ...NEW });
    expect((await run(cluster, "cluster raise-fleet-version")).stderr).toContain("add --yes");
    expect(await fleetOf(cluster)).toBe(8);
    expect((await run(cluster, "cluster raise-fleet-version --yes")).stdout).toContain("is now 9");
    expect((await run(cluster, "cluster raise-fleet-version")).stdout).toContain("is already 9");

    const why = { error: { message: expect.stringMatching(/mover.*upgrade/) as string } };
    const again = cluster.at().ownership.register({ ...registerRequest("n"), ...old }, WAIT);
    expect(await cluster.result(again)).toMatchObject(why);
    expect(await checkIn(cluster, await join(cluster, at, "unknown"))).toMatchObject(why);
    expect((await checkIn(cluster, foreign, { usesOwnTool: true })).ok).toBe(true);
    await register(cluster, at, "python");
  },
);

test("below cluster version 9, the raise is refused by name", async () => {
  const cluster = await clusterWith([], { versionOf: () => 8 });
  const { stderr } = await run(cluster, "cluster raise-fleet-version --yes");
  expect(stderr).toContain("the fleet version needs cluster version 9");
});

describe.each([
  ["a server", LINEARIZABLE],
  ["a router's copy", LOCAL],
  ["a router that asks a server", LINEARIZABLE],
])("lookups of eight bytes at %s", (where, read) => {
  async function start() {
    const cluster = await upgraded();
    const clients = new VirtualClients(cluster);
    const router = routerOver(clients.client("router"), cluster.clock);
    void router.shards.run();
    await cluster.until(() => router.shards.liveShards.hasMap);
    const isServer = where === "a server";
    const services: ApiServices = isServer ? cluster.at() : router.services;
    const { directory } = isServer ? clients.client("app") : router.connect();
    const asked = { keyspace: "users", read };
    const raw = async (more: object = {}) => {
      const one = services.directory.lookup({ ...asked, key: KEY, ...more }, WAIT);
      const many = services.directory.lookupBatch({ ...asked, keys: [KEY], ...more }, WAIT);
      const answers = await cluster.result(Promise.all([one, many]));
      return answers.map((answer) => (answer.ok ? "ok" : answer.error.message));
    };
    return { asked, cluster, directory, raw };
  }

  test("unmarked bytes pass as a position until the fleet version has risen", async () => {
    const { cluster, raw } = await start();
    expect(await raw()).toEqual(["ok", "ok"]);
    await register(cluster, await cluster.leader(ROOT), "n", NEW);
    await cluster.clock.advance(3_000);
    expect(await raw()).toEqual([
      expect.stringContaining("set hash_key or is_position"),
      expect.stringContaining("set hash_keys or is_position"),
    ]);
    expect(await raw({ isPosition: true })).toEqual(["ok", "ok"]);
    expect(await raw({ keyspace: "demo" })).toEqual(["ok", "ok"]);
  });

  test("the library's unmarked bytes are refused at once", async () => {
    const { asked, cluster, directory } = await start();
    const refusal = { reason: "INVALID", message: expect.stringContaining("isPosition") as string };
    const calls: (() => Promise<unknown>)[] = [
      () => directory.lookup({ ...asked, key: KEY }),
      () => directory.lookupBatch({ ...asked, keys: ["text", KEY] }),
    ];
    if (where === "a server") {
      calls.push(() => directory.getHistory({ keyspace: "users", key: KEY }));
      calls.push(() => directory.lookupAt({ keyspace: "users", key: KEY, revision: 1 as never }));
    }
    for (const call of calls) await expect(cluster.result(call())).rejects.toMatchObject(refusal);

    const key = positionOf("xxh64", KEY);
    const { route } = await cluster.result(directory.lookup({ ...asked, key: "user-100" }));
    for (const marked of [
      { key: KEY, hashKey: true },
      { key, isPosition: true },
      { key, hashKey: false },
    ]) {
      const answer = await cluster.result(directory.lookup({ ...asked, ...marked }));
      expect(answer.route).toEqual(route);
    }
    const both = directory.lookup({ ...asked, key, hashKey: true, isPosition: true });
    await expect(cluster.result(both)).rejects.toThrow("set only one");
  });
});
