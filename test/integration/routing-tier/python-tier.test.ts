// The routing tier of docs/examples/python-tier, built by the command of its guide, on an uneven
// map. Its requests name a node, so a sidecar rejects a wrong route and does not forward it.
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readClusterFile } from "../../../src/cli/verbs/dev/cluster-file.ts";
import { connect } from "../../../src/index.ts";
import { codeBlocks } from "../../docs/markdown.ts";
import { readPage } from "../../docs/pages.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, start, startProgram, versionLine } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeClusterPort, freePorts } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { startRelay } from "../net/relay.ts";
import { Users } from "../sidecar-software/changes.ts";
import { BOUNDS, expectServed, KEYS, Sidecars } from "./sidecars.ts";

const EXAMPLE = "docs/examples/python-tier";
const [, PROTOC = ""] = there(codeBlocks(readPage("build/routing-tier.md"))[1]).body.split("\n");
const SOME_KEYS = KEYS.slice(0, 60);
const cluster = await RealCluster.start(3);
const sidecars = await Sidecars.start(cluster);

async function startTier(
  keyspace: string,
  edit = (source: string) => source,
  endpoints = cluster.endpoints.join(),
  credentials = "",
) {
  const python = ["python3", "/usr/bin/python3"].find(
    (one) => versionLine(one, ["-c", "import grpc, google.protobuf, xxhash"]) !== undefined,
  );
  if (python === undefined) throw new Error("Python lacks modules: run .ci/install-tools verify");
  const [folder, [port = 0]] = [freshFolder(), await freePorts(1)];
  const cwd = path.join(folder, EXAMPLE);
  cpSync(path.join(ROOT, EXAMPLE), cwd, { recursive: true });
  writeFileSync(`${cwd}/routes.py`, edit(readFileSync(`${cwd}/routes.py`, "utf8")));
  execFileSync("bash", ["-c", PROTOC], {
    cwd,
    env: { ...process.env, PROTO: path.join(ROOT, "proto") },
  });
  const env = { CADASTRE_ENDPOINTS: endpoints, CADASTRE_CREDENTIALS: credentials };
  const running = startProgram(python, ["tier.py", `${port}`, keyspace], { cwd, env });
  onTestFinished(async () => void (await running.stop("SIGKILL")));
  await running.says("listening");
  const lookupCount = (): number => running.stdout().split("lookup:").length - 1;
  return { ...running, lookupCount, port };
}

test("without the flip of the top bit, it fails on this map", async () => {
  const { port } = await startTier("tenants", (source) => source.replace(" ^ (1 << 63)", ""));
  const served = KEYS.slice(0, 20).map((key) => expectServed(port, key));
  await expect(Promise.all(served)).rejects.toThrow("504 no owner answered");
});

test.each([
  ["ordered", "--kind range"],
  ["slots", "--kind hash --hash-function crc16-redis"],
])("it exits for the keyspace %s, whose positions it cannot compute", async (name, flags) => {
  await cluster.verbs.must(`keyspace create ${name} ${flags}`);
  await expect(startTier(name)).rejects.toThrow("does not hash its keys with xxh64");
});

test("each signal is retried under one id, and only a stale route is looked up", async () => {
  const [[port], script, ids] = [await freePorts(1), [] as string[], new Set<unknown>()];
  const server = createServer(({ headers }, response) => {
    const reason = script.shift();
    ids.add(headers["cadastre-operation"]);
    // The application's own answer looks like a signal, except for its header.
    if (reason === undefined) response.writeHead(418, { "cadastre-answered": "1" });
    else response.writeHead(409);
    response.end(JSON.stringify({ error: { reason: reason ?? "TRANSIENT" } }));
  }).listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await sidecars.cadastre.ensureKeyspace("scripted", { data: "none", partitions: 1 });
  const node = await sidecars.cadastre.join({
    id: "s",
    address: `127.0.0.1:${port}`,
    keyspaces: ["scripted"],
    dataDir: freshFolder(),
  });
  onTestFinished(async () => await node.leave());
  const tier = await startTier("scripted");
  for (const [reason, ...expected] of [
    ["TRANSIENT", 418, 0],
    ["INVALID", 409, 0],
    ["NOT_OWNER", 418, 1],
    ["STALE_EPOCH", 418, 2],
  ] as const) {
    script.push(reason);
    ids.clear();
    const { status } = await fetch(`http://127.0.0.1:${tier.port}/tenants/k`);
    await expect.poll(() => [status, tier.lookupCount(), ids.size]).toEqual([...expected, 1]);
  }
});

test("in a cluster that requires TLS it sends a proof, and renews a refused one", async () => {
  const cwd = freshFolder();
  const run = (line: string) => start(BINARY, line.split(" "), { cwd });
  await outputOf(run("certs init --dir certs --nodes n"));
  const dev = run(
    `dev --data-dir dev --servers 1 --base-port ${await freeClusterPort()} --tls certs`,
  );
  await until(() => readClusterFile(`${cwd}/dev`) !== undefined, "dev is ready", WAIT_MS);
  const endpoint = there(readClusterFile(`${cwd}/dev`)?.servers[0]).grpc;
  const admin = connect(endpoint, { credentials: `${cwd}/certs/admin.creds` });
  const own = connect(endpoint, { credentials: `${cwd}/certs/n.creds` });
  await admin.ensureKeyspace("closed", { data: "none", partitions: 1 });
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const node = await own.join({ id: "n", address, keyspaces: ["closed"], dataDir: freshFolder() });
  const server = createServer(node.http(({ key }) => key)).listen(port, "127.0.0.1");
  onTestFinished(async () => {
    await node.abandon();
    server.close();
    await Promise.all([admin.close(), own.close(), dev.stop("SIGTERM")]);
  });
  const startsWithout = (source: string) =>
    source.replace("    fetch_secret(keyspace)\n", "    pass\n");
  for (const edit of [undefined, startsWithout]) {
    const tier = await startTier("closed", edit, endpoint, `${cwd}/certs/reader.creds`);
    const response = await fetch(`http://127.0.0.1:${tier.port}/tenants/zo%C3%AB`);
    expect([response.status, await response.text()]).toEqual([200, "zoë"]);
  }
});

test("it replaces both of its connections when the network has forgotten them", async () => {
  const relay = await startRelay(there(cluster.endpoints[0]));
  // Every request then needs a lookup, and goes by its answer.
  const alwaysAsking = (source: string): string =>
    source
      .replace("cached.epoch <= refused_epoch", "True")
      .replace(/return cached, .*/, "return cached, None");
  const tier = await startTier("tenants", alwaysAsking, relay.address);
  const before = relay.accepted();
  relay.forget();
  await expectServed(tier.port, "k");
  await until(() => relay.accepted() === before + 2, "the watch has a new connection", WAIT_MS);
});

test("it follows a silent server, splits, a stop and a kill", { timeout: 300_000 }, async () => {
  const tier = await startTier("tenants");
  const isCached = async (): Promise<boolean> => {
    const before = tier.lookupCount();
    for (const key of SOME_KEYS) await expectServed(tier.port, key, "PUT");
    return tier.lookupCount() === before;
  };
  const users = new Users(KEYS.slice(0, 10));
  users.start((key) => expectServed(tier.port, key), 200);
  onTestFinished(() => users.stop());
  const expectFollowed = async (): Promise<void> => {
    await until(isCached, "the tier needs no lookup", WAIT_MS);
    expect(users.failures).toEqual([]);
  };
  await expectFollowed();

  // The tier watches the first of its endpoints.
  expect(tier.stdout()).not.toContain("watch ended");
  cluster.signal(1, "SIGSTOP");
  await sidecars.run("c");
  await sidecars.untilBalanced();
  await tier.says("watch ended");
  await expectFollowed();
  cluster.signal(1, "SIGCONT");
  await cluster.waitReady();

  await cluster.verbs.must(`shard split --keyspace tenants --at ${BOUNDS[6]} --wait --yes`);
  await cluster.verbs.must(`split ${BOUNDS[7]} --keyspace tenants --token --at ${3n * 10n ** 18n}`);
  await sidecars.stop("a", "SIGTERM");
  await expectFollowed();
  await sidecars.stop("b", "SIGKILL");
  await expectFollowed();

  // A new tier's snapshot comes from both shards.
  const late = await startTier("tenants");
  for (const key of SOME_KEYS) await expectServed(late.port, key);
  expect(late.lookupCount()).toBe(0);
});
