// An application that follows the docs of the last release, and the steps of the changelog. It runs
// two nodes with `node.http`, one in memory and one on `cadastre/level`, a client of both, and two
// instances behind the middleware.
// It has no timer of its own: the test calls from outside, and decides how long an answer may take.
"use strict";

const http = require("node:http");
const { text } = require("node:stream/consumers");
const { inspect } = require("node:util");
const { WebSocketServer } = require("ws");

/** No lease may need a renewal while a test runner has faked the timers. */
const ONE_RANGE = { partitions: 1, leaseMs: 300_000 };
const HOST = "127.0.0.1";

/**
 * Runs until a request for /stop.
 * @param cadastre The package's entry points, which the caller has imported or required.
 * @param timers A test runner's functions that fake and restore the timers.
 */
exports.run = async function run({ connect, openLevelStore }, timers) {
  const { endpoint, folder, ports } = JSON.parse(process.env.APPLICATION);
  const cadastre = connect(endpoint, { timeoutMs: 30_000 });
  const nodes = [];
  const servers = [];
  const start = async (id, keyspace, serverOf, mover) => {
    const address = `${HOST}:${ports[id]}`;
    const dataDir = `${folder}/${id}`;
    const node = await cadastre.join({ id, address, keyspaces: [keyspace], dataDir, mover });
    nodes.unshift(node);
    servers.push(serverOf(node).listen(ports[id], HOST));
    const routes = await cadastre.routes(keyspace);
    await routes.withOwner("key", () => ({ ok: true }), { deadlineMs: 30_000 });
    return routes;
  };
  await cadastre.ensureKeyspace("memory", { ...ONE_RANGE, data: "none" });
  await cadastre.ensureKeyspace("disk", { ...ONE_RANGE, data: "local", replicas: 1 });
  await cadastre.ensureKeyspace("rooms", { ...ONE_RANGE, data: "none" });

  const level = await openLevelStore(`${folder}/disk/values`);
  const memory = await start("memory", "memory", (node) => storeServer(node, memoryStore()));
  const disk = await start("disk", "disk", (node) => storeServer(node, level), level);
  const jobs = jobsOf(memory, disk, ports.owner);
  jobs["/fake-timers"] = () => void timers.fake();
  const stopped = new Promise((resolve) => (jobs["/stop"] = resolve));
  await start("owner", "rooms", (node) => roomServer(node, jobs));
  // The only range has an owner by now, so this instance forwards every request for a room.
  await start("forwarder", "rooms", (node) => roomServer(node, jobs));

  await stopped;
  timers?.restore();
  for (const node of nodes) await node.leave();
  for (const server of servers) server.close();
  await level.close();
  await cadastre.close();
};

function memoryStore() {
  const values = new Map();
  return { get: ({ key }) => values.get(key), put: ({ key }, value) => values.set(key, value) };
}

function storeServer(node, store) {
  const handler = async (context, { method, headers, socket }) => {
    if (method === "PUT") await store.put(context, context.body);
    const seen = { "caller-port": String(socket.remotePort), trace: headers.traceparent ?? "" };
    return { status: 200, headers: seen, body: await store.get(context) };
  };
  return http.createServer(node.http(handler));
}

/** What the application does for a path that has no key. The result is the answer's text. */
function jobsOf(memory, disk, ownPort) {
  const writeAndRead = async (routes, body) => {
    await (await routes.fetch("key", { method: "PUT", body })).arrayBuffer();
    return (await routes.fetch("key")).text();
  };
  return {
    "/ready": () => "ready",
    "/global-fetch": async () => (await fetch(`http://${HOST}:${ownPort}/ready`)).text(),
    "/trace": async () => (await memory.fetch("key")).headers.get("trace"),
    "/write": (body) => writeAndRead(memory, body),
    "/write-to-disk": (body) => writeAndRead(disk, body),
    "/request": async () => String((await memory.request("key")).status),
    "/reads": async () => {
      const ports = [];
      while (ports.length < 6) {
        const response = await memory.fetch("key");
        await response.arrayBuffer();
        ports.push(response.headers.get("caller-port"));
      }
      return ports.join();
    },
  };
}

/** Requests and WebSockets for a room get their own bytes back, behind the name of its owner. */
function roomServer(node, jobs) {
  const sharded = node.middleware({ keyspace: "rooms", key: "/rooms/:key", memory: "keep" });
  const answer = async (request, response) => {
    const body = await text(request);
    if (request.cadastre === undefined) response.end(await jobs[request.url]?.(body));
    else response.end(`${node.id} ${body}`);
  };
  const server = http.createServer((request, response) =>
    sharded(request, response, () => {
      answer(request, response).catch((error) => response.writeHead(500).end(inspect(error)));
    }),
  );
  new WebSocketServer({ server }).on("connection", (socket) =>
    socket.on("message", (message) => socket.send([node.id, message].join(" "))),
  );
  sharded.attach(server);
  return server;
}
