// Who passes for the library, or may name a caller's certificate (law 58).
import { createHash, createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import type http from "node:http";
import https from "node:https";
import { text } from "node:stream/consumers";
import { Metadata } from "@grpc/grpc-js";
import { afterAll, describe, expect, test } from "vitest";
import { TlsFiles } from "../../../../src/common/tls/tls-files.ts";
import { claimToHeaders, headersToClaim } from "../../../../src/library/request/claim.ts";
import { callerOf } from "../../../../src/library/http/caller.ts";
import { NodeAgent } from "../../../../src/library/http-client/node-agent.ts";
import { httpForwarder } from "../../../../src/library/http/forward.ts";
import { Senders } from "../../../../src/library/http/senders.ts";
import { valueOf } from "../../../directory/server/heartbeat/rig.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";
import { type CertificateFiles, Pki } from "../../../common/tls/pki.ts";
import { Publisher } from "../../../common/tls/published.ts";
import { FACES, fleet, listen, realWorld, send } from "./fleet.ts";

const POST = { method: "POST", path: "/t/apple" };
const STRANGER: unknown = expect.stringMatching(/^outside:[\w-]{22}$/);
const AS_PROXY = { "cadastre-hops": "1", "x-forwarded-for": "10.0.0.1" };

async function claimHeaders(world: World, operationId = "op") {
  const { epoch } = await world.rangeOf();
  const key = Buffer.from("apple");
  return claimToHeaders({ keyspace: "kv", key, epoch, nodeId: "a", operationId });
}

describe.each(FACES)("behind the %s", (face) => {
  test("only a request with a proof is the library's, and the service gets no proof", async () => {
    const { a, seen, world } = await fleet(face);
    await (await world.cadastre.routes("kv")).fetch("apple", { ...POST, operationId: "own" });
    await send(a, undefined, { ...POST, headers: await claimHeaders(world) });
    const heads = seen.map(({ request }) => request.headers);
    expect(heads.map((one) => one["cadastre-caller"])).toEqual(["library:none", STRANGER]);
    expect(seen.flatMap(({ request }) => request.rawHeaders)).not.toContain("cadastre-proof");
  });
});

describe("at node.http", () => {
  async function start() {
    const [world, port] = [await realWorld(), await listen()];
    const node = await world.join("a", { address: port.address });
    const seen: http.IncomingHttpHeaders[] = [];
    const handler = node.http(({ caller }, { headers }) => `${seen.push(headers)} ${caller}`);
    port.server.on("request", handler);
    await world.grant(node);
    const post = async (operationId: string, more = {}) => {
      const headers = { ...(await claimHeaders(world, operationId)), ...more };
      const { body, status } = await send(port, undefined, { ...POST, headers });
      return status === 200 ? body : status;
    };
    return { post, seen, world, routes: await world.cadastre.routes("kv") };
  }

  test("a stranger gets no result of the library, whatever it sends", async () => {
    const { post, routes, seen } = await start();
    await routes.fetch("apple", { ...POST, operationId: "op" });
    await routes.fetch("apple", { ...POST, operationId: "other" });
    await routes.fetch("pear", { ...POST, operationId: "op" });
    const [own, ...overheard] = seen.map((one) => one["cadastre-proof"]);
    for (const proof of [...overheard, "", "x".repeat(22), "é".repeat(22)])
      expect(await post("op", { "cadastre-proof": proof, "cadastre-library": "1" })).toBe(409);
    expect(await post("op")).toBe(409);
    expect(await post("op", { "cadastre-proof": own })).toBe("1 library:none");
    expect(await post("new")).toMatch(/^4 outside:/);
  });

  test("a client in another language makes its proof as the reference says", async () => {
    const { post, seen, world } = await start();
    const { secret } = await world.cadastre.client.directory.getCallerSecret({});
    const own = createHmac("sha256", secret).update("kv").digest("hex");
    const prove = (id: string, sender: string) => ({
      "cadastre-proof": createHash("sha256")
        .update(`${own} apple ${id} ${sender}`)
        .digest("base64url")
        .slice(0, 22),
    });
    expect(await post("one", prove("one", "library"))).toBe("1 library:none");
    expect(JSON.stringify(seen)).not.toMatch(new RegExp(`${secret}|${own}`));

    const alice = { ...AS_PROXY, "cadastre-certificate": "AA:01" };
    const first = await post("two", { ...alice, ...prove("two", "outside:AA:01") });
    expect(first).toMatch(/^2 outside:[\w-]{22}$/);
    expect(await post("two", alice)).toBe(409);
    expect(await post("two", { ...alice, ...prove("two", "outside:") })).toBe(409);
    expect(await post("two", { ...alice, ...prove("two", "outside:AA:01") })).toBe(first);
  });

  test("the callers of a proxy without a proof are still kept apart", async () => {
    const { post } = await start();
    const as = (certificate: string) => ({ ...AS_PROXY, "cadastre-certificate": certificate });
    const first = await post("op", as("AA:01"));
    expect([await post("op", as("BB:02")), await post("op", AS_PROXY)]).toEqual([409, 409]);
    expect(await post("op", as("AA:01"))).toBe(first);
    const chosen = { ...as("AA:01"), "cadastre-chosen": "1" };
    expect(await post("order-1", chosen)).toMatch(/^2 outside:/);
    expect([await post("order-1", chosen), await post("order-1", as("AA:01"))]).toEqual([409, 409]);
  });

  test("a program without a proof shares nothing with a gateway's anonymous callers", async () => {
    const { post } = await start();
    const [first, cookie] = [await post("op"), { cookie: "alice" }];
    expect([await post("op", AS_PROXY), await post("op")]).toEqual([409, first]);
    expect(await post("own", cookie)).toBe(await post("own", { ...AS_PROXY, ...cookie }));
  });

  test("a transport of your own gets a proof to pass on", async () => {
    const { post, routes } = await start();
    const sent = await routes.withOwner(
      "apple",
      async ({ proof }) => ({ ok: true, value: await post("op", { "cadastre-proof": proof }) }),
      { operationId: "op" },
    );
    expect(sent.value).toBe("1 library:none");
  });
});

test("over gRPC, a stranger gets no result of the library", async () => {
  const { node, world } = await World.withNode();
  const method = node.grpc(({ caller }) => caller);
  const call = (metadata: Metadata, done: (error: unknown, value?: unknown) => void) => {
    const given = { metadata, getPath: () => "/S/M", getDeadline: () => Infinity, request: {} };
    method(given as never, done);
    return { cancel: () => {}, on: () => {} } as never;
  };
  const routes = await world.cadastre.routes("kv");
  const own = () =>
    routes.grpc("apple", (to, done) => call(to.metadata, done as never), { operationId: "op" });
  expect(await own()).toBe("library:none");
  const forged = Metadata.fromHttp2Headers(await claimHeaders(world));
  const error = await new Promise((resolve) => call(forged, resolve));
  expect(JSON.stringify(error)).toContain("other credentials");
  expect(await own()).toBe("library:none");
});

describe("over TLS", async () => {
  const [pki, foreign] = [await Pki.create(), await Pki.create()];
  afterAll(() => [pki, foreign].forEach((one) => one.remove()));
  const pem = ({ cert, key }: CertificateFiles) => ({
    cert: readFileSync(cert),
    key: readFileSync(key),
  });

  /** A node whose server also trusts the application's own CA. It answers with the caller. */
  async function start(trouble?: "unavailable") {
    const [world, servers] = [new World(), Object.assign(new Publisher(), { trouble })];
    servers.text = "reader/gone";
    const own = await pki.issue("node/a");
    const [tls, { clock }] = [new TlsFiles(own), world];
    const host = { client: world.cadastre.client, clock, timers: clock, tls };
    const senders = new Senders({ ...host, revocations: servers.feed } as never);
    const ca = [pki.ca, foreign.ca].map((file) => readFileSync(file));
    const options = { ...pem(own), ca, requestCert: true, rejectUnauthorized: false };
    const answer = async (request: http.IncomingMessage, response: http.ServerResponse) => {
      const sender = await senders.of(request, valueOf(headersToClaim(request.headers)));
      response.setHeader("cadastre-answered", "1");
      response.end(sender.ok ? callerOf(request, "op", sender.value) : sender.error.reason);
    };
    const port = await listen(
      https.createServer(options, (request, response) => void answer(request, response)) as never,
    );
    const claim = { keyspace: "kv", key: Buffer.from("k"), epoch: 1, operationId: "op" };
    const ask = (files: CertificateFiles | undefined, more = {}) =>
      new Promise<string>((resolve) => {
        const headers = { ...claimToHeaders(claim), ...more };
        const given = { ...(files && pem(files)), ca, agent: false, headers };
        https.get(`https://${port.address}/`, given, (response) => resolve(text(response)));
      });
    return { ask, claim, port, tls, senders };
  }

  test("a certificate of the cluster is a proof, and no other is", async () => {
    const { ask } = await start();
    expect(await ask(await pki.issue("reader/r"))).toBe("library:none");
    expect(await ask(await pki.issue("reader/r?keyspace=kv"))).toBe("library:none");
    expect(await ask(undefined)).toEqual(STRANGER);
    const others = [
      await foreign.issue("admin/r"),
      await pki.issue("reader/r?keyspace=other"),
      await pki.issue("reader/gone"),
      await pki.issue("reader/r", { forMs: -5_000 }),
      await pki.issueForHost("web.test"),
    ];
    for (const files of others) expect(await ask(files)).toMatch(/^outside:[\w-]{22}$/);
  });

  test("a proxy with such a certificate names its callers, and none is the library", async () => {
    const { ask } = await start();
    const [one, other] = [await pki.issue("reader/one"), await pki.issue("reader/other")];
    const alice = { ...AS_PROXY, "cadastre-certificate": "AA:01" };
    expect(await ask(one, { "x-forwarded-for": "10.0.0.1" })).toEqual(STRANGER);
    expect(await ask(one, AS_PROXY)).toBe("outside:none");
    expect(await ask(one, alice)).toBe(await ask(other, alice));
    expect(await ask(undefined, alice)).not.toBe(await ask(one, alice));
  });

  test("a certificate that cannot be checked is refused", async () => {
    const { ask } = await start("unavailable");
    expect(await ask(await pki.issue("reader/r"))).toBe("TRANSIENT");
  });

  test.each([true, false])("forwarding keeps the sender (with a secret: %s)", async (hasSecret) => {
    const { claim, port, senders, tls } = await start();
    await senders.proofs.whenTried();
    const agent = new NodeAgent({}, tls);
    const without = { headersFor: () => ({}) } as never;
    const forward = httpForwarder(agent, hasSecret ? senders : without);
    const to = { address: `https:${port.address}`, claim: { ...claim, nodeId: "a", hops: 1 } };
    const callers = [];
    for (const sender of [{ isLibrary: true }, { certificate: "" }] as const) {
      const request = { headers: { "cadastre-certificate": "AA:01", "cadastre-proof": "x" } };
      const sent = forward({ ...to, timeoutMs: 9_000 } as never, request, Buffer.alloc(0), sender);
      const answer = await sent;
      callers.push(Buffer.from(there(answer.ok ? answer.value.body : undefined)).toString());
    }
    agent.destroy();
    expect(callers).toEqual(["library:none", "outside:none"]);
  });
});
