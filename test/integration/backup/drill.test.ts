// The disaster drill, on real processes with TLS and under the demo's load: rotate the
// certificates, restart every server, replace one, back up, lose two of three, recover, and restore
// elsewhere. No acknowledged write may be lost, and no epoch may repeat. The values are on the
// storage nodes' own disks, with two copies of each range.
import { readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, expect, test } from "vitest";
import {
  ensureServerCertificate,
  initFolder,
  issueInto,
} from "../../../src/cli/verbs/certs/folder.ts";
import { LOOPBACK_HOSTS, pathsOf } from "../../../src/cli/verbs/certs/folder.ts";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { type KeyValues, Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { type Cadastre, connect } from "../../../src/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { holdFor, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { GrantLedger } from "./grant-ledger.ts";

const LEASE_MS = 3_000;
const PARTITIONS = 8;
const NODES = ["a", "b"];
const DAY_MS = 86_400_000;

const folder = freshFolder();
const certs = path.join(folder, "certs");
const backupFile = path.join(folder, "drill.backup");
const ledger = new GrantLedger();
const fleet = new LocalFleet({ endpoints: [], keyspace: "kv", folder });
const clusters: RealCluster[] = [];
const connections: Cadastre[] = [];
const nodes = new Map<string, Running>();
let ports: readonly number[] = [];
let values: KeyValues;
let writers: Writers | undefined;

afterAll(async () => {
  await Promise.all(connections.map((one) => one.close()));
  await writers?.stop().catch(() => {});
  await fleet.close();
});

function tlsOf(name: string): { ca: string; cert: string; key: string } {
  return { ca: pathsOf(certs, "ca").cert, ...pathsOf(certs, name) };
}

function tlsFlags(name: string): string[] {
  return Object.entries(tlsOf(name)).map(([flag, file]) => `--tls-${flag}=${file}`);
}

async function issue(role: "peer" | "node", name: string, validForMs: number): Promise<void> {
  const file = role === "peer" ? `server-${name}` : name;
  const identity = { role, name, keyspaces: undefined };
  await issueInto(certs, {
    name: file,
    identity,
    hosts: LOOPBACK_HOSTS,
    validForMs,
    replaces: true,
  });
}

function operate(cluster: RealCluster, line: string, ...more: string[]): Promise<string> {
  const running = cluster.servers.filter(({ id }) => cluster.isRunning(id)).map(({ grpc }) => grpc);
  return new Verbs(BINARY, running).must(line, ...more, ...tlsFlags("admin"));
}

async function prepareCluster(more: () => object = () => ({})): Promise<RealCluster> {
  const configOf = ({ id }: { id: number }) => ({
    tls: tlsOf(`server-${id}`),
    integrity: { checkEveryMs: 2_000 },
    backup: { dir: path.join(folder, "scheduled"), everyMs: 10_000, keep: 2 },
    ...more(),
  });
  const cluster = await RealCluster.prepare(3, configOf, { tls: tlsOf("reader") });
  clusters.push(cluster);
  return cluster;
}

async function startServers(cluster: RealCluster): Promise<Cadastre> {
  await cluster.startServers();
  await cluster.waitReady();
  const cadastre = connect(cluster.endpoints, { tls: tlsOf("admin"), timeoutMs: WAIT_MS });
  connections.push(cadastre);
  return cadastre;
}

async function startNode(cluster: RealCluster, id: string): Promise<void> {
  const node = cluster.verbs.spawn(
    `demo node ${id} --keyspace kv`,
    `--listen=127.0.0.1:${ports[NODES.indexOf(id)]}`,
    `--data-dir=${path.join(folder, id)}`,
    ...tlsFlags(id),
  );
  nodes.set(id, node);
  await node.says("session open");
}

async function stopNode(id: string, signal: NodeJS.Signals): Promise<void> {
  // As an operator would, wait until the other node can take everything over.
  if (signal === "SIGTERM") await until(() => ledger.areReplicated, WAIT_MS);
  there(nodes.get(id)).child.kill(signal);
  await there(nodes.get(id)).ended;
}

/** Earlier writers read through this cluster too, from now on. */
async function startLoad({ client }: Cadastre): Promise<Writers> {
  ledger.follow(client, "kv");
  const own = (values = fleet.keyValues(await client.routes({ keyspace: "kv" })));
  return (writers = new Writers({
    put: (...write) => own.put(...write),
    get: (key) => values.get(key),
  }));
}

/** Every range has an owner of that generation, and more writes are acknowledged. */
async function expectService(step: string, generation: number): Promise<void> {
  let acknowledged = 0;
  try {
    await until(() => ledger.ownedIn(generation) === PARTITIONS, WAIT_MS);
    writers?.takeTally();
    await until(() => (acknowledged += writers?.takeTally().acknowledged ?? 0) >= 30, WAIT_MS);
  } catch (cause) {
    const said = [...nodes.values()].map((node) => node.output().slice(-2_000));
    const logs = clusters.at(-1)?.output.slice(-30).join("");
    const read = await values.get("any").catch(String);
    throw new Error([`no service after ${step}`, read, ...said, logs].join("\n"), { cause });
  }
}

test("no acknowledged write is lost and no epoch repeats", { timeout: 600_000 }, async () => {
  await initFolder(certs);
  for (const id of [1, 2, 3, 4, 5]) await ensureServerCertificate(certs, id);
  for (const id of NODES) await issue("node", id, DAY_MS);
  ports = await freePorts(NODES.length);
  const first = await prepareCluster();
  const cadastre = await startServers(first);
  await cadastre.ensureKeyspace("kv", {
    partitions: PARTITIONS,
    replicas: 2,
    minInSync: 1,
    leaseMs: LEASE_MS,
  });
  await Promise.all(NODES.map((id) => startNode(first, id)));
  const earlier = await startLoad(cadastre);
  await expectService("start", 0);

  for (const id of ["1", "2", "3"]) await issue("peer", id, 2 * DAY_MS);
  for (const id of NODES) await issue("node", id, 2 * DAY_MS);
  for (const { id } of first.servers) {
    await until(async () => {
      const text = await (await first.get(id, "/metrics"))?.text();
      const expiries = [...(text ?? "").matchAll(/^cadastre_certificate_expiry\S* (\S+)$/gm)];
      return expiries.some(([, at]) => Number(at) * 1_000 < Date.now() + 3 * DAY_MS);
    }, WAIT_MS);
  }
  await expectService("rotating the certificates", 0);

  for (const { id } of first.servers) {
    expect(await first.terminate(id)).toBe(0);
    await first.startServer(id);
    await first.waitReady([id]);
  }
  await expectService("restarting every server", 0);

  await first.kill(3);
  await operate(first, `cluster replace 3 ${(await first.join()).grpc}`);
  await expectService("replacing a server", 0);

  await operate(first, "backup save", backupFile);
  expect(await operate(first, "backup verify", backupFile)).toContain(`${PARTITIONS} ranges`);
  const inBackup = ledger.highestEpoch;
  await stopNode("b", "SIGTERM");
  await startNode(first, "b");
  await expectService("backing up, and restarting a node", 0);
  expect(ledger.highestEpoch).toBeGreaterThan(inBackup);
  const checks = 'cadastre_digest_checks_total{group="1",result="match"}';
  await until(async () => ((await first.metric(4, checks)) ?? 0) > 0, WAIT_MS);

  await expect(operate(first, "cluster recover --yes")).rejects.toThrow(
    "a majority of the servers",
  );
  await Promise.all([first.kill(2), first.kill(4)]);
  // Without a quorum no lease is renewed, so after this the statement below is true.
  await holdFor(LEASE_MS);
  await operate(first, "cluster recover --yes --owners-stopped");
  await expectService("recovering from the loss of two servers", 1);
  await operate(first, `cluster add ${(await first.join()).grpc}`);
  await first.waitReady([5]);
  await expectService("adding a server to the recovered cluster", 1);

  // From here on node b's copies are stale, although the backup has them in sync.
  await stopNode("b", "SIGTERM");
  await expectService("stopping a node", 1);
  await Promise.all([first.kill(1), first.kill(5), stopNode("a", "SIGKILL")]);
  const stopping = earlier.stop();
  await cadastre.close();
  const clusterOf = () => ({ name: "elsewhere", id: "e".repeat(32), servers: second.servers });
  const second: RealCluster = await prepareCluster(() => ({ cluster: clusterOf() }));
  await Promise.all(
    second.servers.map(({ id }) => {
      const file = path.join(folder, `restore-${id}.yaml`);
      const server = { id, dataDir: second.dataDir(id) };
      writeFileSync(file, JSON.stringify({ server, cluster: clusterOf() }));
      // The recovery has used generation 1 since the backup was taken.
      const line = "backup restore --generation 2 --owners-stopped --config";
      return operate(second, line, file, backupFile);
    }),
  );
  const restored = await startServers(second);
  await startNode(second, "b");
  expect(await operate(second, "backup status")).toContain("wait for the epochs of a;");
  await startNode(second, "a");
  await stopping;
  const later = await startLoad(restored);
  await expectService("restoring elsewhere", 2);

  const [before, after] = await Promise.all([earlier.verify(), later.verify()]);
  expect([...before.lost, ...after.lost]).toEqual([]);
  expect(before.checked).toBeGreaterThan(200);
  expect(ledger.violations).toEqual([]);
  const scheduled = readdirSync(path.join(folder, "scheduled"));
  expect(scheduled.filter((name) => /^test-\w+-s1-.*\.backup$/.test(name)).length).toBeGreaterThan(
    1,
  );
});
