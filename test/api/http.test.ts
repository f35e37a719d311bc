// `routes.fetch` against `node.http` and `node.fastify`, over the test cluster's in-memory HTTP.
import { fastify } from "fastify";
import { describe, expect, test } from "vitest";
import { type HttpHandler, type HttpOptions, ok, type StorageNode } from "../../src/index.ts";
import { latch, World } from "./world.ts";

type Handler = HttpHandler<{ method?: string | undefined; url?: string | undefined }>;
type Serve = (node: StorageNode, handler: Handler, options?: HttpOptions) => Promise<unknown>;

const WRAPPERS: Record<string, Serve> = {
  "node.http": async (node, handler, options) => node.http(handler, options),
  "node.fastify": async (node, handler, options) => {
    await fastify().register(node.fastify(handler, options)).ready();
  },
};

describe.each(Object.entries(WRAPPERS))("%s", (_name, serve) => {
  test("carries key, method, path, body, status and headers both ways", async () => {
    const { world, node } = await World.withNode({}, { partitions: 4 });
    await serve(node, ({ body, keyBytes }, { method, url }) => ({
      status: 201,
      headers: { "X-Asked": `${method} ${url}`, "set-cookie": ["a=1", "b=2"] },
      body: Buffer.concat([keyBytes, body]),
    }));
    const kv = await world.cadastre.routes("kv");
    for (const key of [Buffer.from([0, 0x25, 0x2f, 0xff]), Buffer.alloc(0)]) {
      const headers = { "content-type": "application/json" };
      const response = await kv.fetch(key, { method: "put", body: "{", headers, path: "/a?b=c" });
      expect(response).toBeInstanceOf(Response);
      expect([response.status, response.headers.get("x-asked")]).toEqual([201, "PUT /a?b=c"]);
      expect(response.headers.getSetCookie()).toEqual(["a=1", "b=2"]);
      expect(Buffer.from(await response.arrayBuffer())).toEqual(Buffer.from([...key, 0x7b]));
    }
  });

  test("a handler's own error is a response, even if it looks like a routing signal", async () => {
    const { world, node } = await World.withNode();
    const error = { reason: "NOT_OWNER" };
    await serve(node, () => ({ status: 409, body: JSON.stringify({ error }) }));
    const response = await (await world.cadastre.routes("kv")).fetch("apple");
    expect([response.status, await response.json()]).toEqual([409, { error }]);
  });

  test.each<Handler>([
    () => Promise.reject(new Error("secret")),
    () => ({ status: 99 }),
    () => ({ headers: { "bad name": "x" } }),
    () => ({ body: { not: "bytes" } as unknown as string }),
  ])("a handler that fails gives status 500 and one warning (%#)", async (handler) => {
    const { world, node } = await World.withNode();
    const warnings: Error[] = [];
    await serve(
      node.on("warning", (error) => warnings.push(error)),
      handler,
    );
    const response = await (await world.cadastre.routes("kv")).fetch("apple", { method: "POST" });
    expect([response.status, warnings.length]).toEqual([500, 1]);
    expect(await response.text()).not.toContain("secret");
  });

  test("a body over the limit gets status 413 and never reaches the handler", async () => {
    const { world, node } = await World.withNode();
    const sizes: number[] = [];
    const handler: Handler = ({ body }) => (sizes.push(body.length), { status: 204 });
    await serve(node, handler, { maxBodyBytes: 10 });
    const kv = await world.cadastre.routes("kv");
    const put = async (size: number): Promise<number> =>
      (await kv.fetch("apple", { method: "PUT", body: new Uint8Array(size) })).status;
    expect([await put(10), await put(11), await put(500_000), sizes]).toEqual([
      204,
      413,
      413,
      [10],
    ]);
  });

  test.each(["GET", "HEAD"])("%s by an old route is sent on to the new owner", async (method) => {
    const { world, node } = await World.withNode();
    const other = await world.join("b");
    for (const one of [node, other]) await serve(one, () => ({ headers: { by: one.id } }));
    const kv = await world.cadastre.routes("kv", { watch: false });
    await kv.fetch("apple", { method });
    await world.grant(other);
    expect((await kv.fetch("apple", { method })).headers.get("by")).toBe("b");
    expect(kv.stats().misroutes).toBe(1);
  });
});

test("a handler that outlasts several attempts runs once", async () => {
  const { world, node } = await World.withNode();
  let runs = 0;
  node.http(async () => {
    runs++;
    await world.pass(5_000);
    return { body: "slow" };
  });
  const response = await (await world.cadastre.routes("kv")).fetch("apple", { method: "POST" });
  expect([await response.text(), runs]).toEqual(["slow", 1]);
});

test("a write whose owner is replaced meanwhile reaches the next one with the same id", async () => {
  const { world, node } = await World.withNode();
  const [other, slow, ids] = [await world.join("b"), latch(), [] as string[]];
  for (const one of [node, other]) {
    one.http(async ({ operationId }) => {
      ids.push(operationId);
      await slow.opened;
      return { body: one.id };
    });
  }
  const put = (await world.cadastre.routes("kv")).fetch("apple", { method: "PUT", body: "red" });
  await world.until(() => ids.length === 1);
  await world.grant(other, "test");
  slow.open();
  expect(await (await put).text()).toBe("b");
  expect(ids).toEqual([ids[0], ids[0]]);
});

test("an operation id of the caller's own deduplicates separate calls", async () => {
  const { world, node } = await World.withNode();
  let runs = 0;
  node.http(({ operationId }) => ({ body: `${operationId} ${++runs}` }));
  const kv = await world.cadastre.routes("kv");
  const post = async (): Promise<string> =>
    (await kv.fetch("apple", { method: "POST", operationId: "order-7" })).text();
  expect([await post(), await post()]).toEqual(["order-7 1", "order-7 1"]);
});

test("a response that no Cadastre handler gave is not returned", async () => {
  const { world, node } = await World.withNode();
  const app = fastify();
  app.addHook("onRequest", async ({ headers }, reply) => {
    if (headers.authorization === undefined) await reply.code(401).send();
  });
  await app.register(
    node.fastify(() => ({ body: "mine" })),
    { prefix: "/kv" },
  );
  await app.ready();
  const kv = await world.cadastre.routes("kv");
  const options = { headers: { authorization: "yes" }, deadlineMs: 500 };
  expect(await (await kv.fetch("apple", { ...options, path: "/kv" })).text()).toBe("mine");
  await expect(kv.fetch("apple", options)).rejects.toThrow("status 404 did not come from");
  await expect(kv.fetch("apple", { path: "/kv" })).rejects.toMatchObject({ reason: "DENIED" });
});

test("a write that reached nobody says so, and bad requests fail at once", async () => {
  const { world, node } = await World.withNode();
  const kv = await world.cadastre.routes("kv", { maxResponseBytes: 3 });
  const put = kv.fetch("apple", { method: "PUT", deadlineMs: 500 });
  await expect(put).rejects.toMatchObject({ advice: "retry", outcome: "notApplied" });
  node.http(() => ({ body: "four" }));
  await expect(kv.fetch("apple")).rejects.toThrow("raise maxResponseBytes");
  await expect(kv.fetch("apple", { operationId: "a b" })).rejects.toThrow("operation is invalid");
  await expect(kv.fetch("apple", { body: "with GET" })).rejects.toThrow(TypeError);
  await expect(kv.fetch("apple", { path: "kv" })).rejects.toThrow("begin it with /");
  await expect(kv.fetch("apple", { deadlineMs: Number.NaN })).rejects.toThrow(RangeError);
});

test("withOwner and run fit together over any transport", async () => {
  const { world, node } = await World.withNode();
  const other = await world.join("b");
  const kv = await world.cadastre.routes("kv", { watch: false });
  await kv.withOwner("apple", async () => ok(undefined));
  await world.grant(other);
  const routed = await kv.withOwner("apple", ({ claim, nodeId }) =>
    (nodeId === "a" ? node : other).run(claim, ({ key }) => key),
  );
  expect(routed).toMatchObject({ value: "apple", nodeId: "b", failures: [{ nodeId: "a" }] });
});
