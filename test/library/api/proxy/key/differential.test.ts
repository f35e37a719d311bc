// Whatever key real parsers find in a URL that we accept is the key by which we route it.
import { IncomingMessage, type RequestListener, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { posix } from "node:path";
import { unescape } from "node:querystring";
import express from "express";
import * as fc from "fast-check";
import fastify from "fastify";
import { expect, test } from "vitest";
import { mayBeUnder } from "../../../../../src/library/request/key/path.ts";
import { keyReader, type KeySource } from "../../../../../src/library/request/key/reader.ts";

const RUNS = { numRuns: 2_000, seed: 1 };
const wordOf = (words: string) => fc.constantFrom(...words.split(" "));
const joined = (...parts: fc.Arbitrary<string>[]) =>
  fc.array(fc.tuple(...parts), { maxLength: 4 }).map((all) => all.flat().join(""));
const paths = fc
  .tuple(
    wordOf("/ /t /t/a /t/a /T/%61 /x"),
    joined(
      wordOf("/ / / / / // \\ %2F %5c ; /;"),
      wordOf("t t %74 a b . .. .. %2e .%2E ..;x a;x % %ff %C3%A9 a+b %2561 %3F %23 %3B %20 ? #"),
    ),
  )
  .map((parts) => parts.join(""));
const queries = joined(
  wordOf("t t t %74 T x x t[] t%5B0%5D [t] ?t +t x[t]"),
  wordOf("=a =a =%61 =b =a+b =%2B =%ff =% = =a=b =a?b =%C3%A9 =a,b"),
  wordOf("& & & & && ; #"),
).map((query) => `/q?${query}`);

/** What other servers and their proxies do to a path, in any selection and order. */
const rewrites = fc.shuffledSubarray<(path: string) => string>([
  (path) => path.replace(/%2f/gi, "/").replace(/%5c/gi, "\\").replace(/%2e/gi, "."),
  (path) => path.replace(/;[^/]*/g, ""),
  (path) => path.replaceAll("\\", "/"),
  (path) => path.replace(/\/+/g, "/"),
  (path) => posix.normalize(path),
  whatwgPath,
]);

let found: unknown[] = [];
const services = [
  expressApp("simple"),
  expressApp("extended"),
  await fastifyApp(false),
  await fastifyApp(true),
];

function expressApp(parser: string): RequestListener {
  return express()
    .set("query parser", parser)
    .use("/t/:key", (request, response) => (found.push(request.params["key"]), response.end()))
    .use("/q", (request, response) => (found.push(request.query["t"]), response.end()))
    .use((_request, response) => response.end())
    .use(((_error, _request, response, _next) => response.end()) as express.ErrorRequestHandler);
}

async function fastifyApp(isLax: boolean): Promise<RequestListener> {
  const routerOptions = {
    caseSensitive: !isLax,
    ignoreDuplicateSlashes: isLax,
    useSemicolonDelimiter: isLax,
  };
  const app = fastify({ routerOptions });
  for (const route of ["/t/:key", "/t/:key/*", "/q"]) {
    app.get<{ Params: { key?: string }; Querystring: { t?: unknown } }>(route, (request) =>
      found.push(request.params.key ?? request.query.t),
    );
  }
  await app.ready();
  return (request, response) => app.routing(request, response);
}

function whatwgPath(url: string): string {
  return URL.canParse(url, "http://host") ? new URL(url, "http://host").pathname : "/";
}

/** Calls the routers directly, because Fastify's `inject` would normalize the URL. */
async function keysOfServices(url: string, others: unknown[]): Promise<unknown[]> {
  found = others;
  for (const service of services) {
    const request = Object.assign(new IncomingMessage(new Socket()), { method: "GET", url });
    await new Promise((end) =>
      service(request, Object.assign(new ServerResponse(request), { end })),
    );
  }
  return found.filter((key) => key !== undefined && key !== "");
}

/** Returns whether the URL was accepted, and every service found its key. */
function expectAgreement(source: KeySource, url: string, keys: unknown[]): boolean {
  const read = keyReader(source)({} as IncomingMessage, url);
  if (!read.ok) return false;
  const ours = read.value && Buffer.from(read.value).toString();
  expect(keys.filter((key) => key !== ours)).toEqual([]);
  return keys.length > services.length;
}

test("no service reads another key from a path, or reaches a private path unnoticed", async () => {
  let agreed = 0;
  const property = fc.property(paths, rewrites, async (url, steps) => {
    const rewritten = steps.reduce((path, step) => step(path), url.replace(/[?#].*/, ""));
    const keyIn = (path: string) => unescape(/^\/(?:t|%74)\/([^/]*)/i.exec(path)?.[1] ?? "");
    const keys = await keysOfServices(url, [rewritten, whatwgPath(url)].map(keyIn));
    if (expectAgreement("/t/:key", url, keys)) agreed++;
    expect(keys.length === 0 || mayBeUnder("/t")(url)).toBe(true);
    expect(!keys.includes("b") || mayBeUnder("/t/b")(url)).toBe(true);
  });
  await fc.assert(property, RUNS);
  expect(agreed).toBeGreaterThan(RUNS.numRuns / 10);
});

test("no service reads another key from a query", async () => {
  let agreed = 0;
  const property = fc.property(queries, async (url) => {
    const keys = await keysOfServices(url, new URL(url, "http://host").searchParams.getAll("t"));
    if (expectAgreement({ query: "t" }, url, keys)) agreed++;
  });
  await fc.assert(property, RUNS);
  expect(agreed).toBeGreaterThan(RUNS.numRuns / 50);
});
