// The Fastify plugins and the middleware beside the plugins that most applications have.
import type { Server } from "node:http";
import { fastify } from "fastify";
import { describe, expect, test } from "vitest";
import type { StorageNode } from "../../../../src/index.ts";
import { listen, APP_OPTIONS, realWorld, send, webSocket } from "../proxy/fleet.ts";
import {
  expressWithPlugins,
  fastifyWithPlugins,
  LARGE,
  observe,
  ORIGIN,
  type Place,
  PLACES,
  REQUESTS,
} from "./applications.ts";

type Build = (server: Server, place: Place, node?: StorageNode) => unknown;
const SHARDED: Record<string, Build> = {
  Express: (server, place, node) =>
    expressWithPlugins(server, place, node?.middleware(APP_OPTIONS)),
  Fastify: (server, place, node) =>
    fastifyWithPlugins(server, place, node?.fastifyPlugin(APP_OPTIONS)),
};

/** The application without Cadastre, on the owner, and on a node that forwards. */
async function instances(build: Build, place: Place) {
  const world = await realWorld();
  const [plain, owner, other] = [await listen(), await listen(), await listen()];
  await build(plain.server, place);
  const a = await world.join("a", { address: owner.address });
  await build(owner.server, place, a);
  await build(other.server, place, await world.join("b", { address: other.address }));
  await world.grant(a);
  return { plain, owner, other };
}

async function routedNode(place: Place, max?: number) {
  const [world, port] = [await realWorld(), await listen()];
  const node = await world.join("a", { address: port.address });
  const plugin = node.fastify(({ body }, { method, url }) => {
    if (url !== "/events") return { body: `${method} ${url} ${body.toString()} ${LARGE}` };
    const first = (sink: ReadableStreamDefaultController) =>
      sink.enqueue(Buffer.from("data: 1\n\n"));
    const headers = { "content-type": "text/event-stream" };
    return new Response(new ReadableStream({ start: first }), { headers });
  });
  const { app } = await fastifyWithPlugins(port.server, place, plugin, max);
  await world.grant(node);
  return { app, port, kv: await world.cadastre.routes("kv") };
}

describe.each(PLACES)("mounted %s", (place) => {
  test.each(Object.keys(SHARDED))("%s answers as it does without sharding", async (name) => {
    const { other, owner, plain } = await instances(SHARDED[name], place);
    for (const [what, [path, options]] of Object.entries(REQUESTS)) {
      const expected = await observe(plain, path, options);
      expect(expected.status < 300, what).toBe(what !== "an unknown path");
      expect.soft(await observe(owner, path, options), `${what} at the owner`).toEqual(expected);
      expect.soft(await observe(other, path, options), `${what}, forwarded`).toEqual(expected);
    }
  });

  test("a session of express-session lasts, whichever instance is asked", async () => {
    const { other, owner } = await instances(SHARDED["Express"], place);
    let cookie = "";
    const counts = [];
    for (const to of [other, other, owner, other]) {
      const { body, headers } = await send(to, "/t/apple/visits", { headers: { cookie } });
      cookie = headers["set-cookie"]?.at(-1)?.split(";")[0] ?? cookie;
      counts.push(Number(body));
    }
    expect(counts).toEqual([1, 2, 3, 4]);
  });

  test("a WebSocket of @fastify/websocket reaches the owner", async () => {
    const { other, owner } = await instances(SHARDED["Fastify"], place);
    for (const to of [owner, other]) {
      const { echo } = await webSocket(to, "/t/apple/socket");
      expect(String(await echo("hello"))).toBe("hello");
    }
  });

  test("node.fastify without a prefix serves routed requests, and leaves the rest", async () => {
    const { app, kv, port } = await routedNode(place);
    const types = ["application/json", "application/x-www-form-urlencoded", "multipart/form-data"];
    for (const path of ["/", "/applications.ts"]) {
      const read = await kv.fetch("k", { path, headers: { "accept-encoding": "gzip" } });
      expect(await read.text()).toBe(`GET ${path}  ${LARGE}`);
      for (const type of types) {
        const sent = { path, method: "PUT", headers: { "content-type": type }, body: "{raw" };
        expect(await (await kv.fetch("k", sent)).text()).toBe(`PUT ${path} {raw ${LARGE}`);
      }
    }
    const headers = { "accept-encoding": "gzip" };
    const events = (
      await kv.fetch("k", { path: "/events", stream: true, headers })
    ).body?.getReader();
    expect(Buffer.from((await events?.read())?.value as Uint8Array).toString()).toBe("data: 1\n\n");
    await events?.cancel();
    expect(await observe(port, ...REQUESTS["a preflight"])).toMatchObject({
      status: 204,
      headers: { "access-control-allow-origin": [ORIGIN] },
    });
    expect((await observe(port, "/applications.ts")).body).toContain("ten widely used plugins");
    expect(await send(port, "/", { method: "PUT" })).toMatchObject({
      status: 400,
      body: expect.stringContaining("lacks the cadastre-keyspace") as string,
    });
    expect(app.swagger()).toHaveProperty("paths");
  });
});

test("a write that @fastify/rate-limit turns away is not taken for the node's answer", async () => {
  const { kv } = await routedNode("last", 1);
  const put = () => kv.fetch("k", { method: "PUT", body: "v", deadlineMs: 1_000 });
  expect((await put()).status).toBe(200);
  await expect(put()).rejects.toThrow("status 429 did not come from a Cadastre handler");
});

test("an application keeps its home page, and the node explains the other paths", async () => {
  const node = await (await realWorld()).join("a");
  const app = fastify().get("/", () => "home");
  await app.register(node.fastify(() => ({})));
  expect((await app.inject("/?x=1")).body).toBe("home");
  expect((await app.inject("/x/y")).body).toContain("lacks the cadastre-keyspace");
});
