// What a service and its caller see of each other through a proxy or a middleware.
import { randomBytes } from "node:crypto";
import http from "node:http";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import {
  FACES,
  fleet,
  listen,
  open,
  OPTIONS,
  PATHS,
  realWorld,
  send,
  withSockets,
} from "./fleet.ts";

const FORGED = {
  "cadastre-key": "evil",
  "Cadastre-Epoch": "999",
  cadastre_epoch: "999",
  "cadastre-hops": "9",
};

describe.each(PATHS)("%s, entered at %s", (face, entry) => {
  test.each([
    ["not-applied", undefined],
    ["unknown", "unknown"],
  ])("a service that has run and relays the outcome %s gives %s", async (relayed, seen) => {
    const it = await fleet(face, ({ url }, response) => {
      const given = { "Cadastre-Outcome": relayed, "Cadastre-Uncommitted": "1" };
      if (url === "/t/apple/set") response.setHeaders(new Headers(given)).writeHead(503);
      else response.writeHead(503, given);
      response.end();
    });
    for (const path of ["/t/apple/set", "/t/apple"]) {
      const { headers, status } = await send(it[entry], path, { method: "POST" });
      expect([status, headers["cadastre-outcome"]]).toEqual([503, seen]);
      expect(headers["cadastre-uncommitted"]).toBeUndefined();
    }
  });

  test("the owner's service gets the original request, and the caller its response", async () => {
    const name = 'attachment; filename="caf\xe9"';
    const it = await fleet(face, async (request, response) => {
      const body = await buffer(request);
      response.writeHead(409, "Mine", {
        "set-cookie": ["a=1", "b=2"],
        "content-disposition": name,
        "content-length": body.length,
      });
      response.end(body);
    });
    const headers = { ...FORGED, host: "shop.test", "x-twice": ["1", "2"] };
    const answer = await send(it[entry], "/t/%61pple/x?y=%2f", {
      method: "PATCH",
      headers,
      body: "hi",
    });
    expect(answer).toMatchObject({
      status: 409,
      body: "hi",
      headers: { "set-cookie": ["a=1", "b=2"], "content-disposition": name, "cadastre-owner": "a" },
    });
    expect(answer.headers).not.toHaveProperty("cadastre-answered");
    const { epoch } = await it.world.claim();
    expect(it.seen.map(({ id, request }) => [id, request.method, request.url])).toEqual([
      ["a", "PATCH", "/t/%61pple/x?y=%2f"],
    ]);
    const request = it.seen[0]?.request;
    expect({ ...request.headersDistinct }).toMatchObject({
      host: ["shop.test"],
      "x-twice": ["1", "2"],
      "content-length": ["2"],
      "cadastre-key": ["apple"],
      "cadastre-epoch": [`${epoch}`],
      "cadastre-position": ["6170706c65"],
      "cadastre-attempt": [expect.stringMatching(/^[!-~]+$/)],
      "cadastre-cluster": [expect.stringMatching(/^[\w.-]+$/)],
    });
    expect(request.rawHeaders.join()).not.toMatch(/evil|,999,|cadastre-(node|hops)/);
    await it.world.until(() => it.a.front.stats().open + it.b.front.stats().open === 0);
    expect(it[entry].front.stats()).toMatchObject(entry === "a" ? { local: 1 } : { forwarded: 1 });
  });

  test("a request without a key stays local, and loses our headers", async () => {
    const it = await fleet(face);
    expect((await send(it[entry], "/health", { headers: FORGED })).body).toBe(entry);
    expect(it.seen[0].request.rawHeaders.join()).not.toMatch(/cadastre/i);
  });

  test("bodies stream both ways at once, and a caller that does not read stops its upload", async () => {
    const it = await fleet(face, (request, response) => request.pipe(response));
    const [body, block] = [new PassThrough(), randomBytes(1 << 20)];
    body.write(block);
    const response = await open(it[entry], undefined, { method: "POST", body });
    for (let i = 1; i < 96; i++) body.write(block);
    for (let last = -1; last !== body.writableLength; await it.world.pass(1_000))
      last = body.writableLength;
    expect(body.writableLength).toBeGreaterThan(8 << 20);
    body.end();
    expect((await buffer(response)).equals(Buffer.concat(Array<Buffer>(96).fill(block)))).toBe(
      true,
    );
  });

  test("a slow POST runs once, and the deadline does not count its time", async () => {
    const it = await fleet(
      face,
      (_request, response): unknown => it.world.pass(8_000).then(() => response.end("late")),
      { deadlineMs: 2_000 },
    );
    expect((await send(it[entry], undefined, { method: "POST" })).body).toBe("late");
    expect(it.seen).toHaveLength(1);
  });

  test("an offer of h2c is an ordinary request, and HEAD keeps its length", async () => {
    const it = await fleet(face, async (request, response) =>
      response.setHeader("content-length", 2).end(await buffer(request)),
    );
    const headers = { connection: "Upgrade", upgrade: "h2c" };
    expect((await send(it[entry], undefined, { method: "POST", headers, body: "hi" })).body).toBe(
      "hi",
    );
    expect((await send(it[entry], undefined, { method: "HEAD" })).headers["content-length"]).toBe(
      "2",
    );
  });

  test("large response headers and trailers pass", async () => {
    const it = await fleet(face, (_request, response) => {
      response.setHeader("x-large", "x".repeat(60_000)).write("a");
      response.addTrailers({ "x-sum": "1" });
      response.end();
    });
    const response = await open(it[entry], undefined, { maxHeaderSize: 1 << 17 });
    await buffer(response);
    expect([response.headers["x-large"]?.length, response.trailers]).toEqual([
      60_000,
      { "x-sum": "1" },
    ]);
  });

  test("a transfer coding stays on its body", async () => {
    const headers = { "transfer-encoding": "gzip, chunked" };
    const it = await fleet(face, (_request, response) => response.writeHead(200, headers).end("z"));
    expect(await send(it[entry])).toMatchObject({ headers, body: "z" });
  });

  test("the service sees its caller leave", async () => {
    const it = await fleet(face, () => {});
    const caller = new AbortController();
    const sent = send(it[entry], undefined, { signal: caller.signal }).catch(() => "left");
    await it.world.until(() => it.seen.length === 1);
    caller.abort();
    await it.world.until(
      () =>
        it.seen[0].response.destroyed && it.a.front.stats().open + it.b.front.stats().open === 0,
    );
    expect([await sent, it.seen.length]).toEqual(["left", 1]);
  });
});

describe.each(FACES)("%s", (face) => {
  test("a forged route is refused, and is never forwarded", async () => {
    const { a, b, seen, world } = await fleet(face);
    const { epoch } = await world.claim();
    const claim = {
      "cadastre-keyspace": "kv",
      "cadastre-key": "apple",
      "cadastre-epoch": epoch,
      "cadastre-node": "a",
    };
    for (const [to, path, change] of [
      [a, "/t/pear", {}],
      [a, "/health", {}],
      [a, "/t/apple", { "cadastre-epoch": epoch + 5 }],
      [a, "/t/apple", { "cadastre-cluster": "other" }],
      [b, "/t/apple", {}],
      [b, "/t/apple", { "cadastre-node": "b" }],
    ] as const) {
      expect((await send(to, path, { headers: { ...claim, ...change } })).headers).toHaveProperty(
        "cadastre-reason",
      );
    }
    expect(seen).toEqual([]);
    expect((await send(a, undefined, { headers: claim })).status).toBe(200);
  });

  test("the repeats of routes.fetch do not reach the service", async () => {
    const { seen, world } = await fleet(face, (_request, response): unknown =>
      world.pass(6_000).then(() => response.end("once")),
    );
    const routes = await world.cadastre.routes("kv");
    const post = () =>
      routes.fetch("apple", { method: "POST", path: "/t/apple", operationId: "op" });
    expect(await (await post()).text()).toBe("once");
    await expect(post()).rejects.toMatchObject({ reason: "EXPIRED_ID", outcome: "unknown" });
    expect(seen).toHaveLength(1);
  });

  test("a keyspace with local data, or one that the node does not serve, is rejected", async () => {
    const world = await realWorld();
    await world.cadastre.ensureKeyspace("disk");
    const node = await world.join("a", { keyspaces: ["disk"], dataDir: "a" });
    const options = { ...OPTIONS, upstream: "127.0.0.1:1", memory: "keep" } as const;
    expect(() => node[face](options)).toThrow(/does not serve/);
    expect(() => node[face]({ ...options, keyspace: "disk" })).toThrow(/local data/);
  });
});

test("a caller who leaves is not logged as a failure of the owner", async () => {
  const caller = new AbortController();
  const { world } = await fleet("proxy", () => caller.abort());
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const gateway = withSockets(() => world.cluster.connect({ logger })).gateway(OPTIONS);
  await expect(
    send(await listen(http.createServer(gateway)), undefined, { signal: caller.signal }),
  ).rejects.toThrow("aborted");
  await world.pass(1_000);
  expect([logger.warn.mock.calls, gateway.stats().open]).toEqual([[], 0]);
});

test("callers cannot reach a private path", async () => {
  const { a, seen } = await fleet("proxy", undefined, { privatePath: "/hooks" });
  for (const path of ["/hooks", "/%68ooks/lost", "/HOOKS"])
    expect((await send(a, path)).status).toBe(403);
  expect(seen).toEqual([]);
});

test("a gateway serves node.http, passes its guard's rejection on, and needs a key", async () => {
  const world = await realWorld();
  const { address, server } = await listen();
  const node = await world.join("a", { address });
  const serve = node.http(({ body, key }) => `${key} ${body.length}`, { maxBodyBytes: 4 << 20 });
  server.on("request", (request, response) =>
    request.headers.authorization ? serve(request, response) : response.writeHead(401).end("who?"),
  );
  await world.grant(node);
  const gateway = await listen(http.createServer(world.cadastre.gateway(OPTIONS)));
  const put = { method: "PUT", headers: { authorization: "x" }, body: Buffer.alloc(2_000_000) };
  expect((await send(gateway, "/t/a%20b", put)).body).toBe("a b 2000000");
  expect(await send(gateway)).toMatchObject({ status: 401, body: "who?" });
  expect((await send(gateway, "/")).status).toBe(400);
});

test.each([
  ["proxy", "a"],
  ["proxy", "b"],
  ["middleware", "b"],
] as const)("%s at %s says that a response's headers are too large", async (face, entry) => {
  const large = { "x-large": "x".repeat(70_000) };
  const it = await fleet(face, (_request, response) => response.writeHead(200, large).end());
  const { body, status } = await send(it[entry], "/t/apple", { method: "POST" });
  expect([status, it.seen.length]).toEqual([502, 1]);
  expect(body).toContain("response are too large");
});
