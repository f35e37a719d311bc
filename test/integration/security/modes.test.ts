// TLS goes on and off again in real clusters, one process at a time and under load, and a server
// that skips a step says what to do.
import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import * as library from "../../../src/index.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";
import { registerSdk } from "../../library/api/observe/sdk.ts";
import {
  CLUSTER_VERSIONS,
  LAST_RELEASE,
  moduleOf,
  releasedBuild,
} from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { Service } from "../../cli/sidecar/support.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { atStage, type Stage } from "../../common/tls/stages.ts";

type Stop = () => Promise<unknown>;

const ON_AND_OFF = ["off", "accept", "prefer", "require", "prefer", "accept", "off"] as const;
const SLOW = { timeout: 600_000 };
const pki = await Pki.create();
const admin = await pki.issue("admin/root");

afterAll(() => pki.remove());

function flagsOf(tls: TlsOptions | undefined): string[] {
  return Object.entries(tls ?? {}).map(([name, value]) => `--tls-${name}=${value}`);
}

async function startCluster(count: number, always: Record<string, unknown> = {}) {
  const configs = new Map<number, Record<string, unknown>>();
  const cluster = await RealCluster.start(count, ({ id }) => ({ ...always, ...configs.get(id) }));
  onTestFinished(() => cluster.stop());
  const restart = async (id: number, stage: Stage, probe = "/readyz"): Promise<void> => {
    const tls = atStage(stage, await pki.issue(`peer/${id}`));
    configs.set(id, { tls, auth: tls && { revoked: pki.write("node/gone\n") } });
    await cluster.terminate(id);
    await cluster.startServer(id);
    const url = `${cluster.servers[id - 1]?.http}${probe}`;
    const ask = () => (tls ? httpsGet(`https://${url}`, admin) : fetch(`http://${url}`));
    await until(async () => (await ask().catch(() => {}))?.ok === true, WAIT_MS);
  };
  const open = (tls?: TlsOptions, { connect } = library) => {
    const cadastre = connect(cluster.endpoints, { tls, timeoutMs: WAIT_MS });
    onTestFinished(() => cadastre.close());
    return cadastre;
  };
  return { cluster, restart, open };
}

/** Repeats a request until it is stopped, and then checks that none has failed. */
function keepSending(send: (key: string) => Promise<Response>): Stop {
  const results: string[] = [];
  let isStopped = false;
  const sending = until(async () => {
    const sent = send(`key-${results.length % 16}`);
    results.push(await sent.then(async (one) => `${one.status} ${await one.text()}`, String));
    return isStopped;
  }, SLOW.timeout);
  onTestFinished(() => void (isStopped = true));
  return async () => {
    isStopped = true;
    await sending;
    expect(results.filter((one) => !one.startsWith("20"))).toEqual([]);
  };
}

async function startNode(cadastre: library.Cadastre, dataDir: string): Promise<Stop> {
  const [id, address] = [path.basename(dataDir), await freeAddress()];
  const mover = await openLevelStore(path.join(dataDir, "values"));
  const server = createServer().listen(splitAddress(address));
  await once(server, "listening");
  const node = await cadastre.join({
    id,
    address,
    dataDir,
    mover,
    keyspaces: ["kv"],
    leaveOnSignals: false,
    leaveTimeoutMs: 10_000,
  });
  server.on(
    "request",
    node.http((context) => mover.put(context, context.body)),
  );
  return async () => {
    await cadastre.close();
    server.close().closeAllConnections();
    await mover.close();
  };
}

test("servers, replicated nodes and a released client turn TLS on and off", SLOW, async () => {
  const released = moduleOf<typeof library>(await releasedBuild(LAST_RELEASE), "index.js");
  // A higher fleet version would refuse that client's lookups.
  const held = { maxClusterVersion: CLUSTER_VERSIONS[LAST_RELEASE] };
  const [{ cluster, open, restart }, sdk] = [await startCluster(3, held), registerSdk()];
  const run = (stage: Stage, line: string) =>
    cluster.inProcessVerbs.must(line, ...flagsOf(atStage(stage, admin)));
  await open().ensureKeyspace("kv", { partitions: 3, replicas: 3, minInSync: 2 });
  const nodes = new Map<string, Stop>();
  let stopClient: Stop | undefined;
  for (const [step, stage] of ON_AND_OFF.entries()) {
    for (const id of step === 0 ? [] : [1, 2, 3]) await restart(id, stage);
    for (const id of ["a", "b", "c"]) {
      await nodes.get(id)?.();
      const cadastre = open(atStage(stage, await pki.issue(`node/${id}`)));
      nodes.set(id, await startNode(cadastre, path.join(cluster.dir, id)));
      await until(async () => nodes.size < 3 || (await run(stage, "status")).startsWith("healthy"));
    }
    await stopClient?.();
    const isPlain = stage === "off" || stage === "accept";
    const routes = await open(isPlain ? undefined : admin, released).routes("kv");
    const put = (key: string) =>
      routes.fetch(key, { method: "PUT", body: stage, deadlineMs: WAIT_MS });
    await put("first");
    stopClient = keepSending(put);
    await run(stage, `data export kv --to ${path.join(cluster.dir, `export-${step}`)}`);
    const warnings = (await run(stage, "status")).match(/^warning: server.*every right/gm);
    expect(warnings?.length).toBe(stage === "accept" || stage === "prefer" ? 3 : undefined);
    if (stage === "off") continue;
    await until(async () => {
      const counts = Object.values(await sdk.points("cadastre.node.plain_connections.open"));
      return counts.length === 3 && counts.some(Boolean) === isPlain;
    });
  }
  await stopClient?.();
  expect(await sdk.points("cadastre.node.lease.expirations")).toEqual({});
  expect(cluster.output.join("")).not.toMatch(
    /tls dial failed|wrongCredential|certificate unusable/,
  );
  await Promise.all([...nodes.values()].map((stop) => stop()));
});

test("sidecars and a router turn TLS on and off", SLOW, async () => {
  const [{ cluster, open, restart }, service] = [await startCluster(1), await Service.start()];
  await open().ensureKeyspace("t", { partitions: 4, data: "none" });
  const running = new Map<string, { listen: string; stop: Stop }>();
  const replace = async (who: string, stage: Stage, line: string): Promise<string> => {
    await running.get(who)?.stop();
    const listen = running.get(who)?.listen ?? (await freeAddress());
    const flags = flagsOf(atStage(stage, await pki.issue(who)));
    const child = cluster.verbs.spawn(`${line} --listen=${listen}`, ...flags);
    running.set(who, { listen, stop: () => child.stop("SIGTERM") });
    await child.says(line === "router" ? "relaying" : "listening");
    return listen;
  };
  let stopClient: Stop | undefined;
  for (const [step, stage] of ON_AND_OFF.entries()) {
    if (step > 0) await restart(1, stage);
    const router = await replace("router/r", stage, "router");
    const lookup = await cluster.inProcessVerbs.run(`route k --keyspace=t --endpoints=${router}`);
    expect(lookup.stderr).toMatch(stage === "require" ? "tls.mode" : /^$/);
    for (const id of ["a", "b"]) {
      const mutual = id === "b" && stage !== "off" ? " --listen-tls=mutual" : "";
      const front = `--keyspace=t --key-path=/t/:key --upstream=${service.address}${mutual}`;
      const line = `sidecar ${id} --memory=keep ${front} --data-dir=${path.join(cluster.dir, id)}`;
      const listen = await replace(`node/${id}`, stage, line);
      expect((await fetch(`http://${listen}/t/k`)).status).toBe(stage === "require" ? 403 : 200);
    }
    await stopClient?.();
    const routes = await open(atStage(stage, admin)).routes("t");
    stopClient = keepSending((key) =>
      routes.fetch(key, { path: `/t/${key}`, deadlineMs: WAIT_MS }),
    );
  }
  await stopClient?.();
});

test("a server that skips a step names the remedy, and running clients go on", SLOW, async () => {
  const { cluster, open, restart } = await startCluster(3);
  const cadastre = open();
  const status = (...flags: string[]) => cluster.inProcessVerbs.run("status", ...flags);
  const logs = (line: RegExp) => until(() => line.test(cluster.output.join("")), WAIT_MS);
  const plain = await status(...flagsOf(admin));
  expect(plain.stdout).toMatch(/^unknown: the TLS .*\n.*tls\.mode accept.*\n.*does not use TLS/);
  expect((await status("--tls-mode=on")).stderr).toContain("accept, prefer, require");
  for (const [who, line] of [
    ["router/r", "router"],
    ["reader/g", "gateway --keyspace=t --key-path=/t/:key"],
  ] as const) {
    const flags = flagsOf(atStage("prefer", await pki.issue(who)));
    const child = cluster.verbs.spawn(`${line} --listen=${await freeAddress()}`, ...flags);
    await child.says("tls.mode accept");
    await child.stop("SIGKILL");
  }

  await restart(3, "prefer", "/livez");
  await logs(/tls dial failed.*tls\.mode accept/);
  await restart(3, "accept");
  expect(JSON.parse((await status("-o", "json")).stdout)).toMatchObject({
    tlsWarnings: [expect.stringContaining("server 3"), expect.stringContaining("before any gets")],
    servers: [{ tls: null }, { tls: null }, { tls: { mode: "accept" } }],
  });
  await restart(3, "off");

  await cadastre.ensureKeyspace("before", { data: "none" });
  await restart(there(await cluster.leaderOf(0)), "require", "/livez");
  await cadastre.ensureKeyspace("after", { data: "none" });
  expect((await status()).stdout).toMatch(/^server.*tls\.mode accept.*\n.*requires TLS/m);
});
