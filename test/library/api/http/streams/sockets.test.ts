// Streams of `routes.fetch` over real sockets: from `node.http`, a sidecar and a middleware.
import { connect, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import { claimToHeaders } from "../../../../../src/library/request/claim.ts";
import { FACES, fleet, listen, APP_OPTIONS, realWorld } from "../../proxy/fleet.ts";
import { EVENTS, reading, sources, STREAM } from "./source.ts";

const PATH = { path: "/t/apple" };

async function serving(isBehindMiddleware = false) {
  const world = await realWorld({ leaseMs: 60_000 });
  const port = await listen();
  const node = await world.join("a", { address: port.address });
  const { all, handler } = sources();
  const listener = node.on("warning", () => {}).http(handler);
  const front = isBehindMiddleware ? node.middleware(APP_OPTIONS) : undefined;
  port.server.on("request", (request, response) =>
    front
      ? front(request, response, () => listener(request, response))
      : listener(request, response),
  );
  await world.grant(node);
  return { world, port, all, kv: await world.cadastre.routes("kv") };
}

describe.each(FACES)("behind the %s", (face) => {
  test("a hand-over ends an event stream with an error, unlike an EventSource's", async () => {
    const { b, seen, world } = await fleet(face, (_request, response) => {
      response.writeHead(200, EVENTS).write("data: 1\n\n");
    });
    const kv = await world.cadastre.routes("kv");
    const got = reading(await kv.fetch("apple", { ...PATH, ...STREAM }));
    await world.until(() => got.text !== "");
    await world.grant(b.node);
    await world.until(() => got.end !== undefined);
    expect(got).toMatchObject({ text: "data: 1\n\n", end: { advice: "retry" } });
    expect(seen.filter(({ id }) => id === "b")).toEqual([]);
  });

  test("a call without the option does not take such a part for the whole", async () => {
    const { b, seen, world } = await fleet(face, (_request, response, id) => {
      response.writeHead(200, EVENTS).write(`data: ${id}\n\n`);
      if (id === "b") response.end();
    });
    const whole = (await world.cadastre.routes("kv")).fetch("apple", PATH);
    await world.until(() => seen.length > 0);
    await world.grant(b.node);
    expect(await (await whole).text()).toBe("data: b\n\n");
  });
});

test("a handler of node.http streams behind the middleware", async () => {
  const { all, kv } = await serving(true);
  const response = await kv.fetch("apple", { ...PATH, ...STREAM, method: "POST" });
  all[0].push("late");
  all[0].end();
  expect(await response.text()).toBe("late");
});

test.each([1, 65_536, 65_537, 200_000])(
  "a connection that closes while %i bytes wait for the reader gives an error",
  async (bytes) => {
    const { all, kv, port, world } = await serving();
    const response = await kv.fetch("apple", STREAM);
    all[0].push(Buffer.alloc(bytes, "x"));
    await world.pass(500);
    port.kill();
    await world.pass(500);
    await expect(response.text()).rejects.toThrow("broke off");
  },
);

test("the node probes the connection of a stream, whose caller may vanish", async () => {
  const { kv, port } = await serving();
  const probes = vi.spyOn(Socket.prototype, "setKeepAlive");
  await kv.fetch("apple", STREAM);
  expect(probes.mock.contexts.filter((socket) => port.sockets.has(socket as Socket))).not.toEqual(
    [],
  );
  probes.mockRestore();
});

test("HTTP/1.0 could not show a break, so its response is buffered", async () => {
  const { all, port, world } = await serving();
  const { epoch } = await world.claim();
  const claim = claimToHeaders({ keyspace: "kv", key: Buffer.from("k"), epoch, operationId: "a" });
  const lines = Object.entries({ ...claim, "cadastre-stream": "1" }).map((pair) => pair.join(": "));
  const socket = connect(Number(port.address.split(":")[1]), "127.0.0.1");
  socket.write(`GET / HTTP/1.0\r\n${lines.join("\r\n")}\r\n\r\n`);
  await world.until(() => all.length > 0);
  all[0].push("half");
  await world.pass(100);
  all[0].fail("gone");
  expect(await text(socket)).toMatch(/^HTTP\/1.1 500/);
});
