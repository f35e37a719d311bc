// Applications and callers that use HTTP in less common ways.
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { fastify } from "fastify";
import { describe, expect, test } from "vitest";
import { WebSocketServer } from "ws";
import {
  REPLAY_TOTAL_BYTES_MAX,
  ReplayBody,
} from "../../../../src/library/proxy/caller/replay-body.ts";
import { World } from "../../../kit/virtual/world.ts";
import { FACES, fleet, APP_OPTIONS, send, webSocket } from "./fleet.ts";

describe.each(FACES)("%s", (face) => {
  test("a service that rejects an upload and closes its connection is heard", async () => {
    const { b } = await fleet(face, (_request, response) =>
      response.writeHead(413, { connection: "close" }).end("too large"),
    );
    const [headers, body] = [{ connection: "keep-alive" }, Buffer.alloc(8 << 20)];
    const answer = await send(b, undefined, { method: "POST", headers, body });
    expect(answer).toMatchObject({ status: 413, body: "too large" });
  });

  test("a service that resets an upload leaves nothing open", async () => {
    const { a, b, world } = await fleet(face, ({ socket }) => socket.resetAndDestroy());
    const [headers, body] = [{ connection: "keep-alive" }, Buffer.alloc(8 << 20)];
    expect((await send(b, undefined, { method: "POST", headers, body })).status).toBe(502);
    await world.until(() => a.front.stats().open + b.front.stats().open === 0);
  });

  test("a request that breaks its connection at once is repeated three times", async () => {
    const { b, seen } = await fleet(face, (_request, response) => response.destroy());
    expect([(await send(b)).status, seen.length]).toEqual([502, 4]);
  });

  test("the deadline does not count the time between `writeHead` and the body", async () => {
    const { b, seen, world } = await fleet(face, (_request, response) => response.writeHead(200), {
      deadlineMs: 2_000,
    });
    const sent = send(b, undefined, { method: "POST" });
    await world.until(() => seen.length === 1);
    await world.pass(4_000);
    seen[0].response.end("late");
    expect((await sent).body).toBe("late");
  });

  test("`writeHead` keeps the repeated names of a list", async () => {
    const pairs = ["a=1", "b=2"].map((cookie) => ["Set-Cookie", cookie]);
    const { a } = await fleet(face, ({ url }, response) =>
      response.writeHead(200, url === "/t/flat" ? pairs.flat() : pairs).end(),
    );
    for (const path of ["/t/flat", "/t/pairs"])
      expect((await send(a, path)).headers["set-cookie"]).toEqual(["a=1", "b=2"]);
  });

  test("a request with so many headers that Node would drop ours is refused", async () => {
    const { a, b, seen } = await fleet(face);
    // With Host, Connection and the length, these are 1,000. Node 26 answers 431 to any more.
    const headers = { x: Array<string>(997).fill("1") };
    for (const entry of [a, b])
      expect((await send(entry, undefined, { method: "POST", headers })).status).toBe(400);
    expect(seen).toEqual([]);
  });
});

test("a body without a length is not complete if the upload beside it is reset", async () => {
  const { a } = await fleet("proxy", ({ socket }) =>
    socket.write("HTTP/1.0 200 OK\r\n\r\nhalf", () => socket.resetAndDestroy()),
  );
  const [headers, body] = [{ connection: "keep-alive" }, Buffer.alloc(8 << 20)];
  const sent = send(a, undefined, { method: "POST", headers, body });
  expect([502, "broken"]).toContain(
    await sent.then(
      ({ status }) => status,
      () => "broken",
    ),
  );
});

test("a repeat's response flows past the compressing middleware of the first run", async () => {
  const { a, b, seen, world } = await fleet("middleware", (_request, response, id) => {
    if (id === "b") return response.end(Buffer.alloc(1 << 20));
    // The package `compression` keeps these listeners for its own stream.
    const on = response.on.bind(response);
    return Object.assign(response, {
      on: (name: string, listener: () => void) => name === "drain" || on(name, listener),
    });
  });
  const sent = send(a);
  await world.until(() => seen.length === 1);
  await world.grant(b.node, "a test");
  expect((await sent).body).toHaveLength(1 << 20);
});

test("middleware that throws at the end of a relayed response breaks only that one", async () => {
  const held: (() => void)[] = [];
  const { b } = await fleet("middleware", (_request, response) => {
    // Both responses end in one turn, the broken one first.
    if (held.push(() => response.end("ok")) === 2) for (const end of held) end();
  });
  b.server.prependListener("request", ({ url }, response) => {
    if (url !== "/t/apple") return;
    response.end = () => {
      throw new Error("a wrapper of `end` has failed");
    };
  });
  const broken = send(b, "/t/apple").catch((error: unknown) => error);
  await expect.poll(() => held.length).toBe(1);
  expect(await send(b, "/t/pear")).toMatchObject({ status: 200, body: "ok" });
  expect(await broken).toMatchObject({ code: "ECONNRESET" });
  await expect.poll(() => b.front.stats().open).toBe(0);
});

test("a small body is sent at once while others fill the replay buffers", async () => {
  const [source, sink] = [new PassThrough().end("hi"), new PassThrough()];
  const budget = { bodyBytesMax: 100, usedBytes: REPLAY_TOTAL_BYTES_MAX + 1 };
  new ReplayBody(source, budget).sendTo(sink, () => true);
  await once(sink, "readable");
  expect(String(sink.read())).toBe("hi");
});

test("Fastify's `close` ends the streams that it forwards", async () => {
  const { b } = await fleet("middleware");
  const app = fastify().register(b.node.fastifyPlugin(APP_OPTIONS));
  const rooms = new WebSocketServer({ server: app.server });
  const { host } = new URL(await app.listen({ host: "127.0.0.1", port: 0 }));
  const room = await webSocket({ address: host });
  expect(rooms.clients.size).toBe(0);
  await app.close();
  expect(await room.closed).toBe(1012);
});

test.each(["/t/apple", "/lobby"])("a handshake for %s can be injected", async (url) => {
  const { node } = await World.withNode();
  const app = fastify().register(node.fastifyPlugin(APP_OPTIONS));
  await app.ready();
  const [upgraded, socket] = [once(app.server, "upgrade"), new PassThrough()];
  // This is all that `injectWS` of @fastify/websocket gives a request.
  const request = { method: "GET", url, headers: { upgrade: "websocket" } };
  app.server.emit("upgrade", request, socket, Buffer.alloc(0));
  expect((await upgraded)[0]).toHaveProperty("socket", socket);
  socket.destroy();
});
