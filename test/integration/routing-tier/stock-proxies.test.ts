// The real HAProxy and nginx with the recipes of deploy/, and a gateway beside them, in front of
// the same sidecars. Each test begins with the sidecars that the one before has left.
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import { forwardedCount, startStockProxy } from "../../bench/sidecar/stock-proxies.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { Users } from "../sidecar-software/changes.ts";
import { expectServed, IDS, KEYS, Sidecars } from "./sidecars.ts";

const PROXIES = ["haproxy", "nginx"] as const;
const cluster = await RealCluster.start(1);
const sidecars = await Sidecars.start(cluster);
const [gateway = 0, gatewayHttp = 0] = await freePorts(2);
const line = `gateway --keyspace tenants --key-path /tenants/:key --key-header x-tenant
  --listen 127.0.0.1:${gateway} --http 127.0.0.1:${gatewayHttp}
  --endpoints ${cluster.endpoints.join()}`;
await start(BINARY, line.split(/\s+/)).says("listening");
const ports = {
  haproxy: (await startStockProxy("haproxy", sidecars.ports, TEST_PROCESSES)).port,
  nginx: (await startStockProxy("nginx", sidecars.ports, TEST_PROCESSES)).port,
  gateway,
};
const webSockets = new WebSocketServer({ server: sidecars.service });
webSockets.on("connection", (socket, { url }) => socket.send(url ?? ""));
afterAll(() => webSockets.close());

/** Runs a change while each tier has four callers, and returns the unexcused failures. */
async function failuresDuring(
  change: () => Promise<void>,
  isExcused = () => false,
): Promise<string[]> {
  const callers = ["GET", "POST 1", "POST 2", "POST 3"];
  const users = new Users(
    Object.keys(ports).flatMap((tier) => callers.map((one) => `${tier} ${one}`)),
  );
  let count = 0;
  users.start((caller) => {
    const [tier, method] = caller.split(" ") as [keyof typeof ports, string];
    const served = expectServed(ports[tier], there(KEYS[count++ % KEYS.length]), method);
    return isExcused() ? served.catch(() => {}) : served;
  }, 50);
  try {
    await users.untilServed();
    await change();
    await sidecars.untilBalanced();
    await users.untilServed();
  } finally {
    await users.stop();
  }
  expect(new Set(sidecars.posts).size, "no POST ran twice").toBe(sidecars.posts.length);
  return users.failures;
}

async function forwardedShare(port: number, keys: readonly string[]): Promise<number> {
  const before = await forwardedCount(sidecars.livePorts);
  for (const key of keys) await expectServed(port, key, "POST");
  return ((await forwardedCount(sidecars.livePorts)) - before) / keys.length;
}

async function expectDirect(): Promise<void> {
  // HAProxy learns that a key has moved from one forwarded request.
  await forwardedShare(ports.haproxy, KEYS);
  for (const name of PROXIES) {
    expect(await forwardedShare(ports[name], KEYS.toReversed()), name).toBeLessThan(0.01);
  }
}

test("a gateway names the owner of a key in the path or in a header", async () => {
  for (const key of KEYS.slice(0, 40)) {
    await expectServed(gateway, key);
    const { route } = await sidecars.cadastre.client.directory.lookup({
      keyspace: "tenants",
      key,
      hashKey: true,
    });
    const base = `http://127.0.0.1:${gatewayHttp}/v1/owner/`;
    for (const { headers } of [
      await fetch(`${base}tenants/${encodeURIComponent(key)}`),
      await fetch(base, { headers: { "x-tenant": Buffer.from(key).toString("latin1") } }),
    ]) {
      expect(headers.get("cadastre-owner")).toBe(route.descriptor.owner?.nodeId);
    }
  }
});

test("HAProxy hashes the decoded key, so one response also teaches it the key's neighbours", async () => {
  const prefixOf = (key: string): string => bytesToHex(positionOf("xxh64", key)).slice(0, 3);
  const others = new Map(Array.from({ length: 60_000 }, (_, at) => [prefixOf(`${at}`), `${at}`]));
  expect(await forwardedShare(ports.haproxy, KEYS)).toBeGreaterThan(0.1);
  const neighbours = KEYS.map((key) => there(others.get(prefixOf(key))));
  expect(await forwardedShare(ports.haproxy, neighbours)).toBeLessThan(0.01);
});

test.each(PROXIES)("%s keeps a caller's operation id, and drops its route", async (name) => {
  const headers = {
    "cadastre-operation": name,
    "cadastre-node": "z",
    "cadastre-keyspace": "tenants",
    "cadastre-key": "other",
  };
  const response = await fetch(`http://127.0.0.1:${ports[name]}/tenants/k`, { headers });
  expect([await response.text(), response.headers.get("x-operation")]).toEqual([
    "k /tenants/k ",
    name,
  ]);
});

test.each(PROXIES)("%s passes WebSockets, and the sidecar's error for a bad key", async (name) => {
  const socket = new WebSocket(`ws://127.0.0.1:${ports[name]}/tenants/a%40b`);
  expect(String((await once(socket, "message"))[0])).toBe("/tenants/a%40b");
  socket.close();
  const { headers, status } = await fetch(`http://127.0.0.1:${ports[name]}/tenants/a%2Fb`);
  expect([status, headers.get("cadastre-reason")]).toEqual([400, "INVALID"]);
});

test.each(PROXIES)("%s does not cut a silent stream", async (name) => {
  // A second stands for the timeouts of a minute.
  const shorten = (recipe: string): string => recipe.replaceAll(" 60s", " 1s");
  const { port } = await startStockProxy(name, sidecars.ports, TEST_PROCESSES, shorten);
  const socket = new WebSocket(`ws://127.0.0.1:${port}/tenants/k`);
  await once(socket, "message");
  const read = (init: RequestInit): Promise<string> =>
    fetch(`http://127.0.0.1:${port}/tenants/k?pause`, init)
      .then((response) => response.text())
      .catch(() => "cut");
  const bodies = await Promise.all([
    read({ headers: { accept: "text/event-stream" } }),
    read({ method: "POST", body: "2", headers: { accept: "application/json, text/event-stream" } }),
  ]);
  expect(bodies).toEqual(["data: 1\n\ndata: \n\n", "data: 1\n\ndata: 2\n\n"]);
  expect(socket.readyState).toBe(WebSocket.OPEN);
  socket.close();
});

test.each(PROXIES)("%s tells the service that the caller has used TLS", async (name) => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const files = await pki.issue("reader/web");
  const [cert, key] = [there(files.cert), there(files.key)];
  copyFileSync(key, `${cert}.key`);
  const [securePort = 0] = await freePorts(1);
  const tls = `ssl; ssl_certificate ${cert}; ssl_certificate_key ${key}`;
  const withTls = (recipe: string): string =>
    recipe
      .replace(/^ *listen \d/m, `listen 127.0.0.1:${securePort} ${tls};\n$&`)
      .replace(/^ *bind \d/m, `  bind 127.0.0.1:${securePort} ssl crt ${cert}\n$&`);
  const { port } = await startStockProxy(name, sidecars.ports, TEST_PROCESSES, withTls);
  const ca = readFileSync(there(files.ca));
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(`https://127.0.0.1:${securePort}/tenants/k`, { ca }, resolve).on("error", reject);
  });
  expect(response.resume().headers["x-proto"]).toBe("https");

  // A load balancer further out has ended TLS.
  const headers = { "x-forwarded-proto": "https" };
  const relayed = await fetch(`http://127.0.0.1:${port}/tenants/k`, { headers });
  expect(relayed.headers.get("x-proto")).toBe("https");
});

test("nginx applies the access rules of `location /` to streams too", async () => {
  const guard = (recipe: string): string =>
    `map $http_x_guarded $realm { "" off; default guarded; }\n${recipe}`.replace(
      "location / {",
      "$& auth_basic $realm; auth_basic_user_file /dev/null;",
    );
  const { port } = await startStockProxy("nginx", sidecars.ports, TEST_PROCESSES, guard);
  for (const accept of ["*/*", "text/event-stream"]) {
    const headers = { accept, "x-guarded": "1" };
    expect((await fetch(`http://127.0.0.1:${port}/tenants/k`, { headers })).status).toBe(401);
  }
});

test("nginx runs an `auth_request` of the `http` block besides its lookup", async () => {
  const guard = (recipe: string): string =>
    `auth_request /.guard;\n${recipe}`.replace(
      "location / {",
      "location = /.guard { if ($http_x_guarded) { return 403; } return 204; }\n$&",
    );
  const { port } = await startStockProxy("nginx", sidecars.ports, TEST_PROCESSES, guard);
  const headers = { "x-guarded": "1" };
  expect((await fetch(`http://127.0.0.1:${port}/tenants/k`, { headers })).status).toBe(403);
  expect(await forwardedShare(port, KEYS.slice(0, 40))).toBe(0);
});

test("nginx serves although no lookup is answered", async () => {
  const unanswered = { ...sidecars.ports, http: await freePorts(3) };
  const nginx = await startStockProxy("nginx", unanswered, TEST_PROCESSES);
  expect(await forwardedShare(nginx.port, KEYS.slice(0, 40))).toBeGreaterThan(0.1);
});

test("a rebalance fails no request", async () => {
  expect(await failuresDuring(() => sidecars.run("c"))).toEqual([]);
  await expectDirect();
});

test("a rolling restart fails no request", { timeout: 240_000 }, async () => {
  const failures = await failuresDuring(async () => {
    for (const id of IDS) {
      await sidecars.stop(id, "SIGTERM");
      await sidecars.run(id);
    }
  });
  expect(failures).toEqual([]);
  await expectDirect();
});

test("after a kill, requests wait for the next owner", async () => {
  // A request that began while the sidecar lived may have been open there.
  const isAlive = (): boolean => sidecars.livePorts.length === IDS.length;
  expect(await failuresDuring(() => sidecars.stop("a", "SIGKILL"), isAlive)).toEqual([]);
  await expectDirect();
});

test("the return of the killed sidecar fails no request", async () => {
  expect(await failuresDuring(() => sidecars.run("a"))).toEqual([]);
  await expectDirect();
});
