// The recipes of deploy/ must let go of a sidecar that is frozen, and must break nothing at one
// that is only not ready.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { startStockProxy } from "../../bench/sidecar/stock-proxies.ts";
import { TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { comesTrue, quietWindow, until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { IDS, Sidecars } from "./sidecars.ts";

/** HAProxy's three checks take 10.5 s. Its timeouts, which must not be the cause, take a minute. */
const CLOSED_WITHIN_MS = 25_000;
const STREAM = { headers: { accept: "text/event-stream" } };

/** Stands in for a sidecar, so that a test can choose what its probes say. */
class StandIn {
  readonly failingProbes = new Set<string>();
  readonly held: ServerResponse[] = [];
  failedChecks = 0;
  readonly server: Server;

  constructor(id: string) {
    this.server = createServer(({ url = "" }, response) => {
      if (this.failingProbes.has(url.replace(/\?.*/, ""))) {
        this.failedChecks++;
        response.writeHead(503).end();
      } else if (url.endsWith("?held")) this.held.push(response);
      else response.writeHead(200, { "cadastre-owner": "a" }).end(id);
    }).listen(0, "127.0.0.1");
    onTestFinished(() => this.server.close().closeAllConnections());
  }
}

/** HAProxy has learnt that `a` owns the key, and one request is open there. */
async function withHeldRequest() {
  const standIns = IDS.map((id) => new StandIn(id));
  await Promise.all(standIns.map(({ server }) => once(server, "listening")));
  const listen = standIns.map(({ server }) => (server.address() as AddressInfo).port);
  const haproxy = await startStockProxy("haproxy", { listen, http: listen }, TEST_PROCESSES);
  onTestFinished(async () => void (await haproxy.stop("SIGKILL")));
  const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${haproxy.port}${path}`);
  const serversOf = async (path: string): Promise<string> => {
    const ids = new Set<string>();
    for (let count = 0; count < 6; count++) ids.add(await (await get(path)).text());
    return [...ids].toSorted((a, b) => a.localeCompare(b)).join();
  };
  await until(async () => (await serversOf("/tenants/k")) === "a");
  const owner = there(standIns[0]);
  const status = get("/tenants/k?held").then((response) => response.status, String);
  await until(() => owner.held.length === 1);
  return { owner, serversOf, status };
}

test("HAProxy avoids a sidecar that fails only /readyz, and lets its requests finish", async () => {
  const { owner, serversOf, status } = await withHeldRequest();
  owner.failingProbes.add("/readyz");
  // That is more than twice as many as would take a sidecar down.
  await until(() => owner.failedChecks >= 30);
  expect([await serversOf("/tenants/k"), await serversOf("/keyless")]).toEqual(["b,c", "b,c"]);
  there(owner.held[0]).end();
  expect(await status).toBe(200);

  owner.failingProbes.clear();
  await until(async () => (await serversOf("/tenants/k")) === "a");
  await until(async () => (await serversOf("/keyless")) === "a,b,c");
});

test("HAProxy ends the requests of a sidecar that fails /livez", { timeout: 25_000 }, async () => {
  const { owner, serversOf, status } = await withHeldRequest();
  owner.failingProbes.add("/livez");
  expect(await status).not.toBe(200);
  expect(await serversOf("/tenants/k")).toBe("b,c");
});

test("HAProxy's checks use TLS when its requests do, as the reference sets that up", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const files = await pki.issueForHost("sidecar.test");
  const [cert, key] = [readFileSync(there(files.cert)), readFileSync(there(files.key))];
  const paths = new Set<string | undefined>();
  const server = createTlsServer({ cert, key }, ({ url }, response) => {
    paths.add(url);
    response.end();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const listen = IDS.map(() => (server.address() as AddressInfo).port);
  const options = `ssl check-ssl ca-file ${files.ca} verifyhost sidecar.test`;
  const withTls = (recipe: string): string => recipe.replace("default-server", `$& ${options}`);
  const ports = { listen, http: listen };
  const haproxy = await startStockProxy("haproxy", ports, TEST_PROCESSES, withTls);
  onTestFinished(async () => void (await haproxy.stop("SIGKILL")));
  await until(() => paths.has("/livez"), "a check arrives");
  await quietWindow(2_000);
  expect(haproxy.output()).not.toContain("DOWN");
});

test("connections to a frozen owner are closed, and its key is served again", async () => {
  const sidecars = await Sidecars.start(await RealCluster.start(1));
  const webSockets = new WebSocketServer({ server: sidecars.service });
  onTestFinished(() => webSockets.close());
  let runs = 0;
  sidecars.service.removeAllListeners("request").on("request", ({ headers, url }, response) => {
    if (url?.endsWith("?once") === true) runs++;
    if (headers.accept !== STREAM.headers.accept) response.end();
    else response.writeHead(200, { "content-type": "text/event-stream" }).write("data: 1\n\n");
  });
  // Six seconds stand for nginx's minute.
  const shorten = (recipe: string): string => recipe.replaceAll(/ (60s|1m);/g, " 6s;");
  const proxies = [
    await startStockProxy("haproxy", sidecars.ports, TEST_PROCESSES),
    await startStockProxy("nginx", sidecars.ports, TEST_PROCESSES, shorten),
  ];
  const urls = proxies.map(({ port }) => `http://127.0.0.1:${port}/tenants/k`);
  const [haproxy = "", nginx = ""] = urls;
  const owner = there((await fetch(haproxy)).headers.get("cadastre-owner") ?? undefined);
  const stream = await fetch(haproxy, STREAM);
  const socket = new WebSocket(haproxy);
  await once(socket, "open");

  sidecars.freeze(owner);
  const connections = {
    "HAProxy's event stream": stream.text(),
    "HAProxy's WebSocket": once(socket, "close"),
    "HAProxy's request": fetch(`${haproxy}?once`, { method: "POST" }),
    "nginx's request": fetch(`${nginx}?once`, { method: "POST" }),
  };
  const open = new Set(Object.keys(connections));
  for (const [name, connection] of Object.entries(connections)) {
    void Promise.allSettled([connection]).then(() => open.delete(name));
  }
  await comesTrue(() => open.size === 0, CLOSED_WITHIN_MS);
  expect([...open]).toEqual([]);
  expect(runs, "no POST went on to another sidecar").toBe(0);
  for (const url of urls) await until(async () => (await fetch(url)).ok, url);
});
