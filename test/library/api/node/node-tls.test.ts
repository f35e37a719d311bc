// Node addresses with TLS: their spellings, and the connections, with real certificates.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import type { TLSSocket } from "node:tls";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import {
  hasTls,
  isNodeAddress,
  registeredAddress,
  withoutScheme,
} from "../../../../src/library/request/address.ts";
import { sendRequest } from "../../../../src/library/http/fetch.ts";
import { prepareRequest } from "../../../../src/library/http/prepare.ts";
import { toRoutedResponse as present } from "../../../../src/library/http/received.ts";
import { httpForwarder } from "../../../../src/library/http/forward.ts";
import { NodeAgent, type NodeAgentParts } from "../../../../src/library/http-client/node-agent.ts";
import { transferAddressesOf } from "../../../../src/library/node/moving/transfer-port.ts";
import { callTarget, type GrpcTarget } from "../../../../src/library/routes/routes.ts";
import { TlsFiles, type TlsOptions } from "../../../../src/common/tls/tls-files.ts";
import { advertisedAddress } from "../../../../src/cli/verbs/sidecar/run.ts";
import { openLog } from "../../../../src/library/observe/log.ts";
import { VirtualClock } from "../../../../src/testing/index.ts";
import { Publisher } from "../../../common/tls/published.ts";
import { World } from "../../../kit/virtual/world.ts";
import { startExchange } from "../http/exchange.ts";
import { type CertificateFiles, Pki } from "../../../common/tls/pki.ts";

const [pki, foreign] = [await Pki.create(), await Pki.create()];
afterAll(() => [pki, foreign].forEach((one) => one.remove()));
const claim = { keyspace: "kv", key: Buffer.from("k"), epoch: 1, nodeId: "a", operationId: "op" };

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `https:127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A node that answers with the server name, the Host header and the client's certificate. */
async function serve(files: CertificateFiles, maxVersion: "TLSv1.2" | "TLSv1.3" = "TLSv1.3") {
  const [ca, cert, key] = [files.ca, files.cert, files.key].map((file) => readFileSync(file));
  const seen = { connections: 0, requests: 0 };
  const options = { ca, cert, key, maxVersion, requestCert: true, rejectUnauthorized: false };
  const server = createServer(options, (request, response) => {
    const socket = request.socket as TLSSocket;
    const client = socket.getPeerCertificate().subjectaltname;
    seen.requests++;
    response.setHeader("cadastre-answered", "1");
    response.end(`${socket.servername} ${request.headers.host} ${client}`);
  }).on("connection", () => seen.connections++);
  return { address: await listen(server), seen, server };
}

function agentOf(tls?: TlsOptions, parts?: NodeAgentParts): NodeAgent {
  const agent = new NodeAgent({ idleMs: 60_000 }, tls && new TlsFiles(tls), parts);
  onTestFinished(() => agent.destroy());
  return agent;
}

async function post(agent: NodeAgent, address: string, nodeId = "a", host = "caller.test") {
  const headers = ["Host", host, "Content-Length", "6"];
  const request = { method: "POST", headers, body: "secret", nodeId };
  const { body, error, isSent } = await startExchange(agent, address, request).outcome;
  return `${isSent ? "sent" : "unsent"}: ${error?.message ?? body}`;
}

test.each(["a:443", "10.0.0.1:1", "[::1]:80", "80:80"])(
  "https://%s is registered in a form that is no URL after http://",
  (rest) => {
    const registered = registeredAddress(`https://${rest}`);
    expect([isNodeAddress(`https://${rest}`), hasTls(registered)]).toEqual([true, true]);
    expect(URL.canParse(`http://${registered}/path@host`)).toBe(false);
  },
);

test("other URLs are no addresses, and a host may be named https", () => {
  const bad = ["https://a", "https://a:1/", "https://u@a:1", "https://dns:a:1", "http://a:1", 1];
  expect(bad.filter(isNodeAddress)).toEqual([]);
  expect([isNodeAddress("https:80"), hasTls("https:80")]).toEqual([true, false]);
});

test("movers and gRPC stubs get the address without its scheme", () => {
  expect(transferAddressesOf({ id: "a", address: "https://[::1]:1" }).bound).toBe("[::1]:0");
  const start = vi.fn<(to: GrpcTarget) => never>();
  void callTarget({ address: "https:a:1", claim, timeoutMs: 1 }, start);
  expect(start.mock.calls[0]?.[0]).toMatchObject({ address: "a:1", isTls: true });
});

test.each([80, 443])("a test cluster serves https://a:%i without certificates", async (port) => {
  const { node, world } = await World.withNode({ address: `https://a:${port}` });
  node.http(() => "served");
  const routes = await world.cadastre.routes("kv");
  expect(await (await routes.fetch("k")).text()).toBe("served");
  expect(routes.peek("k")?.address).toBe(`https:a:${port}`);
});

test("a connection is shared across Host headers, but never across node ids", async () => {
  const { address, seen } = await serve(await pki.issue("node/a", { hosts: ["elsewhere.test"] }));
  const agent = agentOf({ ca: pki.ca });
  expect(await post(agent, address, "a", "one.test")).toBe("sent: false one.test undefined");
  expect(await post(agent, address, "a", "two.test")).toBe("sent: false two.test undefined");
  expect(seen.connections).toBe(1);
  expect(await post(agent, address, "b")).toMatch(/^unsent: .*node\/a, not for storage node b/);
});

test("a certificate without an identity passes by the address's host name", async () => {
  const { address } = await serve(await pki.issueForHost("localhost"));
  const named = address.replace("127.0.0.1", "//localhost");
  expect(await post(agentOf({ ca: pki.ca }), named)).toMatch(/^sent: localhost caller.test/);
});

test.each([
  ["another node's", () => pki.issue("node/b"), "not for storage node a"],
  ["another role's", () => pki.issue("router/a"), "not for storage node a"],
  ["an expired", () => pki.issue("node/a", { forMs: -60_000 }), "expired"],
  ["a foreign", () => foreign.issue("node/a"), "certificate"],
  ["the Host header's", () => pki.issueForHost("caller.test"), "does not match"],
])("a server with %s certificate gets no request", async (_, issue, why) => {
  for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
    const { address, seen, server } = await serve(await issue(), version);
    expect(await post(agentOf({ ca: pki.ca }), address)).toMatch(new RegExp(`^unsent: .*${why}`));
    await once(server.close(), "close");
    expect(seen).toEqual({ connections: 1, requests: 0 });
  }
});

/** The address that the sidecar `pod-1` registers if it has these files. */
function registeredBy(files: CertificateFiles, address: string): string {
  const tls = { files: new TlsFiles(files), mode: "required", revocations: new Publisher().feed };
  const given = advertisedAddress(tls as never, "pod-1", withoutScheme(address));
  expect(isNodeAddress(given)).toBe(true);
  return registeredAddress(given);
}

test.each([
  ["tenants.test", () => pki.issueForHost("tenants.test")],
  ["*.tenants.test", () => pki.issueForHost("*.tenants.test")],
  ["reader/tenants", () => pki.issue("reader/tenants?keyspace=t", { hosts: ["tenants.test"] })],
  ["node/tenants", () => pki.issue("node/tenants")],
])("a node is reached under the shared name %s, also after a renewal", async (name, issue) => {
  const { address } = await serve(await issue());
  const [agent, named] = [agentOf({ ca: pki.ca }), registeredBy(await issue(), address)];
  expect(named).toBe(`${address}#${name}`);
  expect(await post(agent, named, "pod-1")).toMatch(/^sent/);
  expect(await post(agent, address, "pod-1")).toMatch(/^unsent/);
});

test("a node that older callers can verify registers no name", async () => {
  expect(registeredBy(await pki.issue("node/pod-1"), "https:b:1")).toBe("https:b:1");
  expect(registeredBy(await pki.issueForHost("b.test"), "https:b.test:1")).toBe("https:b.test:1");
  expect(["https://a:1#", "https://a:1#a b", "a:1#b"].filter(isNodeAddress)).toEqual([]);
});

test.each([
  ["tenants.test", () => pki.issueForHost("orders.test"), "if nodes share one"],
  ["tenants.test", () => pki.issue("node/b", { hosts: ["tenants.test"] }), "for node/a"],
  ["tenants.test", () => foreign.issueForHost("tenants.test"), "CA file"],
  ["reader/tenants", () => pki.issue("reader/orders"), "for node/a"],
  ["reader/tenants", () => pki.issueForHost("reader/tenants"), "for node/a"],
  ["reader/tenants", () => pki.issue("reader/tenants", { forMs: -60_000 }), "renew"],
])(
  "the name %s admits no other certificate, and the log says why (%#)",
  async (name, issue, remedy) => {
    const [clock, warn] = [new VirtualClock(), vi.fn<(fields: object, message: string) => void>()];
    const log = openLog({ debug: warn, info: warn, warn, error: warn }, clock, clock);
    const agent = agentOf({ ca: pki.ca }, { log });
    const { address, server } = await serve(await issue());
    expect(await post(agent, `${address}#${name}`)).toMatch(/^unsent/);
    await once(server.close(), "close");
    expect(await post(agent, address)).toContain("ECONNREFUSED");
    const fields = { nodeId: "a", remedy: expect.stringContaining(remedy) as string };
    expect(warn.mock.calls).toMatchObject([[fields, "node certificate rejected"]]);
  },
);

test.each([
  ["its identity", () => pki.issue("reader/tenants"), "reader/tenants"],
  ["its node id", () => pki.issue("reader/tenants"), "node/pod-1"],
  ["its serial number", () => pki.issueForHost("tenants.test"), undefined],
])("a node that is revoked by %s gets no more requests", async (_, issue, line) => {
  const [files, servers] = [await issue(), new Publisher()];
  const { address, seen, server } = await serve(files);
  const agent = agentOf({ ca: pki.ca }, { revocations: servers.feed });
  const named = registeredBy(files, address);
  await servers.publish("node/pod-2");
  expect(await post(agent, named, "pod-1")).toMatch(/^sent/);
  server.removeAllListeners("request");
  const unanswered = post(agent, named, "pod-1");
  await once(server, "request");
  await servers.publish(line ?? `serial ${new TlsFiles(files).current.certificate?.serialNumber}`);
  expect(await unanswered).toMatch(/^sent: .*was revoked/);
  expect(await post(agent, named, "pod-1")).toMatch(/^unsent: .*was revoked/);
  expect(seen.requests).toBe(1);
});

test("without TLS files a private CA is not trusted", async () => {
  const { address } = await serve(await pki.issue("node/a"));
  expect(await post(agentOf(), address)).toMatch(/^unsent: .*certificate/);
});

test("a new connection uses the files as they are then", async () => {
  const { address } = await serve(await pki.issue("node/a"));
  const files = { ...(await pki.issue("reader/old")), ca: pki.write(foreign.authority.cert) };
  const agent = agentOf(files);
  expect(await post(agent, address)).toMatch(/^unsent/);
  pki.write(pki.authority.cert, files.ca);
  await pki.issue("reader/new", { over: files });
  expect(await post(agent, address)).toContain("cadastre://reader/new");
});

test("a write whose handshake hangs times out as not sent", async () => {
  const address = await listen(createTcpServer((socket) => socket.on("error", () => {}).resume()));
  const transport = { agent: agentOf({ ca: pki.ca }), present, maxResponseBytes: 1 };
  const request = await prepareRequest({ method: "POST" });
  expect(await sendRequest(transport, { address, claim, timeoutMs: 100 }, request)).toMatchObject({
    error: { refusal: { reason: "TRANSIENT", metadata: { connected: "false" } } },
  });
});

test("a connection that is being prepared ends with its agent", async () => {
  const { address } = await serve(await pki.issue("node/a"));
  const agent = agentOf({ ca: pki.ca });
  const posted = post(agent, address);
  agent.destroy();
  expect(await posted).toBe("unsent: the handle is closed");
});

test("a request is forwarded over TLS after a move", async () => {
  const { address } = await serve(await pki.issue("node/a"));
  const to = { address, claim, timeoutMs: 60_000 } as never;
  const forward = httpForwarder(agentOf({ ca: pki.ca }), { headersFor: () => ({}) } as never);
  const answer = await forward(to, { headers: {} } as never, Buffer.alloc(0), { isLibrary: true });
  expect(answer).toMatchObject({ value: { status: 200 } });
});
