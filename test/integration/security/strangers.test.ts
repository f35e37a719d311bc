// A node of a cluster that requires TLS serves only callers of that cluster (law 58).

import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import path from "node:path";
import * as grpc from "@grpc/grpc-js";
import fastify from "fastify";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { readClusterFile } from "../../../src/cli/verbs/dev/cluster-file.ts";
import { type Cadastre, connect, type HttpOptions } from "../../../src/index.ts";
import { localError } from "../../../src/library/client/errors.ts";
import { mapFile } from "../../../src/library/client/grpc/index.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddress, freeClusterPort } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";

const NODES = ["http", "fastify", "open", "prefer", "https", "grpc"];
const TEXT = {
  path: "/S/M",
  requestStream: false,
  responseStream: false,
  requestSerialize: (text: string) => Buffer.from(text),
  requestDeserialize: String,
  responseSerialize: (text: string) => Buffer.from(text),
  responseDeserialize: String,
} as const;

let cwd: string;
let endpoint: string;
let admin: Cadastre;
const closers: (() => unknown)[] = [];

const fileOf = (name: string) => path.join(cwd, "certs", `${name}.creds`);

function connectAs(name: string, mode?: "prefer", to = endpoint) {
  const file = fileOf(name);
  const cadastre = connect(to, { tls: { ca: file, cert: file, key: file, mode } });
  closers.push(() => cadastre.close());
  return cadastre;
}

beforeAll(async () => {
  cwd = freshFolder();
  const run = (line: string) => start(BINARY, line.split(" "), { cwd });
  await outputOf(run(`certs init --dir certs --nodes ${NODES.join()}`));
  run(`dev --data-dir dev --servers 1 --base-port ${await freeClusterPort()} --tls certs`);
  await until(() => readClusterFile(path.join(cwd, "dev")) !== undefined, "dev is ready", WAIT_MS);
  endpoint = there(readClusterFile(path.join(cwd, "dev"))?.servers[0]).grpc;
  admin = connectAs("admin");
}, 2 * WAIT_MS);

afterAll(async () => {
  for (const close of closers.toReversed()) await close();
  await cleanUp();
});

/** A node with a keyspace of its own name, which it owns. */
async function join(id: string, scheme = "") {
  await admin.ensureKeyspace(id, { partitions: 1, data: "none" });
  const address = await freeAddress();
  const node = await connectAs(id, id === "prefer" ? id : undefined).join({
    id,
    address: scheme + address,
    keyspaces: [id],
    dataDir: path.join(cwd, id),
    leaveOnSignals: false,
  });
  closers.push(() => node.abandon());
  await until(() => node.ranges().length === 1, "the node serves", WAIT_MS);
  const epoch = String(there(node.ranges()[0]).epoch);
  const claim = { "cadastre-keyspace": id, "cadastre-key": "ada", "cadastre-epoch": epoch };
  return { address, claim, node, port: Number(address.split(":")[1]) };
}

async function serve(id: string, options?: HttpOptions) {
  const joined = await join(id);
  const runs: string[] = [];
  const handler = ({ key }: { key: string }) => (runs.push(key), "4111");
  const app = fastify();
  const server =
    id === "fastify"
      ? (await app.register(joined.node.fastify(handler, options)).ready(), app.server)
      : http.createServer(joined.node.http(handler, options));
  await once(server.listen(joined.port, "127.0.0.1"), "listening");
  closers.push(() => server.close().closeAllConnections());
  const ask = async (headers = {}, method = "GET") => {
    const all = { ...joined.claim, ...headers };
    const response = await fetch(`http://${joined.address}/`, { method, headers: all });
    return `${response.status} ${await response.text()}`;
  };
  return { ...joined, ask, runs };
}

let plain: ReturnType<typeof serve> | undefined;
const nodeOf = (id: string) => (id === "http" ? (plain ??= serve(id)) : serve(id));

test.each(["http", "fastify"])("node.%s tells a stranger only what to send", async (id) => {
  const { ask, claim, runs } = await nodeOf(id);
  const asProxy = { "cadastre-hops": "1", "x-forwarded-for": "10.0.0.1" };
  const tries = [{}, { "cadastre-epoch": "1" }, { "cadastre-proof": "x".repeat(22) }, asProxy];
  for (const headers of tries) {
    for (const method of ["GET", "PUT"]) {
      const answer = await ask(headers, method);
      expect(answer).toMatch(/^403 .*cadastre-proof.*allowStrangers.*"descriptors":\[\]/);
      expect(answer).not.toMatch(new RegExp(`\\b${claim["cadastre-epoch"]}\\b`));
    }
  }
  expect(await ask({ "cadastre-node": "another" })).toContain("WRONG_NODE");
  expect(await ask({ "cadastre-cluster": "another" })).toContain("WRONG_NODE");
  expect(runs).toEqual([]);
  const routes = await connectAs("reader").routes(id);
  expect(await (await routes.fetch("ada")).text()).toBe("4111");
});

test("a stranger is served if the application says so, and before the mode require", async () => {
  expect(await (await serve("open", { allowStrangers: true })).ask()).toBe("200 4111");
  expect(await (await serve("prefer")).ask()).toBe("200 4111");
});

test("a gateway stays public, and proves its reads too", async () => {
  await nodeOf("http");
  const listen = await freeAddress();
  const line = `gateway --keyspace http --key-path /t/:key --listen ${listen}`;
  const flags = ["--endpoints", endpoint, "--credentials", fileOf("reader")];
  const gateway = start(BINARY, [...line.split(" "), ...flags], { cwd });
  await gateway.says("listening");
  for (const method of ["GET", "POST"])
    expect(await (await fetch(`http://${listen}/t/ada`, { method })).text()).toBe("4111");
});

test("a certificate of the cluster stands in for the proof", async () => {
  const { address, claim, node, port } = await join("https", "https://");
  const pem = readFileSync(fileOf("https"));
  const options = { ca: pem, cert: pem, key: pem, requestCert: true, rejectUnauthorized: false };
  const server = https.createServer(
    options,
    node.http(() => "4111"),
  );
  await once(server.listen(port, "127.0.0.1"), "listening");
  closers.push(() => server.close());
  const statusOf = (own?: Buffer) =>
    new Promise((resolve) => {
      const given = { cert: own, key: own, rejectUnauthorized: false, agent: false };
      https.get(`https://${address}/`, { ...given, headers: claim }, (response) =>
        resolve(response.resume().statusCode),
      );
    });
  expect([await statusOf(), await statusOf(readFileSync(fileOf("reader")))]).toEqual([403, 200]);
});

test("node.grpc needs a proof or a certificate too", async () => {
  const { address, claim, node } = await join("grpc");
  const server = new grpc.Server();
  server.addService({ m: TEXT }, { m: node.grpc(() => "4111") });
  const [pem, secured] = [readFileSync(fileOf("grpc")), await freeAddress()];
  const pair = { private_key: pem, cert_chain: pem };
  for (const [at, credentials] of [
    [address, grpc.ServerCredentials.createInsecure()],
    [secured, grpc.ServerCredentials.createSsl(pem, [pair], true)],
  ] as const) {
    await new Promise((resolve) => server.bindAsync(at, credentials, resolve));
  }
  closers.push(() => server.forceShutdown());
  const own = readFileSync(fileOf("reader"));
  const anyHost = { checkServerIdentity: () => undefined };
  const bare = new grpc.Client(address, grpc.credentials.createInsecure());
  const certified = new grpc.Client(secured, grpc.credentials.createSsl(own, own, own, anyHost), {
    "grpc.ssl_target_name_override": "localhost",
  });
  closers.push(() => [bare, certified].forEach((stub) => stub.close()));
  const send = (stub: grpc.Client, metadata: grpc.Metadata, done: grpc.requestCallback<string>) =>
    stub.makeUnaryRequest(TEXT.path, TEXT.requestSerialize, String, "x", metadata, done);
  const call = (stub: grpc.Client) =>
    new Promise((resolve) => {
      const metadata = grpc.Metadata.fromHttp2Headers(claim);
      send(stub, metadata, (error, answer) => resolve(error?.code ?? answer));
    });
  expect([await call(bare), await call(certified)]).toEqual([
    grpc.status.PERMISSION_DENIED,
    "4111",
  ]);
  const routes = await connectAs("reader").routes("grpc");
  const routed = routes.grpc<string>("ada", (to, done) => send(bare, to.metadata, done));
  expect(await routed).toBe("4111");
});

test.each(["POST", "HEAD"])(
  "a refused %s fetches the secret again, and runs once",
  async (method) => {
    const { runs } = await nodeOf("http");
    const cadastre = connectAs("reader");
    const asking = vi.spyOn(cadastre.client.directory, "getCallerSecret");
    asking.mockRejectedValueOnce(localError("TRANSIENT", "no server answers"));
    const routes = await cadastre.routes("http");
    const response = await routes.fetch(method, { method, deadlineMs: 8_000 });
    expect([response.status, asking.mock.calls.length]).toEqual([200, 2]);
    expect(runs.filter((key) => key === method)).toHaveLength(1);
  },
);

test("a caller that sends no proof is told so before its deadline", async () => {
  const { ask } = await nodeOf("http");
  const routes = await connectAs("reader").routes("http");
  let attempts = 0;
  const sent = routes.withOwner("ada", async () => {
    attempts++;
    const { error } = JSON.parse((await ask()).slice(4)) as { error: Refusal };
    return { ok: false, error };
  });
  await expect(sent).rejects.toMatchObject({ reason: "DENIED", advice: "fail" });
  expect(attempts).toBe(2);
});

test("with mapFile, a client that starts without the cluster is served", async () => {
  await nodeOf("http");
  const file = path.join(cwd, "http.map");
  let bytes = Buffer.alloc(0);
  const shared = {
    load: async () => undefined,
    save: async (parts: Iterable<Uint8Array>) => void (bytes = Buffer.concat([...parts])),
  };
  for (const store of [mapFile(file), shared]) {
    const routes = await connectAs("reader").routes("http", { store });
    await routes.fetch("ada");
    await routes.close();
  }
  const alone = connectAs("reader", undefined, await freeAddress());
  const routes = await alone.routes("http", { store: mapFile(file) });
  expect(await (await routes.fetch("ada", { deadlineMs: 5_000 })).text()).toBe("4111");
  // A store of the application's may be readable by others, so it gets no secret.
  expect(readFileSync(file, "latin1")).toMatch(/[\da-f]{64}/);
  expect(bytes.length).toBeGreaterThan(0);
  expect(bytes.toString("latin1")).not.toMatch(/[\da-f]{64}/);
});
