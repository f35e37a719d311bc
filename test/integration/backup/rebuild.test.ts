// The guide's rebuild from the nodes on real processes, after the servers have started empty once.
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { CLUSTER_ID, RealCluster } from "../../kit/processes/cluster.ts";
import { NodeGroup } from "../../kit/processes/nodes.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

test("empty servers get no node and rotate no real backup, and a rebuild finds every key", async () => {
  const folder = freshFolder();
  const dir = path.join(folder, "backups");
  mkdirSync(dir);
  const real = await RealCluster.start(3, { backup: { dir, everyMs: 1_000, keep: 2 } });
  const endpoints = real.servers.map(({ grpc }) => grpc);
  const verbs = new Verbs(BINARY, endpoints);
  const nodes = new NodeGroup(endpoints, folder);
  const create = () =>
    verbs.must("keyspace create demo --placement auto --split-at m --replicas 1");
  const backups = () => readdirSync(dir).filter((name) => /-s1-.*\.backup$/.test(name));
  const loseServers = async () => {
    for (const { id } of real.servers) await real.kill(id);
    for (const { id } of real.servers) rmSync(real.dataDir(id), { recursive: true });
  };
  for (const id of ["a", "b"]) await nodes.start(id);
  await create();
  for (const key of ["apple", "pear"]) await verbs.must(`demo put ${key} ripe-${key}`);
  await until(() => backups().length === 2, WAIT_MS);

  await loseServers();
  const realBackups = backups();
  await real.startServers();
  await until(
    async () => /b has the data of another/.test((await verbs.run("status")).stdout),
    WAIT_MS,
  );
  const seen = new Set<string>();
  await until(() => backups().every((name) => seen.add(name)) && seen.size > 7, WAIT_MS);
  expect(realBackups.filter((name) => !existsSync(path.join(dir, name)))).toEqual([]);
  expect(backups().length).toBeLessThanOrEqual(realBackups.length + 3);

  for (const id of ["a", "b"]) await nodes.stop(id, "SIGKILL");
  await loseServers();
  const offline = new Verbs(BINARY, []);
  const printed = new Set<string>();
  for (const { id } of real.servers) {
    const file = path.join(folder, `${id}.yaml`);
    const cluster = { name: "test", id: CLUSTER_ID, servers: real.servers };
    writeFileSync(file, JSON.stringify({ server: { id, dataDir: real.dataDir(id) }, cluster }));
    const unnamed = await offline.run("cluster rebuild --config", file);
    expect([unnamed.exit, unnamed.stderr]).toEqual([2, expect.stringContaining("--wait-for-node")]);
    const line =
      "cluster rebuild --generation 1 --owners-stopped --wait-for-node a --wait-for-node b -o json";
    printed.add(
      (JSON.parse(await offline.must(line, "--config", file)) as { lineage: string }).lineage,
    );
  }
  expect(printed.size).toBe(1);
  await real.startServers();
  await create();
  for (const id of ["a", "b"]) await nodes.start(id);
  for (const key of ["apple", "pear"])
    expect(await verbs.must(`demo get ${key}`)).toContain(`ripe-${key}`);
  await verbs.must("backup resume --accept-data-loss");
  expect(await verbs.must("demo get apple")).toContain("ripe-apple");
}, 300_000);
