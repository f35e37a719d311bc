// `routes.request`, and the shortcuts that it shares with `routes.fetch`.
import { PassThrough, type Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { collectBody } from "../../../../src/library/http/answer.ts";
import {
  type FetchOptions,
  plainRequest,
  type PreparedRequest,
  prepareRequest,
} from "../../../../src/library/http/prepare.ts";
import { keyToBytes } from "../../../../src/common/base/key.ts";
import { Rejection } from "../../../../src/index.ts";
import { World } from "../../../kit/virtual/world.ts";

const readBody = (stream: Readable, bytesMax: number): Promise<Buffer | undefined> =>
  new Promise((resolve, reject) => collectBody(stream, bytesMax, resolve, reject));

test("it carries text and bytes there, and status, headers and body back", async () => {
  const { world, node } = await World.withNode();
  node.http(({ body, key }, { headers, method, url }) => ({
    status: 409,
    headers: { "X-Asked": `${method} ${url}`, "set-cookie": ["a=1", "b=2"] },
    body: `${key} ${String(headers["x-name"])} ${body.toString()}`,
  }));
  const kv = await world.cadastre.routes("kv");
  for (const body of ["grün", Buffer.from("grün"), new Blob(["grün"])]) {
    for (const name of ["Zoe", "Zoë"]) {
      const headers = { "X-Name": name, "Cadastre-Key": "other" };
      expect(await kv.request("é", { method: "PUT", path: "/a?b", headers, body })).toMatchObject({
        status: 409,
        headers: { "x-asked": "PUT /a?b", "set-cookie": ["a=1", "b=2"] },
        body: Buffer.from(`é ${name} grün`),
      });
    }
  }
  expect((await kv.request("é", { method: "HEAD" })).body).toEqual(Buffer.alloc(0));
});

test("it retries with the same operation id and bytes, and a repeat is replayed", async () => {
  const { world, node } = await World.withNode();
  const [bytes, seen] = [Buffer.from("red"), [] as string[]];
  node.http(({ body, operationId }) => {
    bytes.fill("x");
    if (seen.push(`${operationId} ${body.toString()}`) > 1) return body;
    throw new Rejection("TRANSIENT", "not yet");
  });
  const kv = await world.cadastre.routes("kv");
  const put = (body: Buffer) => kv.request("apple", { method: "PUT", body, operationId: "op" });
  expect([(await put(bytes)).body, (await put(Buffer.from("red"))).body].join()).toBe("red,red");
  expect(seen).toEqual(["op red", "op red"]);
});

test("it decompresses within the limit, and a handler can return its result", async () => {
  const { world, node } = await World.withNode();
  const kv = await world.cadastre.routes("kv", { maxResponseBytes: 100 });
  node.http(async ({ key }) => {
    if (key === "relay") return kv.request("100");
    return { headers: { "content-encoding": "gzip" }, body: gzipSync("x".repeat(Number(key))) };
  });
  expect((await kv.request("relay")).body.toString()).toBe("x".repeat(100));
  await expect(kv.request("101")).rejects.toThrow("raise maxResponseBytes");
});

test.each([
  [{ path: "a" }, "begin it with /"],
  [{ body: "x" }, "cannot have body"],
  [{ headers: { a: "b\r\nc: d" } }, "invalid header value"],
  [{ deadlineMs: 0 }, "deadlineMs is 0"],
  [{ operationId: "a b" }, "operation is invalid"],
  [{ signal: AbortSignal.abort() }, "cancelled"],
  [{ deadlineMs: 300 }, "within 300 ms"],
])("with %j and no handler, it rejects", async (options, message) => {
  const kv = await (await World.withNode()).world.cadastre.routes("kv");
  await expect(kv.request("apple", options)).rejects.toThrow(message);
});

test("a plain request is what the standard Request makes of its options", async () => {
  const pieces = [..."/.?#a%' \\é:@;^".split(""), "%2E", ""];
  const paths = pieces.flatMap((a) => pieces.flatMap((b) => pieces.map((c) => `/${a}${b}${c}`)));
  const names = ["a", "A", "a b", "Content-Type", "Content-Length", "constructor", "__proto__"];
  const values = ["b", " b", "b c ", "b\n", "", 1, ["b", "c"]];
  const headers = names.flatMap((name) => values.map((value) => ({ a: "1", [name]: value })));
  const cases = [
    ...paths.map((path) => ({ path })),
    ...[...headers, null, [["a", "b"]], new Headers({ a: "b" })].map((one) => ({
      method: "PUT",
      body: "",
      headers: one,
    })),
    ...["GET", "HEAD", "put", "DELETE", "TRACE"].flatMap((method) =>
      [null, "", "\ud800", Uint8Array.of(1, 2).subarray(1), Uint16Array.of(1)].map((body) => ({
        method,
        body,
      })),
    ),
  ] as FetchOptions[];
  const sent = (one?: PreparedRequest) => ({
    ...one,
    body: one?.body === undefined ? undefined : Buffer.from(one.body),
  });
  const plain = cases.filter((options) => plainRequest(options) !== undefined);
  expect(plain.length).toBeGreaterThan(100);
  for (const options of plain) {
    expect(sent(plainRequest(options))).toEqual(sent(await prepareRequest(options)));
  }
});

test("a key of any length and alphabet stands for its UTF-8 bytes", async () => {
  const unit = fc.constantFrom("a", "\x7f", "\x80", "€", "a".repeat(31));
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 5 }), (key) => {
      expect(keyToBytes(key)).toStrictEqual(new TextEncoder().encode(key));
    }),
  );
});

test("a body whose stream closes without an error, before or during the read, is broken", async () => {
  const stream = new PassThrough();
  const body = readBody(stream, 10);
  stream.write("half", () => stream.destroy());
  await expect(body).rejects.toThrow("Premature close");
  await expect(readBody(stream, 10)).rejects.toThrow("Premature close");
});
