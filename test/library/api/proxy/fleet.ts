// Nodes that shard a plain HTTP application over real sockets, in a cluster on virtual time.
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { onTestFinished, vi } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { NodeAgent } from "../../../../src/library/http-client/node-agent.ts";
import { ProxyRequest } from "../../../../src/library/proxy/upgrade.ts";
import type { KeyspaceOptions, Middleware, ProxyOptions } from "../../../../src/index.ts";
import { MemoryHttp } from "../../../../src/testing/memory/memory-http.ts";
import { LEASE_MS } from "../../../kit/virtual/world.ts";
import { Application } from "../application.ts";

export type Handler = (
  request: http.IncomingMessage,
  response: http.ServerResponse,
  id: string,
) => unknown;
/** With `partitions`, the keyspace is hashed and the planner shares it between the nodes. */
type Settings = Partial<ProxyOptions> & { drainMs?: number; leaseMs?: number; partitions?: number };
type Port = { address: string };
type Sending = http.RequestOptions & { body?: unknown };

export const OPTIONS = { keyspace: "kv", key: "/t/:key" };
export const APP_OPTIONS = { ...OPTIONS, memory: "keep" } as const;
export const FACES = ["proxy", "middleware"] as const;
/** Node a owns everything at first, so a request to b is forwarded. */
export const PATHS = FACES.flatMap(
  (face) =>
    [
      [face, "a"],
      [face, "b"],
    ] as const,
);

export async function listen(server = http.createServer()) {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const kill = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(kill);
  return { server, kill, sockets, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

/** Connections to the test cluster that `make` opens reach nodes over TCP. */
export function withSockets<Made>(make: () => Made) {
  const agent = vi
    .spyOn(MemoryHttp.prototype, "agent")
    .mockImplementation(() => new NodeAgent({ idleMs: Infinity }));
  const made = make();
  agent.mockRestore();
  return made;
}

export async function realWorld(keyspace: KeyspaceOptions = {}) {
  const world = withSockets(() => new Application());
  await world.keyspace({ kind: "range", ...keyspace });
  return world;
}

/** `handle(request, response, id)` is the application. Its WebSockets echo. */
export async function fleet(
  face: (typeof FACES)[number],
  handle: Handler = (_request, response, id) => response.end(id),
  { drainMs = 1_000, leaseMs = LEASE_MS, partitions, ...options }: Settings = {},
) {
  const placed = partitions && ({ kind: "hash", placement: "auto", partitions } as const);
  const world = await realWorld({ leaseMs, ...placed });
  const seen: { id: string; request: http.IncomingMessage; response: http.ServerResponse }[] = [];
  const warnings: string[] = [];
  const start = async (id: string) => {
    const port = await listen(http.createServer({ IncomingMessage: ProxyRequest }));
    let isSick = false;
    const node = await world.join(id, { address: port.address, drainMs, isHealthy: () => !isSick });
    node.on("warning", ({ message }) => warnings.push(message));
    const app: http.RequestListener = (request, response) => {
      seen.push({ id, request, response });
      return handle(request, response, id);
    };
    const service = face === "proxy" ? await listen(http.createServer(app)) : port;
    const sharding = { ...OPTIONS, ...options };
    const front: Middleware =
      face === "proxy"
        ? node.proxy({ memory: "keep", upstream: service.address, ...sharding })
        : node[face]({ ...sharding, memory: "keep" });
    front.attach(port.server);
    port.server.on("request", (request, response) =>
      front(request, response, () => app(request, response)),
    );
    const rooms = new WebSocketServer({ server: service.server });
    rooms.on("connection", (socket) => socket.on("message", (data) => socket.send(data)));
    return { ...port, node, front, service, rooms, sicken: () => void (isSick = true) };
  };
  const [a, b] = [await start("a"), await start("b")];
  if (partitions === undefined) await world.grant(a.node);
  else await world.until(() => [a, b].every(({ node }) => node.ranges().length === partitions / 2));
  return { world, a, b, seen, start, warnings };
}

/** Resolves with the response's head. */
export function open({ address }: Port, path = "/t/apple", { body, ...options }: Sending = {}) {
  return new Promise<http.IncomingMessage>((resolve, reject) => {
    const request = http
      .request(`http://${address}`, { path, agent: false, ...options }, resolve)
      .on("error", reject)
      // Node leaves a socket without a listener if an upload fails after its response has ended.
      .on("socket", (socket) => socket.on("error", reject));
    if (body instanceof Readable) body.pipe(request);
    else request.end(body);
  });
}

export async function send(to: Port, path?: string, options?: Sending) {
  const response = await open(to, path, options);
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

export async function webSocket({ address }: Port, path = "/t/apple") {
  const socket = new WebSocket(`ws://${address}${path}`);
  const closed = new Promise((resolve) => socket.on("close", resolve));
  await once(socket, "open");
  const echo = async (data: string | Buffer) => {
    socket.send(data);
    return (await once(socket, "message"))[0] as Buffer;
  };
  return { socket, closed, echo };
}
