// The middleware inside Express, Fastify and a plain server.
import http from "node:http";
import express from "express";
import { fastify, type FastifyReply } from "fastify";
import { expect, test } from "vitest";
import type { StorageNode } from "../../../../src/index.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";
import { fleet, listen, APP_OPTIONS, OPTIONS, realWorld, send } from "./fleet.ts";

const POST = { method: "POST", headers: { "content-type": "application/json" }, body: '{"n":1}' };
type Answer = (request: { body: unknown; cadastre: { key: string } }) => Promise<unknown>;
const FRAMEWORKS: Record<
  string,
  (node: StorageNode, server: http.Server, answer: Answer) => unknown
> = {
  Express: (node, server, answer) => {
    const app = express().use("/t", node.middleware(APP_OPTIONS)).use(express.json());
    server.on(
      "request",
      app.all("/t/:id", async (request, response) => response.json(await answer(request))),
    );
  },
  Fastify: async (node, server, answer) => {
    const app = fastify({ serverFactory: (handler) => server.on("request", handler) });
    await app.register(node.fastifyPlugin(APP_OPTIONS)).all("/t/:id", answer).ready();
  },
};

test.each(Object.keys(FRAMEWORKS))(
  "%s keeps its routes, and survives losing a response",
  async (name) => {
    const world = await realWorld();
    const [slow, nodes] = [latch(), [] as { address: string; node: StorageNode }[]];
    let stuck = 0;
    for (const id of ["a", "b"]) {
      const { address, server } = await listen();
      const node = await world.join(id, { address });
      await FRAMEWORKS[name](node, server, async ({ body, cadastre: { key } }) => {
        if (key === "slow" && id === "a") await (stuck++, slow.opened);
        return { id, key, body };
      });
      nodes.push({ address, node });
    }
    const [a, b] = nodes;
    await world.grant(a.node);
    for (const entry of nodes) {
      const { body, headers } = await send(entry, "/t/apple", POST);
      expect(JSON.parse(body)).toEqual({ id: "a", key: "apple", body: { n: 1 } });
      expect(headers["x-powered-by"] ?? "Express").toBe("Express");
      expect((await send(entry, "/t/apple/none")).status).toBe(404);
    }
    const sent = [send(a, "/t/slow"), send(a, "/t/slow", POST)];
    await world.until(() => stuck === 2);
    a.node.on("lost", slow.open);
    await world.grant(b.node, "a test");
    expect(await Promise.all(sent)).toMatchObject([
      { status: 200, body: '{"id":"b","key":"slow"}' },
      { status: 502 },
    ]);
  },
);

test.each<[string, (reply: FastifyReply, work: Promise<unknown>) => Promise<unknown>]>([
  ["returns nothing", async (reply, work) => void (await work, reply.code(204))],
  ["returns the reply", async (reply, work) => (void work.then(() => reply.send("late")), reply)],
])("a repeat follows a Fastify handler that %s after its caller has left", async (_, handler) => {
  const [world, port, work] = [await realWorld(), await listen(), latch()];
  const node = await world.join("a", { address: port.address });
  const app = fastify({ serverFactory: (listener) => port.server.on("request", listener) });
  let runs = 0;
  await app
    .register(node.fastifyPlugin({ ...APP_OPTIONS, repeatable: true }))
    .post("/t/:id", (_request, reply) => (++runs > 1 ? "again" : handler(reply, work.opened)))
    .ready();
  await world.grant(node);
  const [caller, post] = [
    new AbortController(),
    { method: "POST", headers: { "cadastre-operation": "op" } },
  ];
  const first = send(port, "/t/apple", { ...post, signal: caller.signal }).catch(() => {});
  await world.until(() => runs === 1);
  caller.abort();
  await first;
  const repeat = send(port, "/t/apple", post);
  await world.pass(2_000);
  expect(runs).toBe(1);
  work.open();
  expect((await repeat).body).toBe("again");
});

test("Express gets no request whose caller has just left, because it would skip the body", async () => {
  const [world, port] = [await realWorld(), await listen()];
  const node = await world.join("a", { address: port.address });
  const bodies: unknown[] = [];
  await FRAMEWORKS.Express(node, port.server, async ({ body }) => bodies.push(body));
  await world.grant(node);
  const post = { ...POST, headers: { ...POST.headers, "cadastre-operation": "op" } };
  // Node has read the caller's FIN, and `close` has yet to follow.
  port.server.prependOnceListener("request", ({ socket }) => {
    Object.defineProperties(socket, { readable: { value: false }, writable: { value: false } });
    setImmediate(() => socket.destroy());
  });
  await send(port, "/t/apple", post).catch(() => {});
  expect((await send(port, "/t/apple", post)).status).toBe(200);
  expect(bodies).toEqual([{ n: 1 }]);
});

test("a body parser in front is reported, also at the owner", async () => {
  const { node } = await World.withNode();
  const warnings: string[] = [];
  node.on("warning", ({ message }) => warnings.push(message));
  const port = await listen(
    http.createServer(express().use(express.json(), node.middleware(APP_OPTIONS))),
  );
  expect((await send(port, undefined, POST)).status).toBe(500);
  expect(warnings).toEqual([expect.stringContaining("before any body parser")]);
});

test.each(["a", "b"] as const)(
  "a handler that throws gives status 500 at %s, and runs once",
  async (entry) => {
    const it = await fleet("middleware", () => Promise.reject(new Error("oops")));
    expect([(await send(it[entry])).status, it.warnings]).toEqual([500, ["oops"]]);
  },
);

test("in a test cluster, attached servers reach each other without ports", async () => {
  const { world, node } = await World.withNode();
  const sharded = node.middleware(APP_OPTIONS);
  sharded.attach(
    http.createServer(
      express().use(sharded, (request, response) => response.send(request.cadastre.key)),
    ),
  );
  expect((await send(await listen(http.createServer(world.cadastre.gateway(OPTIONS))))).body).toBe(
    "apple",
  );
});
