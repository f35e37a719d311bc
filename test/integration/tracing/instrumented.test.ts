// Every process here but the server runs with OpenTelemetry's HTTP instrumentation preloaded, which
// wraps `http.request` and rewrites its options.
import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect } from "../../../src/index.ts";
import { send, webSocket } from "../../library/api/proxy/fleet.ts";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const APP = scriptPath("tracing/app.mjs");
const TRACE_ID = "ab".repeat(16);
const TRACEPARENT = `00-${TRACE_ID}-${"cd".repeat(8)}-01`;
/** An object of headers would regroup these, merge the cookies, and keep one spelling of a name. */
const HEADERS = ["X-Twice", "1", "Cookie", "a=1", "x-twice", "2", "Cookie", "b=2", "X-Key", "\xe9"];

const cluster = await RealCluster.start(1);
const cadastre = connect(cluster.endpoints);
const [m1, m2, s1, s2, gateway, service] = (await freePorts(6)).map((port) => ({
  port,
  address: `127.0.0.1:${port}`,
}));

function startTraced(script: string, line: string): void {
  const NODE_OPTIONS = `--require ${JSON.stringify(scriptPath("tracing/preload.cjs"))}`;
  const env = { NODE_OPTIONS, CADASTRE_ENDPOINTS: cluster.endpoints.join() };
  start(script, line.split(" "), { cwd: freshFolder(), env });
}

async function json(...request: Parameters<typeof send>) {
  return JSON.parse((await send(...request)).body) as Record<string, string[]>;
}

beforeAll(async () => {
  for (const keyspace of ["middleware", "sidecar"]) {
    await cadastre.ensureKeyspace(keyspace, { kind: "range", data: "none" });
  }
  const flags = "--keyspace sidecar --key-path /t/:key --listen";
  const upstream = `--upstream ${service.address} --hooks-path /hooks --health-path /seen`;
  startTraced(APP, `${service.port}`);
  startTraced(BINARY, `gateway ${flags} ${gateway.address}`);
  for (const { port } of [m1, m2]) startTraced(APP, `${port} ${cluster.endpoints.join()} m${port}`);
  for (const { address, port } of [s1, s2]) {
    startTraced(BINARY, `sidecar s${port} ${upstream} ${flags} ${address}`);
  }
  for (const entry of [m1, m2, s1, s2, gateway]) {
    const isUp = () => send(entry, "/seen").then(Boolean, () => false);
    await until(isUp, `${entry.address} answers`, WAIT_MS);
  }
});

afterAll(async () => {
  await Promise.all([cadastre.close(), cleanUp()]);
});

// Each keyspace has one range, so one instance of each pair forwards to the other.
describe.each([
  ["the middleware", [m1, m2]],
  ["sidecars", [s1, s2]],
  ["a gateway", [gateway]],
])("through %s", (_name, entries) => {
  test.each([
    ["GET", undefined],
    ["POST", "sent"],
  ])("a %s runs once, with its headers and in its trace", async (method, body) => {
    const headers = ["Host", "shop.test", ...HEADERS, "Traceparent", TRACEPARENT];
    for (const entry of entries) {
      const request = { method, headers, body: body && Buffer.from(body) };
      const answer = await send(entry, `/t/apple?${randomUUID()}`, request);
      expect(answer).toMatchObject({ status: 200, headers: { "set-cookie": { length: 2 } } });
      const { rawHeaders, ...seen } = JSON.parse(answer.body) as { rawHeaders: string[] };
      expect(seen).toEqual({ body, runs: 1, traceId: TRACE_ID });
      const start = rawHeaders.indexOf("X-Twice");
      expect(rawHeaders.slice(start, start + HEADERS.length)).toEqual(HEADERS);
    }
  });

  test("a WebSocket reaches the owner", async () => {
    for (const entry of entries) {
      const { echo, socket } = await webSocket(entry);
      expect(String(await echo("hello"))).toBe("apple hello");
      socket.close();
    }
  });
});

test("a trace that begins at a sidecar continues in the service", async () => {
  for (const entry of [s1, s2]) expect((await json(entry)).rawHeaders).toContain("traceparent");
});

test("a sidecar's hooks arrive", async () => {
  await send(s1);
  const { hooks } = await json(service, "/seen");
  expect(hooks).toContainEqual({ event: "acquired", isTraced: true });
});

test.each(["fetch", "request"])("routes.%s runs once, and undici announces it", async (call) => {
  const seen = await json(m1, `/routes/${call}`, { headers: { traceparent: TRACEPARENT } });
  expect(seen).toMatchObject({ body: "routed", runs: 1, traceId: TRACE_ID });
  expect((await json(m1, "/seen")).dispatched).toContain(`/t/apple?${call}`);
});

test("a WebSocket inside one process is not recorded as a request to localhost", async () => {
  (await webSocket(m1)).socket.close();
  for (const app of [m1, m2])
    expect((await json(app, "/seen")).urls.join()).not.toMatch("localhost");
});
