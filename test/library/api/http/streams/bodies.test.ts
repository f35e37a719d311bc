// `routes.fetch` with `stream: true`: what arrives, when, and how each side ends the other.
import { Readable } from "node:stream";
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";
import Fastify from "fastify";
import { describe, expect, test } from "vitest";
import {
  type HttpHandler,
  type HttpResult,
  RouteError,
  type StorageNode,
} from "../../../../../src/index.ts";
import { World } from "../../../../kit/virtual/world.ts";
import { there } from "../../../../kit/there.ts";
import { processWarnings } from "../../../../kit/warnings.ts";
import { flood, reading, Source, sources, STREAM } from "./source.ts";

type Handler = HttpHandler<unknown, HttpResult>;

const ADAPTERS: Record<string, (node: StorageNode, handler: Handler) => unknown> = {
  http: (node, handler) => node.http(handler),
  fastify: (node, handler) => Fastify().register(node.fastify(handler)).ready(),
};

async function serving(handler: Handler, adapter = "http") {
  const { world, node } = await World.withNode();
  const warnings: string[] = [];
  node.on("warning", ({ message }) => warnings.push(message));
  await ADAPTERS[adapter](node, handler);
  return { world, node, warnings, kv: await world.cadastre.routes("kv", { maxResponseBytes: 99 }) };
}

describe.each(Object.keys(ADAPTERS))("from node.%s", (adapter) => {
  test("the call returns at the headers, and pieces come long after its deadline", async () => {
    const { all, handler } = sources({ "x-kind": "tokens" });
    const { kv, world, warnings } = await serving(handler, adapter);
    const response = await kv.fetch("k", { ...STREAM, deadlineMs: 500 });
    expect(response.headers.get("x-kind")).toBe("tokens");
    const seen = reading(response);
    for (const piece of ["grün ", Buffer.alloc(0), Buffer.alloc(100, "x")]) {
      await world.pass(4_000);
      all[0].push(piece);
    }
    await world.pass(100);
    expect(seen).toEqual({ text: `grün ${"x".repeat(100)}` });
    all[0].end();
    await world.until(() => seen.end === "complete");
    expect([all.length, warnings]).toEqual([1, []]);
  });

  test("a reader that falls behind holds the handler back", async () => {
    const { state, body } = flood();
    const { kv, world } = await serving(() => new Response(body), adapter);
    const reader = (await kv.fetch("k", STREAM)).body?.getReader();
    await world.pass(5_000);
    expect(state.pulls).toBeLessThan(32);
    let bytes = 0;
    while (bytes < 100 * 65_536)
      bytes += Buffer.byteLength((await reader?.read())?.value as Buffer);
    await world.pass(1_000);
    expect(state.pulls).toBeLessThan(132);
    await reader?.cancel();
    await world.until(() => state.isCancelled);
  });

  test("a body that fails reaches the caller as far as it came, and then an error", async () => {
    const { all, handler } = sources();
    const { kv, world, warnings } = await serving(handler, adapter);
    const response = await kv.fetch("k", { ...STREAM, method: "POST" });
    all[0].push("half");
    await world.pass(100);
    all[0].fail("the model has gone");
    await world.pass(100);
    const seen = reading(response);
    await world.until(() => seen.end !== undefined);
    const error = { advice: "check", outcome: "unknown", reason: "UNCERTAIN" };
    expect(seen).toMatchObject({ text: "half", end: error });
    expect(String(seen.end)).toContain("broke off after 4 bytes");
    expect([all.length, warnings]).toEqual([1, ["the model has gone"]]);
  });

  test("a body that fails at once is not run again", async () => {
    let runs = 0;
    const pull = (): never => {
      throw new Error("no such file");
    };
    const { kv } = await serving(
      () => (runs++, new Response(new ReadableStream({ pull }))),
      adapter,
    );
    await expect((await kv.fetch("k", STREAM)).text()).rejects.toThrow("broke off after 0 bytes");
    expect(runs).toBe(1);
  });

  test.each([
    { pieces: ["abc", "d"], end: "complete", text: "abcd", warning: undefined },
    { pieces: ["abc"], end: { advice: "retry" }, text: "abc", warning: "shorter" },
    { pieces: ["abc", "d", "e"], end: { advice: "retry" }, text: "abc", warning: "longer" },
  ])("with a content-length of 4, $pieces end as $end", async ({ end, pieces, text, warning }) => {
    const { all, handler } = sources({ "content-length": "4" });
    const { kv, world, warnings } = await serving(handler, adapter);
    const response = await kv.fetch("k", STREAM);
    expect(response.headers.get("content-length")).toBe("4");
    const seen = reading(response);
    for (const piece of pieces) {
      all[0].push(piece);
      await world.pass(50);
    }
    all[0].end();
    await world.until(() => seen.end !== undefined);
    expect(seen).toMatchObject({ text, end });
    expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
  });
});

test.each(["signal", "routes.close", "cadastre.close"])("%s ends both sides", async (how) => {
  const { all, handler } = sources();
  const { world } = await serving(handler);
  const caller = world.cluster.connect();
  const kv = await caller.routes("kv");
  const abort = new AbortController();
  const seen = reading(await kv.fetch("k", { ...STREAM, signal: abort.signal }));
  if (how === "signal") abort.abort();
  else await (how === "routes.close" ? kv : caller).close();
  await world.until(() => all[0].isCancelled && seen.end !== undefined);
  expect(seen.end).toBeInstanceOf(how === "signal" ? DOMException : RouteError);
});

test("a caller that aborts before the headers leaves no stream behind", async () => {
  const { all, handler } = sources();
  const { kv, world } = await serving(async () => (await world.pass(500), handler()));
  const abort = new AbortController();
  world.clock.after(100, () => abort.abort());
  await expect(kv.fetch("k", { ...STREAM, signal: abort.signal })).rejects.toThrow("cancelled");
  await world.until(() => all[0]?.isCancelled);
});

test("a reader can bring its own buffer, as with the global fetch", async () => {
  const { kv } = await serving(() => new Response("abcde"));
  const reader = there((await kv.fetch("k", STREAM)).body).getReader({ mode: "byob" });
  const read = async () =>
    Buffer.from((await reader.read(new Uint8Array(3))).value ?? []).toString();
  expect([await read(), await read(), await read()]).toEqual(["abc", "de", ""]);
});

test("results that are no stream come as they do without the option", async () => {
  const source = new Source();
  const results: Record<string, HttpResult> = {
    text: "plain",
    empty: new Response(null, { status: 204 }),
    head: new Response(source.body, { headers: { "content-length": "7" } }),
  };
  const { kv, world } = await serving(({ key }) => results[key]);
  expect(await (await kv.fetch("text", STREAM)).text()).toBe("plain");
  expect(await kv.fetch("empty", STREAM)).toMatchObject({ status: 204, body: null });
  const head = await kv.fetch("head", { ...STREAM, method: "HEAD" });
  expect(head.headers.get("content-length")).toBe("7");
  await world.until(() => source.isCancelled);
});

test.each(["GET", "HEAD"])("a Node stream that a %s never reads is closed", async (method) => {
  const source = Readable.from(["never sent", "nor this"]);
  const { kv, world } = await serving(async () => (await world.pass(500), new Response(source)));
  const deadlineMs = method === "GET" ? 100 : 1_000;
  await kv.fetch("k", { ...STREAM, method, deadlineMs }).catch(() => {});
  await world.until(() => source.destroyed);
});

test.each(["GET", "HEAD"])(
  "a Node stream that fails before a %s reads it is heard",
  async (method) => {
    const source = new Readable({ read: () => {} });
    const { kv, world } = await serving(async () => (await world.pass(500), new Response(source)));
    const deadlineMs = method === "GET" ? 100 : 1_000;
    await kv.fetch("k", { ...STREAM, method, deadlineMs }).catch(() => {});
    await world.pass(1_000);
    expect(() => source.emit("error", new Error("no such file"))).not.toThrow();
  },
);

test("only routes.fetch asks for a stream, whatever headers a handler copies", async () => {
  const warnings = processWarnings();
  const { kv } = await serving(() => new Response("whole"));
  const options = { method: "PUT", operationId: "op", headers: { "cadastre-stream": "1" } };
  for (let round = 0; round < 2; round++)
    expect(String((await kv.request("k", { ...options, ...STREAM })).body)).toBe("whole");
  expect(warnings.join()).toContain("routes.request ignores the option stream");
});

describe.each([
  ["gzip", gzipSync],
  ["br", brotliCompressSync],
  ["deflate", deflateSync],
  ["deflate", deflateRawSync],
  ["gzip, br", (text: string) => brotliCompressSync(gzipSync(text))],
])("with the coding %s (%#)", (coding, compress) => {
  const text = Array.from({ length: 50_000 }, (_, at) => at).join();
  const packed = compress(text);
  // A decoder ends by itself where the padding begins.
  const padded = Buffer.concat([packed, Buffer.alloc(4)]);

  test("the body is decoded, also for a handler that passes it on", async () => {
    const { kv } = await serving(({ key }) =>
      key === "relay"
        ? kv.fetch("k", STREAM)
        : new Response(packed, { headers: { "content-encoding": coding } }),
    );
    expect(await (await kv.fetch("k", STREAM)).text()).toBe(text);
    expect(await (await kv.fetch("relay", STREAM)).text()).toBe(text);
  });

  test("padding after the data is ignored", async () => {
    const { kv } = await serving(
      () => new Response(padded, { headers: { "content-encoding": coding } }),
    );
    expect(await (await kv.fetch("k", STREAM)).text()).toBe(text);
  });

  test.each(["is cut short", "breaks after padding"])("a body that %s fails", async (fault) => {
    const { all, handler } = sources({ "content-encoding": coding });
    const { kv, world } = await serving(handler);
    const seen = reading(await kv.fetch("k", STREAM));
    all[0].push(fault === "is cut short" ? packed.subarray(0, -9) : padded);
    await world.until(() => fault === "is cut short" || seen.text === text);
    await world.pass(1_000);
    if (fault === "is cut short") all[0].end();
    else all[0].fail("gone");
    await world.until(() => seen.end !== undefined);
    expect(seen.end).toBeInstanceOf(RouteError);
  });
});

test("a caller that leaves a compressed stream cancels it", async () => {
  const { all, handler } = sources({ "content-encoding": "gzip" });
  const { kv, world } = await serving(handler);
  const reader = (await kv.fetch("k", STREAM)).body?.getReader();
  all[0].push(gzipSync("x".repeat(1_000_000)));
  await reader?.read();
  await reader?.cancel();
  await world.until(() => all[0].isCancelled);
});
