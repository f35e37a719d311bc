// Servers without `cluster.id` move to other addresses, and are not confused with their doubles.
import { cpSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { BINARY, releasedBuild } from "../../kit/processes/builds.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { placeFor, Site, statusAt, threePlaces, verbsAt } from "./site.ts";
import { Verbs } from "../../kit/processes/verbs.ts";

async function founded(binary = BINARY) {
  const site = new Site();
  const old = await threePlaces();
  site.binary = binary;
  await site.startAll(old);
  site.binary = BINARY;
  const endpoints = old.map(({ grpc }) => grpc);
  await new Verbs(binary, endpoints).must("keyspace create kept --placement manual");
  return { site, old, next: await threePlaces() };
}

/** Nobody is granted the range of "kept", which is a notice. */
function untilSettled(place: Parameters<typeof statusAt>[0]): Promise<void> {
  return until(async () =>
    (await statusAt(place)).problems.every(({ kind }) => kind === "rangesUngranted"),
  );
}

test("a server that the quorum needs moves, and status names the lists that are behind", async () => {
  const { site, old, next } = await founded();
  await site.stop(2, 3);
  site.start(3, [old[0], old[1], next[2]]);
  await site.ready(next[2]);
  await site.running.get(1)?.says(`has another address for server 3, which is at ${next[2].grpc}`);
  await site.stop(1);
  site.start(1, [next[0], old[1], old[2]]);
  await site.ready(next[0]);
  await verbsAt(next[2]).must("keyspace create later --placement manual");
  // It has slept through both moves.
  site.start(2, old);
  await site.ready(old[1]);
  await until(async () => (await statusAt(old[1])).verdict === "healthy");
  expect(await verbsAt(old[1]).must("status")).toContain(
    "note: cluster.servers differs from the membership: correct the list before the next " +
      "restart, or restart server 3 with its new addresses\n" +
      `  cause: on servers 1, 2 it has another address for server 3, which is at ${next[2].grpc}`,
  );
}, 180_000);

test("the stores of 0.4.0 move all at once, but not under another name", async () => {
  const { site, old, next } = await founded((await releasedBuild("0.4.0")).binary);
  const { clusterId } = await statusAt(...old);
  await site.stop(1, 2, 3);
  const wrong = site.start(1, next, { name: "other" });
  expect((await wrong.ended).code).toBe(1);
  expect(wrong.stderr()).toContain(`belongs to cluster ${clusterId}, and records no name`);
  await site.startAll(next);
  await untilSettled(next[0]);
  expect(await statusAt(next[0])).toMatchObject({ clusterId, keyspaces: [{ name: "kept" }] });
}, 300_000);

test("a new cluster at the vacated addresses and the moved one leave each other alone", async () => {
  const { site, old, next } = await founded();
  const client = realClient([old[0].grpc], "stale");
  await client.directory.listRanges({ keyspace: "kept" });
  await site.stop(1, 2, 3);
  const twin = new Site();
  await twin.startAll(old);
  for (const name of ["a", "b", "c", "d", "kept"])
    await verbsAt(...old).must(`keyspace create ${name} --placement manual`);
  await expect(client.directory.listRanges({ keyspace: "kept" })).rejects.toThrow(
    "another cluster",
  );
  client.close();

  // Each looks for its peers where the twin's servers are now.
  await site.startAll(next);
  expect(twin.log).toContain("two clusters that share an id");
  await untilSettled(next[0]);
  const [ours, theirs] = [await statusAt(next[0]), await statusAt(old[0])];
  expect(ours.clusterId).toBe(theirs.clusterId);
  expect([ours.keyspaces.length, theirs.keyspaces.length]).toEqual([1, 5]);
  expect(theirs.servers).toMatchObject(old.map(({ grpc }) => ({ address: grpc })));
  expect(site.log + twin.log).not.toContain("quarantined");
  const mixed = await verbsAt(next[0]).run(`cluster add ${old[1].grpc}`);
  expect(mixed.stderr).toContain("belongs to another cluster");
}, 180_000);

test("copies of a running cluster's directories exit, and leave it as it was", async () => {
  const { site, old, next } = await founded();
  await site.stop(1, 2, 3);
  const copy = new Site();
  cpSync(site.dir, copy.dir, { recursive: true });
  await site.startAll(old);
  await until(async () => (await statusAt(...old)).verdict === "healthy", WAIT_MS);
  for (const server of next.map(({ id }) => copy.start(id, next))) {
    expect((await server.ended).code).toBe(1);
    expect(server.stderr()).toMatch(/server \d already runs at .*restore a backup/);
  }
  expect(copy.log).not.toMatch(/peerReachable|ownAddressTold/);
  expect((await statusAt(old[0])).servers).toMatchObject(
    old.map(({ grpc }) => ({ address: grpc })),
  );
}, 180_000);

test("a sole server moves, and keeps its id in a restore", async () => {
  const site = new Site();
  const [before, after] = [await placeFor(1), await placeFor(1)];
  await site.startAll([before]);
  const { clusterId } = await statusAt(before);
  await site.stop(1);
  await site.startAll([after]);
  await until(async () => (await statusAt(after)).servers[0].address === after.grpc);
  expect(await statusAt(after)).toMatchObject({ clusterId, verdict: "healthy" });

  const backup = `${site.dir}/today.backup`;
  await verbsAt(after).must("backup save", backup);
  await site.stop(1);
  rmSync(site.dataDir(1), { recursive: true });
  await verbsAt(after).must(
    "backup restore --generation 1 --old-cluster-dead --config",
    `${site.dir}/s1.yaml`,
    backup,
  );
  await site.startAll([after]);
  expect(await statusAt(after)).toMatchObject({ clusterId });
}, 180_000);

test("a member that has lost its disk is told so, although it derives another id", async () => {
  const { site, old, next } = await founded();
  const { clusterId } = await statusAt(...old);
  for (const [list, says] of [
    [[old[0], old[1], next[2]], "mount that volume"],
    [[old[0]], "quarantined"],
  ] as const) {
    await site.stop(1);
    rmSync(site.dataDir(1), { recursive: true });
    await site.start(1, list).says(says);
    await site.running.get(1)?.says("serverStarted");
    await site.ready(old[1], old[2]);
    const status = await statusAt(...old);
    expect(status.clusterId).toBe(clusterId);
    expect(status.problems[0].cause).toContain("it answers for another cluster");
  }
  await verbsAt(...old).must("cluster remove 1");
}, 180_000);

test("a server does not move to a host that its certificate lacks", async () => {
  const site = new Site();
  const before = await placeFor(1);
  const after = { ...before, peer: before.peer.replace("127.0.0.1", "127.0.0.9") };
  await site.startAll([before]);
  const created = await verbsAt(before).run("keyspace create kept --tls-mode require");
  expect(created.stderr.match(/TLS is off/g)).toHaveLength(1);
  await site.stop(1);
  const dir = `${site.dir}/certs`;
  await verbsAt().must("certs init --dir", dir);
  await verbsAt().must("certs issue server-1 --role peer --host 127.0.0.1 --dir", dir);
  site.flags = [
    `--tls-ca=${dir}/ca.pem`,
    `--tls-cert=${dir}/server-1.pem`,
    `--tls-key=${dir}/server-1-key.pem`,
  ];
  const refused = site.start(1, [after]);
  expect((await refused.ended).code).toBe(1);
  expect(refused.stderr()).toContain("does not name 127.0.0.9; issue one with --host");
  await site.start(1, [await placeFor(1)]).says("serverStarted");
}, 180_000);
