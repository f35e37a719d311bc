// Every port that our processes open, and what a caller without credentials gets there. The table
// in docs/reference/security.md says the same.

import { readdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import http from "node:http";
import { connect, type IncomingHttpHeaders } from "node:http2";
import https from "node:https";
import { createRequire } from "node:module";
import path from "node:path";
import { status } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readClusterFile } from "../../../src/cli/verbs/dev/cluster-file.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, type Running, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddress, freeClusterPort } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";

const NODE = `const { connect } = require("./cadastre");
const { openLevelStore } = require(process.argv[2]);
const cadastre = connect(process.env.CADASTRE_ENDPOINTS, { credentials: process.argv[3] });
const options = { id: "n", address: "127.0.0.1:1", keyspaces: ["kept"], dataDir: "n" };
openLevelStore("values")
  .then((mover) => cadastre.join({ ...options, mover }))
  .then(() => console.log("joined"));`;
const SERVICE = `require("http").createServer((_, response) => response.end())
  .listen(process.env.PORT, process.env.HOST)`;
const LEVEL = createRequire(import.meta.url).resolve("cadastre/level");
const LISTENING = "0A";

/** The TCP and UDP addresses on which the process listens. IPv6 ones stay in the kernel's form. */
function portsOf(pid: number): Set<string> {
  const links = readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/${pid}/fd/${fd}`)];
    } catch {
      return [];
    }
  });
  const found = ["tcp", "tcp6", "udp", "udp6"].flatMap((table) =>
    readFileSync(`/proc/net/${table}`, "latin1")
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter((row) => links.includes(`socket:[${row[9]}]`))
      .filter((row) => row[3] === LISTENING || table.startsWith("udp"))
      .map((row) => there(row[1]).split(":"))
      .map(
        ([host, port]) => `${host === "0100007F" ? "127.0.0.1" : host}:${parseInt(port ?? "", 16)}`,
      ),
  );
  return new Set(found);
}

/** Starts one process of each kind, with no more settings than it must have. */
async function startAll(hasTls: boolean) {
  const cwd = freshFolder();
  const env: Record<string, string> = {};
  const as = (name: string) => (hasTls ? ` --credentials certs/${name}.creds` : "");
  const run = (line: string, ...more: string[]) =>
    start(BINARY, [...line.split(" "), ...more], { cwd, env });
  if (hasTls) {
    await outputOf(run("certs init --dir certs --nodes n,s,idle"));
    await outputOf(run("certs issue router --dir certs --role router"));
  }
  const tls = hasTls ? " --tls certs" : "";
  const dev = run(`dev --data-dir dev --servers 1 --base-port ${await freeClusterPort()}${tls}`);
  await until(() => readClusterFile(path.join(cwd, "dev")) !== undefined, "dev is ready", WAIT_MS);
  const { launcher, servers } = there(readClusterFile(path.join(cwd, "dev")));
  const server = there(servers[0]);
  env["CADASTRE_ENDPOINTS"] = server.grpc;
  await outputOf(run(`keyspace create kept --data local --replicas 1${as("admin")}`));
  await outputOf(run(`keyspace create web --kind hash --data none --placement auto${as("admin")}`));
  const listener = async (line: string, ready: string, ...more: string[]) => {
    const [listen, own] = [await freeAddress(), await freeAddress()];
    const running = run(`${line} --listen ${listen} --http ${own}`, ...more);
    await running.says(ready);
    return { pid: running.pid, listen, http: own };
  };
  const web = "--keyspace web --key-path /t/:key";
  const service = ["--", process.execPath, "-e", SERVICE];
  const router = await listener(`router${as("router")}`, "relaying");
  const sidecar = await listener(
    `sidecar s ${web} --memory keep${as("s")}`,
    "listening",
    ...service,
  );
  const gateway = await listener(`gateway ${web}${as("reader")}`, "listening");
  symlinkSync(ROOT, path.join(cwd, "cadastre"));
  writeFileSync(path.join(cwd, "node.cjs"), NODE);
  const words = [LEVEL, ...(hasTls ? ["certs/n.creds"] : [])];
  const node: Running = start("node.cjs", words, { cwd, env });
  const idle = run(`node run idle --data-dir idle --keyspace kept${as("idle")}`);
  await Promise.all([node.says("joined"), idle.says("session open")]);
  return { dev, control: there(launcher).control, server, router, sidecar, gateway, node, idle };
}

describe.each([false, true])("with TLS: %s", (hasTls) => {
  let all: Awaited<ReturnType<typeof startAll>>;
  beforeAll(async () => void (all = await startAll(hasTls)), 4 * WAIT_MS);
  afterAll(cleanUp);

  function ask(address: string, line: string, host?: string, isTls = hasTls) {
    const [method, url] = line.split(" ");
    const options = {
      method,
      agent: false,
      rejectUnauthorized: false,
      headers: host ? { host } : {},
    };
    return new Promise((resolve) => {
      (isTls ? https : http)
        .request(`http${isTls ? "s" : ""}://${address}${url}`, options, (response) =>
          resolve(response.resume().statusCode),
        )
        .on("error", () => resolve("closed"))
        .end();
    });
  }

  /** "reached": the method has looked at the request, which is empty unless it is given. */
  function call(address: string, method: string, body: Uint8Array = Buffer.of(), isTls = hasTls) {
    const session = connect(`http${isTls ? "s" : ""}://${address}`, { rejectUnauthorized: false });
    const outcome = new Promise<string>((resolve) => {
      const judge = ({ "grpc-status": code }: IncomingHttpHeaders) => {
        if (code === undefined) return;
        const isDenied = [status.PERMISSION_DENIED, status.UNAUTHENTICATED].includes(Number(code));
        const isAbsent = [status.UNIMPLEMENTED].includes(Number(code));
        resolve(isDenied || isAbsent ? "refused" : Number(code) === 0 ? "served" : "reached");
      };
      const headers = { ":method": "POST", ":path": method, te: "trailers" };
      const stream = session
        .on("error", () => resolve("refused"))
        .request({ ...headers, "content-type": "application/grpc" });
      stream.on("response", judge).on("trailers", judge).resume();
      stream.on("error", () => {}).on("close", () => resolve("refused"));
      stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, body.length), body]));
    });
    return outcome.finally(() => session.destroy());
  }

  /** With TLS, a caller must get no further if it leaves TLS out. */
  async function expectCall(address: string, method: string, whenOpen: string, body?: Uint8Array) {
    expect(await call(address, method, body), method).toBe(hasTls ? "refused" : whenOpen);
    if (hasTls) expect(await call(address, method, body, false), method).toBe("refused");
  }

  test("no process has a port that this file does not try, or one beyond loopback", () => {
    const { control, dev, gateway, idle, node, router, server, sidecar } = all;
    expect(portsOf(dev.pid)).toEqual(new Set([control]));
    expect(portsOf(server.pid)).toEqual(new Set([server.grpc, server.peer, server.http]));
    for (const one of [router, sidecar, gateway])
      expect(portsOf(one.pid)).toEqual(new Set([one.listen, one.http]));
    expect([...portsOf(node.pid)]).toEqual([expect.stringMatching(/^127\.0\.0\.1:/)]);
    expect(portsOf(idle.pid).size).toBe(0);
  });

  test("a server's client port", async () => {
    const { grpc } = all.server;
    await expectCall(grpc, METHODS.directory.listNodes.path, "served");
    await expectCall(grpc, METHODS.directory.getCallerSecret.path, "served");
    await expectCall(grpc, METHODS.keyspaces.enableShards.path, "served");
    await expectCall(grpc, METHODS.cluster.issueDataPass.path, "reached");
    expect(await call(grpc, "/grpc.health.v1.Health/Check")).toBe("served");
  });

  test("a server's peer port", () =>
    expectCall(all.server.peer, "/cadastre.peer.v1.Peer/FetchSnapshot", "reached"));

  test("a router's port", async () => {
    await expectCall(all.router.listen, METHODS.directory.listNodes.path, "served");
    await expectCall(all.router.listen, METHODS.directory.getCallerSecret.path, "served");
    await expectCall(all.router.listen, METHODS.keyspaces.enableShards.path, "refused");
  });

  test.each(["server", "router"] as const)("a %s's HTTP port", async (name) => {
    const [address, read] = [all[name].http, hasTls ? 403 : 200];
    expect(await ask(address, "GET /livez", "page.example")).toBe(200);
    expect(await ask(address, "GET /metrics", "page.example")).toBe(read);
    expect(await ask(address, "GET /v1/status")).toBe(read);
    expect(await ask(address, "GET /v1/status", "page.example")).toBe(403);
    if (hasTls) expect(await ask(address, "GET /v1/status", undefined, false)).not.toBe(200);
    if (name === "router") return;
    expect(await ask(address, "GET /v1/directory/listNodes")).toBe(read);
    expect(await ask(address, "GET /v1/directory/listNodes", "page.example")).toBe(403);
    for (const line of ["GET /v1/directory/getCallerSecret", "POST /v1/keyspaces/enableShards"])
      expect([403, 404], line).toContain(await ask(address, line));
  });

  test("a node's transfer port", async () => {
    const address = there([...portsOf(all.node.pid)][0]);
    await expectCall(address, "/cadastre.transfer.v1.Transfer/Exchange", "served");
    await expectCall(address, "/cadastre.transfer.v1.Transfer/ExchangeWithPass", "refused");
  });

  test.each(["sidecar", "gateway"] as const)("the ports of a %s", async (name) => {
    const { http: address, listen } = all[name];
    expect(await ask(listen, "POST /t/k", "page.example", false)).toBe(200);
    for (const url of ["/livez", "/metrics", "/v1/owner/t/k"])
      expect([200, 204], url).toContain(await ask(address, `GET ${url}`, "page.example", false));
    expect(await ask(address, "GET /v1/status", undefined, false)).toBe(200);
    expect(await ask(address, "GET /v1/status", "page.example", false)).toBe(403);
  });

  test("the control port of dev", async () => {
    expect(await ask(all.control, "POST /restart/1", undefined, false)).toBe(403);
  });
});
