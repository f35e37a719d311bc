// What an application learns of its caller's connection, at the owner and behind another instance.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import express from "express";
import { fastify } from "fastify";
import { describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import type { StorageNode } from "../../../../src/index.ts";
import { refuseFalseProxy } from "../../../../src/library/proxy/caller/first-hop.ts";
import { CallerProofs, onBehalfOf } from "../../../../src/library/request/caller-proof.ts";
import { claimToHeaders } from "../../../../src/library/request/claim.ts";
import { type CertificateFiles, Pki } from "../../../common/tls/pki.ts";
import { there } from "../../../kit/there.ts";
import { clusterWith } from "../../../kit/virtual/calls.ts";
import { VirtualClients } from "../../../kit/virtual/clients.ts";
import type { World } from "../../../kit/virtual/world.ts";
import { APP_OPTIONS, fleet, type Handler, listen, OPTIONS, realWorld, send } from "./fleet.ts";

/** The instances reach each other from 127.0.0.1. */
const CALLER = "198.51.100.7";
const UNKNOWN = "0.0.0.0";

type Trust = false | string;

const FRAMEWORKS = {
  Express: (server: http.Server, node: StorageNode, trust: Trust) => {
    const app = express().set("trust proxy", trust).use(node.middleware(APP_OPTIONS));
    app.use((request, response) => void response.end(`${request.ip} ${request.protocol}`));
    server.on("request", app);
    return Promise.resolve();
  },
  Fastify: async (server: http.Server, node: StorageNode, trustProxy: Trust) => {
    const app = fastify({ trustProxy, serverFactory: (route) => server.on("request", route) });
    await app.register(node.fastifyPlugin(APP_OPTIONS));
    await app.all("/t/:id", ({ ip, protocol }) => `${ip} ${protocol}`).ready();
  },
};

const tellAddress: Handler = ({ headers, socket }, response) =>
  response.end(`${socket.remoteAddress} ${String(headers["x-forwarded-for"])}`);

/** Gives the port's next connection this address, as not every system has a second loopback. */
function from<Port extends { server: http.Server }>(value: string, port: Port): Port {
  port.server.prependOnceListener("connection", (socket) => {
    Object.defineProperty(socket, "remoteAddress", { value, configurable: true });
  });
  return port;
}

async function proofOfProxy(world: World, operationId = "op") {
  const proofs = new CallerProofs({
    client: world.cadastre.client,
    clock: world.clock,
    timers: world.clock,
  });
  await proofs.whenTried();
  const claim = { keyspace: "kv", key: Buffer.from("apple"), epoch: 1, operationId };
  return { "cadastre-proof": there(proofs.make(claim, onBehalfOf(""))) };
}

/** What a proxy of the last release sends to node a, apart from the proof of a write. */
async function unprovenHeaders(world: World) {
  const { epoch } = await world.rangeOf();
  const claim = { keyspace: "kv", key: Buffer.from("apple"), operationId: "op", hops: 1 };
  return { ...claimToHeaders({ ...claim, epoch, nodeId: "a" }), "x-forwarded-for": "10.0.0.1" };
}

describe("a caller with an address of its own", () => {
  describe.each(["Express", "Fastify"] as const)("%s", (framework) => {
    test.each([
      [false, CALLER],
      ["127.0.0.1", CALLER],
      [CALLER, "203.0.113.9"],
    ] as const)("that trusts %s sees %s at every instance", async (trust, address) => {
      const world = await realWorld();
      const start = async (id: string) => {
        const port = await listen();
        const node = await world.join(id, { address: port.address });
        await FRAMEWORKS[framework](port.server, node, trust);
        return { ...port, node };
      };
      const a = await start("a");
      const b = await start("b");
      await world.grant(a.node);
      const request = { headers: { "x-forwarded-for": "10.0.0.1, 203.0.113.9" } };
      for (const entry of [a, b])
        expect((await send(from(CALLER, entry), undefined, request)).body).toBe(`${address} http`);
      const headers = { ...(await unprovenHeaders(world)), ...(await proofOfProxy(world)) };
      expect((await send(a, undefined, { headers })).body).toBe(`${UNKNOWN} http`);
    });
  });

  test("a stranger cannot hide its address by posing as a proxy", async () => {
    const { a, seen, world } = await fleet("middleware", tellAddress);
    const posing = await unprovenHeaders(world);
    const elsewhere = { ...posing, "cadastre-keyspace": "other", "cadastre-node": "c" };
    for (const [path, headers] of [
      ["/t/apple", posing],
      ["/keyless", elsewhere],
    ] as const) {
      expect((await send(a, path, { headers })).status).toBe(403);
      const { body } = await send(from(CALLER, a), path, { headers: { "cadastre-hops": "1" } });
      expect(body).toBe(`${CALLER} undefined`);
    }
    expect(seen).toHaveLength(2);
  });

  test("below fleet version 9, a read that is forwarded without a proof is served", async () => {
    const cluster = await clusterWith([], { count: 1, versionOf: () => 8 });
    const client = new VirtualClients(cluster).client("c");
    await cluster.result(client.keyspaces.listKeyspaces({}));
    const senders = { of: () => ({ ok: true, value: { certificate: "", isStranger: true } }) };
    const claim = { keyspace: "kv", key: Buffer.from("k"), epoch: 1, nodeId: "a", hops: 1 };
    const sent = claimToHeaders({ ...claim, operationId: "op" });
    expect(refuseFalseProxy({ client, senders } as never, {} as never, sent)).toBeUndefined();
  });

  test("callers that share a connection between instances keep their own addresses", async () => {
    const { a, b, seen } = await fleet("middleware");
    await send(from(CALLER, b));
    await send(from("10.0.0.8", b), undefined, { method: "POST", body: "x" });
    expect(a.sockets.size).toBe(1);
    expect(seen.map(({ request }) => request.socket.remoteAddress)).toEqual([CALLER, "10.0.0.8"]);
  });

  test("a WebSocket's request and socket have the caller's address", async () => {
    const { a, b } = await fleet("middleware");
    const upgraded = once(a.server, "upgrade");
    const socket = new WebSocket(`ws://${from(CALLER, b).address}/t/apple`);
    onTestFinished(() => socket.terminate());
    await once(socket, "open");
    expect(await upgraded).toMatchObject({
      0: { socket: { remoteAddress: CALLER } },
      1: { remoteAddress: CALLER },
    });
  });

  test("a gateway's caller is seen, and its preflight without a key is nobody's", async () => {
    const { world } = await fleet("middleware", tellAddress);
    const gateway = await listen(http.createServer(world.cadastre.gateway(OPTIONS)));
    expect((await send(from(CALLER, gateway))).body).toBe(`${CALLER} undefined`);
    const preflight = { method: "OPTIONS", headers: { "access-control-request-method": "PUT" } };
    expect((await send(gateway, "/", preflight)).body).toBe(`${UNKNOWN} undefined`);
  });

  test("a sidecar's service gets the same X-Forwarded-For at every instance", async () => {
    const { a, b } = await fleet("proxy", tellAddress);
    const request = { headers: { "x-forwarded-for": "203.0.113.9" } };
    for (const entry of [a, b]) {
      const { body } = await send(from(CALLER, entry), undefined, request);
      expect(body).toBe(`127.0.0.1 203.0.113.9, ${CALLER}`);
    }
  });

  test("a description counts only unchanged, and for its own operation", async () => {
    const { a, b, world } = await fleet("middleware", tellAddress);
    let proven = "";
    a.server.prependOnceListener("request", ({ headers }) => {
      proven = String(headers["cadastre-first-hop"]);
    });
    await send(from(CALLER, b), undefined, { headers: { "cadastre-operation": "op" } });
    const routed = { ...(await unprovenHeaders(world)), ...(await proofOfProxy(world)) };
    const ask = async (port: typeof a, more: object) =>
      (await send(port, undefined, { headers: { ...more } })).body.split(" ")[0];
    const other = Buffer.from('{"remoteAddress":"10.0.0.1"}').toString("base64url");
    const changed = { "cadastre-first-hop": proven.replace(/^[^.]+/, other) };
    const unchanged = { "cadastre-first-hop": proven };
    expect(await ask(a, { ...routed, ...unchanged })).toBe(CALLER);
    expect(await ask(a, { ...routed, ...changed })).toBe(UNKNOWN);
    const renamed = { "cadastre-operation": "new", ...(await proofOfProxy(world, "new")) };
    expect(await ask(a, { ...routed, ...unchanged, ...renamed })).toBe(UNKNOWN);
    expect(await ask(b, unchanged)).toBe("127.0.0.1");
  });
});

test("the owner sees the port, the TLS and the certificate of the first hop", async () => {
  const { seen, world } = await fleet("middleware");
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const pem = (files: CertificateFiles) => ({
    cert: readFileSync(files.cert),
    key: readFileSync(files.key),
    ca: readFileSync(files.ca),
  });
  const tls = { ...pem(await pki.issueWithUsage("node/gateway", "serverAuth")), requestCert: true };
  const server = https.createServer(tls, world.cadastre.gateway(OPTIONS));
  const { address } = await listen(server as unknown as http.Server);
  const client = pem(await pki.issue("reader/alice"));
  const asked = https.get(`https://${address}/t/apple`, { ...client, agent: false });
  const [response] = (await once(asked, "response")) as [http.IncomingMessage];
  expect(await text(response)).toBe("a");
  const socket = there(seen[0]).request.socket as TLSSocket;
  expect([socket.encrypted, socket.authorized]).toEqual([true, true]);
  expect(`127.0.0.1:${socket.localPort}`).toBe(address);
  expect(socket.getPeerCertificate().subjectaltname).toContain("alice");
});
