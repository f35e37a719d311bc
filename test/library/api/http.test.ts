// `routes.fetch` against `node.http` and `node.fastify`, over the test cluster's in-memory HTTP.
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";
import { fastify } from "fastify";
import { describe, expect, test } from "vitest";
import { httpForwarder } from "../../../src/library/http/forward.ts";
import { receiptToResponse } from "../../../src/library/http/response.ts";
import { toStorable } from "../../../src/library/request/results.ts";
import {
  type HttpHandler,
  type HttpOptions,
  ok,
  Rejection,
  type StorageNode,
} from "../../../src/index.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { latch } from "../../kit/virtual/time.ts";
import { LEASE_MS, World } from "../../kit/virtual/world.ts";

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
    () => ({ headers: "x" }) as never,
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

  test("a string, bytes, Headers and a Response are delivered", async () => {
    const { world, node } = await World.withNode();
    const headers = new Headers([
      ["set-cookie", "a"],
      ["set-cookie", "b"],
    ]);
    const results = [
      "x",
      Buffer.from("y"),
      headers,
      { headers },
      Response.json(1, { status: 201 }),
    ];
    await serve(node, ({ key }) => results[Number(key)] ?? {});
    const kv = await world.cadastre.routes("kv");
    const seen = results.map(async (_, at) => {
      const response = await kv.fetch(String(at));
      return `${response.status} ${await response.text()}${response.headers.getSetCookie().join()}`;
    });
    expect(await Promise.all(seen)).toEqual(["200 x", "200 y", "200 a,b", "200 a,b", "201 1"]);
  });

  test("HEAD gives the length of the body, or the one that the handler states", async () => {
    const { world, node } = await World.withNode();
    await serve(node, ({ key }) => (key === "a" ? "één" : { headers: { "Content-Length": 70 } }));
    const kv = await world.cadastre.routes("kv");
    const lengthOf = async (key: string): Promise<unknown> =>
      (await kv.fetch(key, { method: "HEAD" })).headers.get("content-length");
    expect([await lengthOf("a"), await lengthOf("b")]).toEqual(["5", "70"]);
  });

  test("with serial, concurrent increments of one key lose nothing", async () => {
    const { world, node } = await World.withNode();
    let count = 0;
    const increment: Handler = async () => {
      const read = count;
      await world.pass(200);
      return String((count = read + 1));
    };
    await serve(node, increment, { serial: true });
    const kv = await world.cadastre.routes("kv");
    await Promise.all(Array.from({ length: 10 }, () => kv.fetch("apple", { method: "POST" })));
    expect(count).toBe(10);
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

test.each([{ operationAgeMs: 90_000 }, { headers: { "Cadastre-Age": "90000" } }])(
  "the library's own repeats count on from the age in %j",
  async (stated) => {
    const { world, node } = await World.withNode();
    const ages: number[] = [];
    node.http(({ operationAgeMs = 0 }) => {
      if (ages.push(operationAgeMs) === 1) throw new Rejection("UNCERTAIN", "the store is silent");
      return {};
    });
    const routes = await world.cadastre.routes("kv");
    await routes.fetch("apple", { method: "PUT", operationId: "op", ...stated });
    expect(ages.map((ageMs) => Math.floor(ageMs / 10_000))).toEqual([9, 9]);
    await expect(routes.fetch("apple", { operationAgeMs: -1 })).rejects.toThrow("age is -1");
  },
);

test("a write with its operation id in a header is refused, unless that is a copied claim", async () => {
  const { world, node } = await World.withNode();
  node.http(({ operationId }) => operationId);
  const routes = await world.cadastre.routes("kv");
  const post = (headers: Record<string, string>) =>
    routes.request("apple", { method: "POST", headers });
  await expect(post({ "cadastre-operation": "op" })).rejects.toThrow("pass the option operationId");
  const { body } = await post({ "cadastre-operation": "op", "cadastre-epoch": "1" });
  expect(String(body)).toMatch(/^client-/);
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

test.each<[string, (text: string) => Buffer]>([
  ["gzip", gzipSync],
  ["deflate", deflateSync],
  ["deflate", deflateRawSync],
  ["GZIP, br", (text) => brotliCompressSync(gzipSync(text))],
])("%s is decoded, and the limit applies to the decoded body (%#)", async (encoding, encode) => {
  const { world, node } = await World.withNode();
  const kv = await world.cadastre.routes("kv", { maxResponseBytes: 100 });
  // Virtual time races on while zlib works in another thread.
  const patient = { deadlineMs: 2 ** 30 };
  node.http(({ key }) => {
    if (key === "relayed") return kv.fetch("3", patient);
    const body = key === "damaged" ? "plain" : encode("x".repeat(Number(key)));
    return { headers: { "content-encoding": encoding }, body };
  });
  const textOf = async (key: string) => (await kv.fetch(key, patient)).text();
  expect([(await textOf("100")).length, await textOf("relayed")]).toEqual([100, "xxx"]);
  await expect(textOf("101")).rejects.toThrow("raise maxResponseBytes");
  await expect(textOf("damaged")).rejects.toThrow("cannot be decoded");
});

test("a forwarded response keeps its compressed body, and HEAD its length", async () => {
  const [http, body] = [new MemoryHttp(), gzipSync("hello")];
  const headers = {
    "cadastre-answered": 1,
    "content-encoding": "gzip",
    "content-length": body.length,
  };
  http.serve("b:80", (_, response) => response.writeHead(200, headers).end(body));
  const to = { address: "b:80", timeoutMs: 9_000, claim: { keyspace: "kv", key: body, epoch: 1 } };
  const senders = { headersFor: () => ({}) } as never;
  const forward = (method: string) =>
    httpForwarder(http.agent(), senders)(to as never, { method, headers: {} }, Buffer.alloc(0), {
      isLibrary: true,
    });
  expect(await forward("GET")).toMatchObject(ok({ body: new Uint8Array(body) }));
  expect(await forward("HEAD")).toMatchObject(
    ok({ headers: { "content-length": [`${body.length}`] } }),
  );
});

test("a receipt replays a string and Headers, and refuses a Response", () => {
  const replay = (result: unknown) => receiptToResponse(structuredClone(toStorable(result)));
  expect(replay("x").body).toBe("x");
  expect(replay({ headers: new Headers({ etag: "1" }) }).headers).toMatchObject({ etag: "1" });
  expect(() => replay(new Response("x"))).toThrow("cannot hold a Response");
});

/** Answers every request at the node's address with this status, before any handler. */
async function intercept(node: StorageNode, status: number): Promise<void> {
  const app = fastify().addHook("onRequest", async (_, reply) => reply.code(status).send());
  await app.register(node.fastify(() => ({}))).ready();
}

test.each([400, 415, 431])("status %i from before the handler ends the call", async (status) => {
  const { world, node } = await World.withNode();
  await intercept(node, status);
  const put = (await world.cadastre.routes("kv")).fetch("apple", { method: "PUT" });
  await expect(put).rejects.toMatchObject({ reason: "INVALID", advice: "fail", attempts: [{}] });
});

test("a live owner's 401 is final at its next renewal, and then at once", async () => {
  const { world, node } = await World.withNode();
  await intercept(node, 401);
  const kv = await world.cadastre.routes("kv");
  // A new leader extends all leases at first, which hides renewals.
  await world.pass(2 * LEASE_MS);
  for (const boundMs of [LEASE_MS / 3 + 700, 100]) {
    const startMs = world.clock.nowMs();
    await expect(kv.fetch("apple")).rejects.toMatchObject({ reason: "DENIED", attempts: [{}] });
    expect(world.clock.nowMs() - startMs).toBeLessThan(boundMs);
  }
});

test.each([true, false])("a 401 at a dead owner's address waits; watching: %s", async (watch) => {
  const { world, node } = await World.withNode();
  const other = await world.join("b");
  other.http(() => "b");
  await intercept(node, 401);
  const kv = await world.cadastre.routes("kv", { watch });
  await node.abandon();
  await world.ask(other);
  expect(await (await kv.fetch("apple", { method: "PUT" })).text()).toBe("b");
});

test("a request for a worker's range says that workers have no address", async () => {
  const world = new World();
  await world.keyspace({ partitions: 1, placement: "auto" });
  const started = latch();
  await world.cadastre.work("kv", async () => started.open(), { id: "w" });
  await started.opened;
  const get = (await world.cadastre.routes("kv")).fetch("apple", { deadlineMs: 500 });
  await expect(get).rejects.toThrow(/no address is known for w.*a worker has none/);
});

test.each([[7], [[1]], [{ count: 1 }], [new Map()]])(
  "the result %o fails a read, and gives a write one warning",
  async (value) => {
    const { world, node } = await World.withNode();
    const warnings: Error[] = [];
    node.on("warning", (error) => warnings.push(error));
    node.http(() => value as never);
    const kv = await world.cadastre.routes("kv");
    const put = async () => (await kv.fetch("apple", { method: "PUT" })).status;
    expect([await put(), await put(), warnings.length]).toEqual([200, 200, 1]);
    expect((await kv.fetch("apple")).status).toBe(500);
  },
);
