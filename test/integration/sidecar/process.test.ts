// A sidecar's ports, on real sockets and a cluster in memory: limits, TLS, probes and the stop.

import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import type { StorageNode } from "../../../src/index.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { type FrontOptions, openPortWarnings, runFront } from "../../../src/cli/sidecar/process.ts";
import { ServiceNode } from "../../../src/cli/sidecar/service-node.ts";
import { StopTime } from "../../../src/library/node/life/stop-time.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { Publisher } from "../../common/tls/published.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { holdFor } from "../../kit/processes/waiting.ts";

vi.mock("node:dns/promises", { spy: true });

async function setUp(options: Partial<FrontOptions> = {}, health = {}) {
  const [cluster, stop] = [createTestCluster(), new AbortController()];
  const service = await Service.start();
  const [listen, http] = [await freeAddress(), await freeAddress()];
  const cadastre = cluster.connect();
  await cadastre.ensureKeyspace("t", { kind: "hash", partitions: 1, data: "none" });
  const events: string[] = [];
  const log = (event: string): void => void events.push(event);
  const shared = { logger: { debug: log, info: log, warn: log, error: log }, signal: stop.signal };
  let node: StorageNode | undefined;
  const backend = new ServiceNode({
    ...shared,
    id: "a",
    routing: { keyspace: "t", key: "/t/:key" },
    upstream: service.address,
    hooksPath: "/hooks",
    healthTimeoutMs: 60_000,
    hookTimeoutMs: 60_000,
    drainMs: 60_000,
    ...health,
    check: async () => {},
    join: async (own) => (node = await cadastre.join({ ...own, address: listen })),
  });
  const limits = { maxConnections: 99, headerTimeoutMs: 60_000, keepAliveMs: 60_000, drainMs: 20 };
  const ended = runFront(
    { ...shared, ...limits, keyspace: "t", listen, http, ...options },
    backend,
  );
  onTestFinished(async () => {
    stop.abort();
    await ended.catch(() => {});
    await backend.close();
    await cluster.close();
  });
  await eventually(() => expect(events).toContain("listening"));
  return { cadastre, ended, events, http, listen, node: there(node), service, stop };
}

function dial(address: string, tls?: TlsOptions): Socket {
  if (tls === undefined) return connect(splitAddress(address));
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((file) => file && readFileSync(file));
  return connectTls({ ...splitAddress(address), ca, cert, key });
}

/** The whole response as text. */
function get(socket: Socket, path: string, headers = "connection: close\r\n"): Promise<string> {
  socket.write(`GET ${path} HTTP/1.1\r\nhost: a\r\n${headers}\r\n`);
  return text(socket);
}

async function status(...args: Parameters<typeof get>): Promise<number> {
  return Number((await get(...args)).split(" ")[1]);
}

async function createPki(): Promise<Pki> {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  return pki;
}

test("probes and metrics have their own port, and callers cannot reach the hooks", async () => {
  const { http, listen, service } = await setUp();
  for (const path of ["/t/k", "/metrics"]) await get(dial(listen), path);
  expect(await status(dial(listen), "/hooks")).toBe(403);
  expect(service.heard).toEqual(["reset", "acquired", "/t/k", "/metrics"]);
  expect(await status(dial(http), "/readyz")).toBe(200);
  const report = await (await fetch(`http://${http}/v1/status`)).text();
  expect(report).toContain(`"range":"${service.hooks[1]?.range}"`);
  expect((await get(dial(http), "/metrics")).split("\n")).toEqual(
    expect.arrayContaining([
      'cadastre_proxy_requests_total{route="local"} 1',
      'cadastre_proxy_failures_total{outcome="refused"} 1',
      'cadastre_sidecar_hooks_total{result="ok"} 2',
      "cadastre_sidecar_ranges 1",
    ]),
  );
});

test("/v1/owner applies the key rule to the rest of its URL, and calls no service", async () => {
  const { http, listen, service } = await setUp();
  await get(dial(listen), "/t/k");
  const ask = async (url: string): Promise<string> => {
    const response = await get(dial(http), `/v1/owner${url}`);
    return `${response.split(" ")[1]} ${/cadastre-(?:owner|reason): (\w+)/.exec(response)?.[1]}`;
  };
  for (const url of ["/t/k", "/t/100%25?x=%", "/t/k/%ff"]) expect(await ask(url)).toBe("200 a");
  for (const url of ["/", "/static/t/k"]) expect(await ask(url)).toBe("200 undefined");
  for (const url of ["/t/a%2Fb", "/t/a/../b", "/t/%zz", `/t/${"k".repeat(4_097)}`]) {
    expect(await ask(url)).toBe("400 INVALID");
  }
  expect(await ask(`/t/k?${"x".repeat(17_000)}`)).toBe("431 undefined");
  expect(service.heard).toEqual(["reset", "acquired", "/t/k"]);
});

test("--http checks the host name, except for /v1/owner, which is unavailable without a map", async () => {
  const [listen, http, stop] = [await freeAddress(), await freeAddress(), new AbortController()];
  const limits = { maxConnections: 9, headerTimeoutMs: 60_000, keepAliveMs: 60_000, drainMs: 20 };
  const options = { ...limits, listen, http, keyspace: "t", logger: console, signal: stop.signal };
  const start = async (): Promise<undefined> => {
    expect(await status(dial(http), "/v1/status")).toBe(403);
    expect((await fetch(`http://${http}/v1/status`)).status).toBe(200);
    expect(await status(dial(http), "/v1/owner/t/k")).toBe(503);
  };
  expect.assertions(4);
  await runFront(options, { start });
  const named = async (): Promise<undefined> => {
    expect(await status(dial(http), "/v1/status")).toBe(200);
  };
  await runFront({ ...options, advertise: "a:1" }, { start: named });
});

test("--http localhost listens at each address of that name", async () => {
  const found = ["127.0.0.1", "127.0.0.2"].map((address) => ({ address, family: 4 }));
  vi.mocked(lookup).mockResolvedValueOnce(found as never);
  const { port } = splitAddress(await freeAddress());
  await setUp({ http: `localhost:${port}` });
  for (const host of ["localhost", "127.0.0.2"])
    expect(await status(dial(`${host}:${port}`), "/livez")).toBe(200);
});

test("the service hears nothing of a range of another keyspace", async () => {
  const { cadastre, http, listen, node, service } = await setUp();
  await get(dial(listen), "/t/k");
  await cadastre.ensureKeyspace("other", { kind: "range", data: "none", placement: "manual" });
  const { directory, ownership } = cadastre.client;
  const { descriptor } = there((await directory.listRanges({ keyspace: "other" })).ranges[0]);
  const items = [{ ...expectedOf(descriptor), nodeId: "a", incarnation: undefined }];
  const acquired = once(
    node.on("warning", () => {}),
    "acquired",
  );
  await ownership.grant({ group: descriptor.group, items, onlyUnowned: true });
  await acquired;
  expect(await get(dial(http), "/metrics")).toContain("cadastre_sidecar_ranges 1");
  await node.leave();
  expect(service.hooks.map(({ range }) => range)).not.toContain(descriptor.rangeId);
});

test("a restarted service gets no request until it has acquired the range again", async () => {
  const { events, http, listen, service } = await setUp();
  await get(dial(listen), "/t/k");
  service.stop();
  await eventually(() => expect(events).toContain("waitingForService"));
  expect(await get(dial(http), "/readyz")).toContain("service failed: nothing listens");
  expect(await status(dial(http), "/livez")).toBe(200);
  const thaw = service.freeze("acquired");
  await service.listen();
  const answer = status(dial(listen), "/t/k");
  await eventually(() => expect(service.hooks).toHaveLength(4));
  expect(service.heard.slice(3)).toEqual(["reset", "acquired"]);
  thaw();
  expect(await answer).toBe(200);
});

test("a flush that keeps the service from its health checks is waited for", async () => {
  const { listen, node, service } = await setUp(
    {},
    { healthPath: "/healthz", healthTimeoutMs: 1_000 },
  );
  await get(dial(listen), "/t/k");
  const thawHook = service.freeze("releasing");
  const left = node.leave();
  await eventually(() => expect(service.heard).toContain("releasing"));
  const thaw = service.freeze();
  await holdFor(3_000);
  const owned = node.ranges();
  thawHook();
  thaw();
  await left;
  expect(owned).toHaveLength(1);
});

test("too many or too large headers get 431, also in a WebSocket's handshake", async () => {
  const { listen } = await setUp();
  const many = "a: b\r\n".repeat(256);
  const upgrade = `connection: upgrade\r\nupgrade: websocket\r\n${many}`;
  for (const headers of [many, upgrade, `a: ${"b".repeat(32_768)}\r\n`]) {
    expect(await status(dial(listen), "/t/k", headers)).toBe(431);
  }
});

test("slow headers time out, and a slower body does not", async () => {
  const { listen } = await setUp({ headerTimeoutMs: 500 });
  const upload = dial(listen);
  const answer = get(upload, "/", "connection: close\r\ncontent-length: 1\r\n");
  await once(upload, "connect");
  const slow = dial(listen);
  slow.write("GET / HTTP/1.1\r\n");
  expect(await text(slow)).toContain(" 408 ");
  upload.write("x");
  expect(await answer).toContain('"length":1');
});

test("a connection beyond the limit is closed, logged and counted", async () => {
  const { events, http, listen } = await setUp({ maxConnections: 1 });
  const first = dial(listen);
  await once(first, "connect");
  expect(await text(dial(listen))).toBe("");
  expect(await status(first, "/")).toBe(200);
  expect(events).toContain("connectionRefused");
  expect(await get(dial(http), "/metrics")).toContain("dropped_connections_total 1");
});

test("a stop answers running requests, and one on a connection that was idle", async () => {
  const { ended, http, listen, service, stop } = await setUp({ drainMs: 60_000 });
  const idle = dial(listen);
  idle.write("HEAD /t/k HTTP/1.1\r\nhost: a\r\n\r\n");
  await once(idle, "readable");
  idle.read();
  const thaw = service.freeze("/slow");
  const running = status(dial(listen), "/slow");
  await eventually(() => expect(service.heard).toContain("/slow"));
  stop.abort();
  expect(await get(dial(http), "/readyz")).toContain("not-draining failed");
  await eventually(() => expect(text(dial(listen).end())).rejects.toThrow("ECONNREFUSED"));
  expect(await get(idle, "/late", "")).toMatch(/ 200 .*connection: close/is);
  thaw();
  expect(await running).toBe(200);
  await ended;
  expect(service.heard.slice(-3)).toEqual(["releasing", "lost", "/late"]);
});

test("a request that never ends does not hold up a stop", async () => {
  const { ended, events, listen, service, stop } = await setUp();
  service.freeze("/slow");
  const running = get(dial(listen), "/slow");
  await eventually(() => expect(service.heard).toContain("/slow"));
  stop.abort();
  await ended;
  expect(await running).toBe("");
  expect(events).toContain("requestsCutOff");
});

test.each([
  [undefined, 10_000, 20_000, false],
  [undefined, 15_000, 30_000, false],
  [180_000, 10_000, 125_000, true],
  [30_000, 10_000, 15_000, true],
])(
  "with a stop timeout of %s ms and a drain of %i ms, the ranges may wait %i ms",
  async (stopTimeoutMs, drainMs, leaveMs, isStated) => {
    const begin = vi.spyOn(StopTime.prototype, "begin");
    onTestFinished(() => begin.mockRestore());
    const { ended, stop } = await setUp({}, { drainMs, stopTimeoutMs });
    stop.abort();
    await ended;
    expect(begin.mock.calls[0]).toEqual([leaveMs, isStated]);
  },
);

test("a node that stops with an error ends the process with it", async () => {
  const { ended, node } = await setUp();
  node.emit("stopped", new Error("replaced"));
  await expect(ended).rejects.toThrow("replaced");
});

test.each([
  ["optional", [200, 200, 200, 200, 200]],
  ["required", [403, 200, 200, 200, 200]],
  ["mutual", [403, 403, 403, 403, 200]],
] as const)("TLS that is %s admits the callers that it should", async (mode, expected) => {
  const pki = await createPki();
  const files = new TlsFiles(await pki.issue("node/a"));
  const { http, listen } = await setUp({ tls: { mode, files, revocations: new Publisher().feed } });
  const callers = [
    undefined,
    { ca: pki.ca },
    await pki.issue("reader/r", { by: await createPki() }),
    await pki.issue("reader/r?keyspace=other"),
    await pki.issue("reader/r?keyspace=t"),
  ];
  await get(dial(listen, callers.at(-1)), "/t/k");
  for (const [address, path] of [
    [listen, "/metrics"],
    [http, "/metrics"],
    [http, "/v1/owner/t/k"],
  ] as const) {
    const statuses = callers.map((tls) => status(dial(address, tls), path));
    expect(await Promise.all(statuses)).toEqual(expected);
  }
  expect(await status(dial(http, { ca: pki.ca }), "/livez")).toBe(200);
});

test("with TLS too, a stop tells an unused connection that no request was read", async () => {
  const pki = await createPki();
  const files = new TlsFiles(await pki.issue("node/a"));
  const tls = { mode: "required", files, revocations: new Publisher().feed } as const;
  const { listen, stop } = await setUp({ tls });
  const socket = dial(listen, { ca: pki.ca });
  await once(socket, "secureConnect");
  stop.abort();
  expect(await text(socket)).toMatch(/^HTTP\/1.1 408 .*not-applied.*}$/s);
});

test("a mutual port serves only probes until it has the revocation list", async () => {
  const [pki, servers] = [await createPki(), new Publisher()];
  servers.trouble = "unavailable";
  const files = new TlsFiles(await pki.issue("node/a"));
  const tls = { mode: "mutual", files, revocations: servers.feed } as const;
  const { events, http, listen } = await setUp({ tls });
  const [sound, gone] = [await pki.issue("reader/sound"), await pki.issue("reader/gone")];
  const waiting = [sound, gone].map((caller) => status(dial(listen, caller), "/t/k"));
  expect(await get(dial(http, sound), "/metrics")).toContain("has not arrived yet");
  expect(await status(dial(http, sound), "/livez")).toBe(200);
  servers.trouble = undefined;
  await servers.publish("reader/gone");
  expect(await Promise.all(waiting)).toEqual([200, 403]);
  expect(events).toContain("callerDenied");
});

test("a mutual port warns of a certificate with which it cannot forward", async () => {
  const files = new TlsFiles(await (await createPki()).issueForHost("tenants.test"));
  const tls = { mode: "mutual", files, revocations: new Publisher().feed } as const;
  expect((await setUp({ tls })).events).toContain("configWarning");
});

test("clients that offer only HTTP/2 are logged once, and those that offer both are served", async () => {
  const pki = await createPki();
  const files = new TlsFiles(await pki.issue("node/a"));
  const tls = { mode: "required", files, revocations: new Publisher().feed } as const;
  const { events, listen } = await setUp({ tls });
  const offer = (...ALPNProtocols: string[]) =>
    connectTls({ ...splitAddress(listen), ca: readFileSync(pki.ca), ALPNProtocols });
  expect(await status(offer("h2", "http/1.1"), "/")).toBe(200);
  expect(events).not.toContain("http2NotSupported");
  await Promise.all([offer("h2"), offer("grpc-exp", "h2")].map((one) => once(one, "error")));
  expect(events.filter((event) => event === "http2NotSupported")).toHaveLength(1);
});

test("optional TLS passes a large plain upload, and takes a new certificate", async () => {
  const [pki, next] = [await createPki(), await createPki()];
  const over = await pki.issue("node/a");
  const [files, revocations] = [new TlsFiles(over), new Publisher().feed];
  const { listen } = await setUp({ tls: { mode: "optional", files, revocations } });
  const upload = dial(listen);
  const answer = get(upload, "/", "connection: close\r\ncontent-length: 4000000\r\n");
  upload.write("x".repeat(4e6));
  expect(await answer).toContain('"length":4000000');
  await pki.issue("node/a", { over, by: next });
  await eventually(async () => expect(await status(dial(listen, { ca: next.ca }), "/")).toBe(200));
});

test("plain HTTP beyond loopback gets a warning (law 32)", () => {
  const ports = { listen: "0.0.0.0:8001", http: "127.0.0.1:8002" };
  const counts = ([undefined, "optional", "required"] as const).map(
    (mode) => openPortWarnings(ports, mode).length,
  );
  expect(counts).toEqual([1, 1, 0]);
});
