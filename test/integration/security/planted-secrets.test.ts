// One secret in each kind of input of real processes, and a search of all that they give out.

import { createHash } from "node:crypto";
import { once } from "node:events";
import { statSync } from "node:fs";
import { createServer } from "node:http";
import { inspect } from "node:util";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { connect, type StorageNode } from "../../../src/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { Service } from "../../cli/sidecar/support.ts";

const cluster = await RealCluster.start(1);
const { verbs } = cluster;

afterEach(cleanUp);

const KINDS = [
  "cookie",
  "header",
  "query",
  "gateway",
  "function",
  "authorization",
  "body",
  "listener",
  "health",
  "handler",
  "reason",
  "argument",
] as const;
const KEYSPACES = ["hashed", "ordered", "computed", "failing", "sick"];
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
const secret = (kind: (typeof KINDS)[number]): string => sha256(kind).slice(0, 24);
const urlWith = (kind: (typeof KINDS)[number]): string => `pg://app:${secret(kind)}@db/${kind}`;
const digestOf = (key: string): string => `sha256:${sha256(key).slice(0, 16)}`;

async function startProxy(line: string) {
  const [address, http] = [await freeAddress(), await freeAddress()];
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join() };
  const words = `${line} --listen ${address} --http ${http}`.split(" ");
  const running = start(BINARY, words, { cwd: freshFolder(), env });
  await running.says("listening");
  return { address, http, running };
}

/** Nodes in this process, each with a keyspace of its name. `lines` is their log. */
async function startNodes() {
  const lines: string[] = [];
  const write = (fields: object): number => lines.push(inspect(fields, { depth: 10 }));
  const logger = { debug: write, info: write, warn: write, error: write };
  const cadastre = connect(verbs.endpoints, { logger });
  onTestFinished(() => cadastre.close());
  const join = async (id: string, more = {}): Promise<[StorageNode, string]> => {
    await cadastre.ensureKeyspace(id, { kind: "range", data: "none" });
    const address = await freeAddress();
    const options = { id, address, keyspaces: [id], dataDir: freshFolder(), ...more };
    const node = await cadastre.join({ ...options, leaveOnSignals: false });
    return [node, address];
  };
  const listen = async (address: string, server: ReturnType<typeof createServer>) => {
    await once(server.listen(Number(address.split(":")[1]), "127.0.0.1"), "listening");
    onTestFinished(() => void server.close().closeAllConnections());
  };
  const [ordered, orderedAt] = await join("ordered");
  const handler = ordered.http((_, { method }) => {
    if (method === "POST") throw new Error(`cannot reach ${urlWith("handler")}`);
    return "";
  });
  await listen(orderedAt, createServer(handler));
  const [computed, computedAt] = await join("computed");
  const sharded = computed.middleware({
    keyspace: "computed",
    key: ({ headers }) => headers["x-user"]?.toString(),
    memory: "keep",
  });
  const app = createServer((request, response) => sharded(request, response, () => response.end()));
  await listen(computedAt, app);
  const [failing] = await join("failing");
  failing.on("acquired", () => {
    throw new Error(`cannot reach ${urlWith("listener")}`);
  });
  const isHealthy = (): never => {
    throw new Error(`cannot reach ${urlWith("health")}`);
  };
  await join("sick", { isHealthy });
  return { computedAt, lines };
}

async function get(address: string, path: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(`http://${address}${path}`, init);
  return `${response.status} ${await response.text()}`;
}

test("no log, metric, report or page shows a planted secret", async () => {
  await verbs.must(
    "keyspace create hashed --kind hash --partitions 1 --data none --placement auto",
  );
  const { computedAt, lines } = await startNodes();
  const upstream = `--memory keep --upstream ${(await Service.start()).address}`;
  const keys = "--key-path /t/:key --key-cookie s --key-header x-s --key-query s";
  const sidecar = await startProxy(`sidecar a --keyspace hashed ${upstream} ${keys}`);
  const gateway = await startProxy("gateway --keyspace ordered --key-cookie s");
  const atGateway = { headers: { cookie: `s=${secret("gateway")}` } };
  const views: Record<string, string> = {};
  const shown = [
    "acme",
    ...(["cookie", "header", "query", "gateway", "function"] as const).map((kind) =>
      digestOf(secret(kind)),
    ),
  ];
  const sendAndList = async (): Promise<string[]> => {
    for (let round = 0; round < 10; round++) {
      const headers = { authorization: `Bearer ${secret("authorization")}` };
      await get(sidecar.address, "/t/acme", { method: "POST", headers, body: secret("body") });
      await get(sidecar.address, "/", { headers: { cookie: `s=${secret("cookie")}` } });
      await get(sidecar.address, "/", { headers: { "x-s": secret("header") } });
      await get(sidecar.address, `/?s=${secret("query")}`);
      await get(gateway.address, "/", atGateway);
      await get(computedAt, "/", { headers: { "x-user": secret("function") } });
    }
    let listed = "";
    for (const name of KEYSPACES.slice(0, 3))
      listed += await cluster.inProcessVerbs.must(`top keys --keyspace ${name}`);
    return shown.filter((name) => listed.includes(name));
  };
  await expect.poll(sendAndList, { timeout: 40_000, interval: 500 }).toEqual(shown);

  views["a failed request"] = await get(gateway.address, "/", { ...atGateway, method: "POST" });
  const run = async (line: string, ...more: string[]): Promise<void> => {
    const { stderr, stdout } = await cluster.inProcessVerbs.run(line, ...more);
    views[line] = stdout + stderr;
  };
  await run("split m --at m --keyspace computed --reason", `see ${urlWith("reason")}`);
  await run("status --timeout", urlWith("argument"));
  const reads = ["status", "node list", ...KEYSPACES.slice(1).map((id) => `node show ${id}`)];
  const pages = ["/metrics", "/v1/status", "/readyz", "/v1/directory/listNodes"];
  for (const name of KEYSPACES) {
    const verbsOfKeyspace = [
      "top keys",
      "top ranges",
      "top tenants",
      "range list",
      "explain route m",
    ];
    reads.push(
      ...[...verbsOfKeyspace, "range history m"].map((verb) => `${verb} --keyspace ${name}`),
    );
    pages.push(`/v1/ownership/getLoad?group=1&keyspace=${name}`);
  }
  for (const line of reads) for (const form of ["table", "json"]) await run(`${line} -o ${form}`);
  const ports = [...cluster.servers, sidecar, gateway].map(({ http }) => http);
  for (const port of ports) for (const page of pages) views[port + page] = await get(port, page);
  views["the servers' log"] = cluster.output.join("");
  views["the proxies' logs"] = sidecar.running.output() + gateway.running.output();
  views["the nodes' log"] = lines.join("\n");

  const found = KINDS.flatMap((kind) => {
    const half = Buffer.from(secret(kind).slice(0, 12));
    const forms = [half.toString(), half.toString("hex"), half.toString("base64")];
    const places = Object.entries(views).filter(([, text]) =>
      forms.some((one) => text.includes(one)),
    );
    return places.map(([place]) => `${kind} in ${place}`);
  });
  expect(found).toEqual([]);
  // Each message did arrive somewhere, so the search had something to find.
  for (const kind of ["listener", "health", "handler", "reason", "argument"])
    expect(Object.values(views).join()).toContain(`pg://app:***@db/${kind}`);
  expect(statSync(cluster.dataDir(1)).mode & 0o777).toBe(0o700);
}, 90_000);
