// The `cadastre` entry point where it needs real processes and sockets: signals, gRPC, raw HTTP.
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as connectTcp } from "node:net";
import { Client, credentials, Server, ServerCredentials } from "@grpc/grpc-js";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { type Cadastre, connect, Rejection, type StorageNode } from "../../../src/index.ts";
import { positionOf } from "../../../src/common/keys/index.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";
import { activeSpanId, registerSdk } from "../../library/api/observe/sdk.ts";
import { there } from "../../kit/there.ts";
import { scriptPath } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress, freePorts } from "../../kit/processes/ports.ts";
import { holdFor, quietWindow, until } from "../../kit/processes/waiting.ts";

let cluster: RealCluster;
let cadastre: Cadastre;
beforeAll(async () => {
  cluster = await RealCluster.start(1);
  cadastre = connect(cluster.endpoints);
});
afterEach(cleanUp);
afterAll(() => cadastre.close());

/** A node, and a keyspace of the same name that only this node serves. */
async function soleNode(id: string): Promise<{ node: StorageNode; port: number }> {
  const [port = 0] = await freePorts(1);
  await cadastre.ensureKeyspace(id, { partitions: 2, data: "none" });
  const address = `127.0.0.1:${port}`;
  const options = { id, address, keyspaces: [id], dataDir: freshFolder() };
  const node = await cadastre.join({ ...options, leaveOnSignals: false });
  await until(() => node.ranges().length === 2, "the node serves its keyspace");
  return { node, port };
}

test.each([
  { mode: "default", signal: "SIGTERM", ends: "SIGTERM", says: "acquired lost" },
  { mode: "default", signal: "SIGINT", ends: "SIGINT", says: "acquired lost" },
  { mode: "own", signal: "SIGTERM", ends: 0, says: "acquired lost the application has finished" },
  { mode: "off", signal: "SIGTERM", ends: "SIGTERM", says: "acquired" },
] as const)(
  "$signal with $mode signal handling ends by $ends",
  async ({ mode, signal, ...then }) => {
    const id = `${mode}-${signal}`;
    const args = [cluster.endpoints.join(","), id, mode];
    const app = start(scriptPath("api/signalled-node.mjs"), args, { cwd: freshFolder() });
    await app.says("acquired");
    app.child.kill(signal);
    const ended = await app.ended;
    expect(ended.signal ?? ended.code).toBe(then.ends);
    expect(app.output().trim().replaceAll("\n", " ")).toBe(then.says);
    const { ranges } = await cadastre.client.directory.listRanges({ keyspace: id });
    expect(ranges[0]?.descriptor.owner?.nodeId).toBe(mode === "off" ? id : undefined);
  },
);

test("of two node:cluster workers with one address, one joins its nodes", async () => {
  await cadastre.ensureKeyspace("forked", { partitions: 1, data: "none" });
  const args = [cluster.endpoints.join(","), "forked"];
  const app = start(scriptPath("api/cluster-workers.mjs"), args, { cwd: freshFolder() });
  await app.ended;
  const lines = new Set(app.output().trim().split("\n"));
  expect(lines).toEqual(new Set(["joined", "ALREADY_EXISTS"]));
});

test("a gRPC method is routed, deduplicated, and can reject or fail", async () => {
  const { node } = await soleNode("grpc");
  const [path, encode, decode] = ["/t.Echo/Say", (text: string) => Buffer.from(text), String];
  const warnings: string[] = [];
  let runs = 0;
  const handler = node.grpc<string, string>(({ key }, { request }) => {
    if (request === "missing") throw new Rejection("NOT_FOUND", `no ${key}`);
    if (request === "bug") throw new Error("a bug");
    const answer = `${request} ${key} ${++runs}`;
    return request === "slow" ? holdFor(1_500).then(() => answer) : answer;
  });
  node.on("warning", ({ message }) => warnings.push(message));
  const server = new Server();
  server.register(path, handler, encode, decode, "unary");
  await new Promise((resolve) => {
    server.bindAsync(node.address, ServerCredentials.createInsecure(), resolve);
  });
  const stub = new Client(node.address, credentials.createInsecure(), { "grpc.enable_retries": 0 });
  onTestFinished(() => (stub.close(), server.forceShutdown()));
  const routes = await cadastre.routes("grpc");
  const say = (text: string, operationId = text): Promise<string> =>
    routes.grpc<string>(
      "é, è",
      ({ deadline, metadata }, done) =>
        stub.makeUnaryRequest(path, encode, decode, text, metadata, { deadline }, done),
      { operationId },
    );
  expect([await say("hi"), await say("hi"), await say("hi", "again")]).toEqual(
    [1, 1, 2].map((run) => `hi é, è ${run}`),
  );
  expect([await say("slow"), runs]).toEqual(["slow é, è 3", 3]);
  await expect(say("missing")).rejects.toMatchObject({ reason: "NOT_FOUND" });
  await expect(say("bug")).rejects.toMatchObject({ reason: "INTERNAL", advice: "check" });
  expect(warnings).toEqual(["a bug"]);
  await node.leave();
});

test("plain HTTP clients are told what is missing, and a broken upload runs nothing", async () => {
  const { node, port } = await soleNode("http");
  const routes = await cadastre.routes("http");
  const refusedConnection = routes.fetch("a b", { method: "PUT", deadlineMs: 300 });
  await expect(refusedConnection).rejects.toMatchObject({ outcome: "notApplied" });
  const bodies: string[] = [];
  const listener = node.http(({ body, key }) => (bodies.push(String(body)), { body: key }));
  const server = createServer(listener).listen(port, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://${node.address}/`;
  const bare = await fetch(url);
  expect([bare.status, await bare.text()]).toEqual([400, expect.stringContaining("cadastre-key")]);

  const headers = {
    "cadastre-keyspace": "http",
    "cadastre-key": "a%20b",
    "cadastre-epoch": String(routes.peek("a b")?.epoch),
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const socket = connectTcp(port, "127.0.0.1");
  socket.write(`PUT / HTTP/1.1\r\nhost: n\r\ncontent-length: 9\r\n${lines.join("")}\r\nhalf`);
  await once(server, "request");
  socket.destroy();
  expect(await (await fetch(url, { method: "PUT", headers, body: "whole" })).text()).toBe("a b");
  const badKey = await fetch(url, { headers: { ...headers, "cadastre-key": "%z" } });
  const large = await routes.fetch("a b", { method: "PUT", body: new Uint8Array(8 << 20) });
  expect([badKey.status, large.status, bodies]).toEqual([400, 413, ["whole"]]);
  await node.leave();
});

test("a trace crosses HTTP and gRPC, and the handler runs inside the node's span", async () => {
  const [web, rpc] = [await soleNode("traced-http"), await soleNode("traced-grpc")];
  const webServer = createServer(web.node.http(() => ({ body: activeSpanId() })));
  await once(webServer.listen(web.port, "127.0.0.1"), "listening");
  const [path, encode] = ["/t.Echo/Say", (text: string) => Buffer.from(text)];
  const rpcServer = new Server();
  rpcServer.register(path, rpc.node.grpc<string, string>(activeSpanId), encode, String, "unary");
  await new Promise((resolve) => {
    rpcServer.bindAsync(rpc.node.address, ServerCredentials.createInsecure(), resolve);
  });
  const stub = new Client(rpc.node.address, credentials.createInsecure());
  onTestFinished(() => (stub.close(), rpcServer.forceShutdown()));
  onTestFinished(() => webServer.close().closeAllConnections());
  const webRoutes = await cadastre.routes("traced-http");
  const rpcRoutes = await cadastre.routes("traced-grpc");
  const sdk = registerSdk();
  const inside = [
    await (await webRoutes.fetch("k")).text(),
    await rpcRoutes.grpc<string>("k", ({ deadline, metadata }, done) =>
      stub.makeUnaryRequest(path, encode, String, "hi", metadata, { deadline }, done),
    ),
  ];
  const served = sdk.spans("cadastre.serve");
  expect(served.map((span) => span.spanContext().spanId)).toEqual(inside);
  expect(served.map((span) => span.parentSpanContext)).toEqual(
    sdk.spans("cadastre.send").map((span) => ({ ...span.spanContext(), isRemote: true })),
  );
  await Promise.all([web.node.leave(), rpc.node.leave()]);
});

test("routes.scan lists a hash keyspace over sockets, across a split", async () => {
  const [port = 0] = await freePorts(1);
  await cadastre.ensureKeyspace("listed", { partitions: 2, replicas: 1 });
  const store = await openLevelStore(freshFolder());
  const node = await cadastre.join({
    id: "listed",
    address: `127.0.0.1:${port}`,
    transferAddress: await freeAddress(),
    keyspaces: ["listed"],
    dataDir: freshFolder(),
    mover: store,
    leaveOnSignals: false,
  });
  const server = createServer(
    node.http(async (context, { method }) => {
      if (method === "PUT") return store.put(context, "v");
      const { entries, headers } = await store.scan(context, { limit: 4 });
      return { headers, body: JSON.stringify(entries.map(({ key }) => String(key))) };
    }),
  );
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
    const routes = await cadastre.routes("listed");
    // The longest keys make the longest cursors.
    const keys = Array.from({ length: 30 }, (_, at) => `ü${at}`.padEnd(at % 2 ? 0 : 4_095, "x"));
    await Promise.all(keys.map((key) => routes.request(key, { method: "PUT" })));
    const listed: string[] = [];
    for await (const { body } of routes.scan({ path: "/keys" })) {
      if (listed.push(...(JSON.parse(String(body)) as string[])) !== 4) continue;
      const last = there(listed.at(-1));
      const range = there(routes.peek(last)).descriptor;
      const split = { range: expectedOf(range), splitKey: positionOf("xxh64", last), atOnce: true };
      await cadastre.client.ownership.splitRange({ group: range.group, ...split });
    }
    expect([new Set(listed), listed.length, node.ranges().length]).toEqual([new Set(keys), 30, 3]);
  } finally {
    await node.abandon();
    server.close().closeAllConnections();
    await store.close();
  }
});

test.for([
  { args: ["unheard"], code: 1 },
  { args: ["heard", "listens"], code: 0 },
])("a frozen worker that was removed logs its pause, and exits with $code", async (one) => {
  const args = [cluster.endpoints.join(","), ...one.args];
  const app = start(scriptPath("api/logging-worker.mjs"), args, { cwd: freshFolder() });
  await app.says("working");
  app.child.kill("SIGSTOP");
  await quietWindow(2_500);
  app.child.kill("SIGCONT");
  await app.says("event loop pauses endanger leases");
  app.child.kill("SIGSTOP");
  const removal = `node remove ${there(one.args[0])} --yes`;
  await until(async () => (await cluster.verbs.run(removal)).exit === 0, "the node is removed");
  app.child.kill("SIGCONT");
  expect(await app.ended, app.output()).toMatchObject({ code: one.code });
});
