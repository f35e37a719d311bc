// What an operator does with the agents of docs/examples/redis-node: growing and draining, a
// routing tier, TLS, a restore, and the mistake of starting empty servers.
import { cpSync, renameSync, rmSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { outputOf, start, startProgram } from "../../../kit/processes/child.ts";
import { ROOT } from "../../../kit/processes/builds.ts";
import { freshFolder } from "../../../kit/processes/cleanups.ts";
import { RealCluster } from "../../../kit/processes/cluster.ts";
import { freePorts } from "../../../kit/processes/ports.ts";
import { holdFor, quietWindow, until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import { Pki } from "../../../common/tls/pki.ts";
import { tlsEnv } from "../node-site.ts";
import { copyRedisExample, endOf, generate, LEASE_MS, RedisSite } from "./redis-site.ts";

const example = await copyRedisExample();

async function startCluster(...args: Parameters<typeof RealCluster.start>): Promise<RealCluster> {
  const cluster = await RealCluster.start(...args);
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Node n1 has the only range, with the writes of a running load. */
async function withOneRange() {
  const cluster = await startCluster(1);
  const site = new RedisSite(example, cluster);
  await site.createKeyspace("--partitions=1");
  await site.start("n1");
  return { cluster, site, load: await site.startWrites() };
}

test("two nodes grow to four, and one is drained, under writes", async () => {
  const site = new RedisSite(example, await startCluster(3));
  await site.createKeyspace("--partitions=8");
  await Promise.all([site.start("n1"), site.start("n2")]);
  const load = await site.startWrites();
  await site.ownersAre("n1", "n2");
  await Promise.all([site.start("n3"), site.start("n4")]);
  await site.ownersAre("n1", "n2", "n3", "n4");
  await load.keepsServing();

  await site.verbs.must("node drain n1 --wait", "--timeout", "120s");
  await site.ownersAre("n2", "n3", "n4");
  expect(await site.keyCount("n1")).toBe(0);
  expect(await site.agent("n1").stop("SIGTERM")).toEqual({ code: 0, signal: null });
  await load.keepsServing();
  const isListed = async () => /n2.*n3|n3.*n2/s.test(await site.verbs.must("top nodes"));
  await until(isListed, "top shows the nodes' load", WAIT_MS);
  await load.readBack();
}, 300_000);

test("a copy keeps to its rate, and one that is aborted is dropped", async () => {
  const { load, site } = await withOneRange();
  await site.start("n2");
  const stepNow = await site.startMove("apple", "n2", "100ms", "--max-rate=500B/s");
  await until(async () => (await site.keyCount("n2")) > 0, WAIT_MS);
  await quietWindow(2_000);
  expect(await stepNow()).toBe("copy");
  await site.verbs.must(`move abort ${there((await site.moves()).at(-1)).moveId}`);
  expect(await endOf(stepNow)).toBe("aborted");
  await until(async () => (await site.keyCount("n2")) === 0, WAIT_MS);
  await site.move("apple", "n2");
  await load.readBack();
}, 120_000);

test("of two copies that cross, the later one waits, because MIGRATE blocks its Redis", async () => {
  const site = new RedisSite(example, await startCluster(1));
  await site.createKeyspace("--partitions=2");
  await site.verbs.must("balancer pause --for 10m");
  await site.start("n1");
  const load = await site.startWrites();
  await site.start("n2");
  // These two keys are in different ranges.
  await site.move("pear", "n2");
  expect((await site.rangeOf("apple")).owner).toBe("n1");
  await site.startMove("pear", "n1", "100ms", "--max-rate=100B/s");
  const earlier = there((await site.moves()).at(-1));
  const laterStep = await site.startMove("apple", "n2");
  await quietWindow(2_000);
  expect(await laterStep()).toBe("copy");
  await site.verbs.must(`move abort ${earlier.moveId}`);
  expect(await endOf(laterStep)).toBe("done");
  await load.readBack();
}, 120_000);

test("a copy is given up when MIGRATE times out, because its keys may still arrive", async () => {
  const { load, site } = await withOneRange();
  await site.start("n2");
  const hold = site.hold("copy");
  const stepNow = await site.startMove("apple", "n2");
  await until(hold.isReached, WAIT_MS);
  process.kill(site.redisOf("n2").pid, "SIGSTOP");
  hold.release();
  await site.agent("n1").says("gave up the copy to n2");
  process.kill(site.redisOf("n2").pid, "SIGCONT");
  expect(await endOf(stepNow)).toBe("aborted");
  expect((await site.moves()).at(-1)?.reason).toContain("timeout");
  await until(async () => (await site.keyCount("n2")) === 0, WAIT_MS);
  await load.readBack();
}, 120_000);

test("a Redis that hangs shows in the status, and its agent then exits", async () => {
  const { load, site } = await withOneRange();
  await load.readBack();
  process.kill(site.redisOf("n1").pid, "SIGSTOP");
  const isShown = async () => (await site.verbs.run("status")).stdout.includes("does not answer");
  await until(isShown, "the status names the cause", WAIT_MS);
  expect(await site.agent("n1").ended).toMatchObject({ code: 1 });
}, 120_000);

test("an agent does not start on a copy of another node's folder", async () => {
  const cwd = freshFolder();
  const start = async (id: string) => {
    const args = [path.join(example.folder, "agent.py"), id, "0", "fruit"];
    const env = { CADASTRE_ENDPOINTS: `127.0.0.1:${(await freePorts(1)).join()}` };
    const agent = startProgram(example.python, args, { cwd, env });
    onTestFinished(async () => void (await agent.stop("SIGKILL")));
    return agent;
  };
  await (await start("n1")).says("listens on");
  cpSync(path.join(cwd, "n1.redis"), path.join(cwd, "n2.redis"), { recursive: true });
  await (await start("n2")).says("n2.redis has the data of node n1");
}, 120_000);

test("a hand-over waits for a running write, and brings it along", async () => {
  const { load, site } = await withOneRange();
  await load.readBack();
  await site.start("n2");
  const routes = await site.cadastre.routes("fruit");
  const hold = site.hold("request");
  const put = routes.fetch("apple", { method: "PUT", body: "red", deadlineMs: WAIT_MS });
  await until(hold.isReached, WAIT_MS);
  const stepNow = await site.startMove("apple", "n2");
  await until(async () => (await stepNow()) === "handOver", WAIT_MS);
  await quietWindow(500);
  expect(await stepNow()).toBe("handOver");
  hold.release();
  expect((await put).headers.get("served-by")).toBe("n1");
  expect(await endOf(stepNow)).toBe("done");
  expect(await (await routes.fetch("apple")).text()).toBe("red");
}, 120_000);

test("the example's client and the Python tier reach it", async () => {
  const cluster = await startCluster(1);
  const site = new RedisSite(example, cluster, { isPlain: true });
  await site.createKeyspace();
  await site.start("n1");
  await site.ownersAre("n1");
  const env = { CADASTRE_ENDPOINTS: cluster.endpoints.join() };
  const cwd = path.join(example.folder, "../python-tier");
  await generate(
    cwd,
    "cadastre/v1/{common,directory,history,problems}.proto google/rpc/status.proto",
  );
  const [port] = await freePorts(1);
  const tier = startProgram(example.python, ["tier.py", `${port}`, "fruit"], { cwd, env });
  onTestFinished(async () => void (await tier.stop("SIGKILL")));
  await tier.says("listening");
  const put = await fetch(`http://127.0.0.1:${port}/tenants/apple`, { method: "PUT", body: "red" });
  expect(put.status).toBe(200);
  const client = path.join(ROOT, "docs/examples/python-node/client.mjs");
  expect(await outputOf(start(client, ["apple"], { env }))).toBe("200 red from n1\n");
}, 120_000);

test("a range moves with TLS, and only a node may open a copy", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const admin = await pki.issue("admin/root");
  const cluster = await startCluster(1, { tls: await pki.issue("peer/1") }, { tls: admin });
  const site = new RedisSite(example, cluster, { tls: admin });
  await site.createKeyspace("--partitions=1");
  await site.start("n1", tlsEnv(await pki.issue("node/n1")));
  const load = await site.startWrites();
  const n2 = await site.start("n2", tlsEnv(await pki.issue("node/n2")));
  await site.move("apple", "n2");

  const address = there(/copies: https:(\S+)/.exec(n2.stdout())?.[1]);
  const reader = await pki.issue("reader/r");
  const body = { node_id: "n2", keyspace: "fruit", cluster: ["", ""], span: [0, 1] };
  const files = ["--cacert", reader.ca, "--cert", reader.cert, "--key", reader.key];
  const request = [
    "-d",
    JSON.stringify({ ...body, stamp: 2, epoch: 1 }),
    `https://${address}/open`,
  ];
  const curl = startProgram("curl", ["-sS", "--noproxy", "*", ...files, ...request]);
  expect(await outputOf(curl)).toContain("only a node may send a copy");
  await load.readBack();
}, 120_000);

test("a restore finds a range that has moved since the backup", async () => {
  const { cluster, load, site } = await withOneRange();
  await site.start("n2");
  await site.move("apple", "n2");
  const backup = path.join(cluster.dir, "backup");
  await site.verbs.must("backup save", backup);
  // Node n2 still has its outdated data when the cluster is lost.
  const stepNow = await site.startMove("apple", "n1", "1h");
  await until(async () => (await stepNow()) === "settle", WAIT_MS);
  await load.keepsServing();
  await load.readBack();

  await cluster.kill(1);
  for (const id of ["n1", "n2"]) await site.agent(id).stop("SIGKILL");
  rmSync(cluster.dataDir(1), { recursive: true });
  const line = "backup restore --generation 1 --owners-stopped --old-cluster-dead --config";
  await site.verbs.must(line, path.join(cluster.dir, "s1.yaml"), backup);
  await cluster.startServer(1);
  await cluster.waitReady();
  await site.start("n2");
  await site.start("n1");
  await site.ownersAre("n1");
  await load.readBack();
}, 180_000);

test("an agent with data stays out of empty servers, and deletes nothing", async () => {
  const { cluster, load, site } = await withOneRange();
  await load.readBack();
  const keyCount = await site.keyCount("n1");
  const dataDir = cluster.dataDir(1);
  await cluster.kill(1);
  renameSync(dataDir, `${dataDir}.real`);
  await cluster.startServer(1);
  await cluster.waitReady();
  await site.createKeyspace("--partitions=1");
  await site.agent("n1").stop("SIGKILL");
  const n1 = await site.start("n1");
  await n1.says("belongs to another cluster");
  await site.verbs.must("keyspace delete fruit --purge-data --yes");
  await quietWindow(2_000);
  expect(await site.keyCount("n1")).toBe(keyCount);

  await cluster.kill(1);
  rmSync(dataDir, { recursive: true });
  renameSync(`${dataDir}.real`, dataDir);
  await cluster.startServer(1);
  await n1.stop("SIGKILL");
  await site.start("n1");
  await load.readBack();
}, 180_000);

test("an agent that was given one server learns of the others", async () => {
  const cluster = await startCluster(3);
  const site = new RedisSite(example, cluster, { isPlain: true });
  await site.createKeyspace("--partitions=1");
  await site.start("n1", { CADASTRE_ENDPOINTS: cluster.endpoints[0] });
  const load = await site.startWrites();
  await cluster.kill(1);
  await holdFor(LEASE_MS);
  await load.keepsServing();
  await load.readBack();
}, 180_000);
