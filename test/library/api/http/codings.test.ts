// A handler that returns a fetched Response labels its body rightly, whichever codings its `fetch`
// decodes.
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { brotliCompressSync, deflateSync, gzipSync, zstdCompressSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { isDecoded } from "../../../../src/library/http/decode.ts";
import { toWebResponse } from "../../../../src/library/http/received.ts";
import { resultToResponse } from "../../../../src/library/http/response.ts";

const ENCODERS: Record<string, (bytes: Buffer) => Buffer> = {
  gzip: gzipSync,
  "x-gzip": gzipSync,
  deflate: deflateSync,
  br: brotliCompressSync,
  zstd: zstdCompressSync,
  ZSTD: zstdCompressSync,
  unknown: (bytes) => Buffer.from(bytes.toString("hex")),
};
const TEXT = Buffer.from("hello");
const relay = async (response: Response, method = "GET") =>
  resultToResponse(response, {
    method,
    delivery: { streaming: undefined, whenUnwanted: () => () => {} },
    onBytes: () => {},
    warn: () => expect.unreachable(),
    warnOnce: () => expect.unreachable(),
  });

test.each([...Object.keys(ENCODERS), "gzip, zstd", "zstd, br", "unknown, zstd", "br, unknown"])(
  "%s stays in the headers only if it stays on the body",
  async (encoding) => {
    // The content is itself a zstd file, so its first bytes do not show whether it was decoded.
    const content = zstdCompressSync(TEXT);
    const sent = encoding.split(", ").reduce((bytes, name) => ENCODERS[name](bytes), content);
    const headers = { "content-encoding": encoding, "content-length": String(sent.length) };
    const server = createServer((_, response) => response.writeHead(200, headers).end(sent));
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const got = await relay(await fetch(url));
    const isLabelled = "content-encoding" in got.headers;
    expect(Buffer.from(got.body)).toEqual(isLabelled ? sent : content);
    const head = await relay(await fetch(url, { method: "HEAD" }), "HEAD");
    for (const name of Object.keys(headers)) expect(name in head.headers, name).toBe(isLabelled);
  },
);

test("the zstd response of another fetch is judged by its first bytes", () => {
  const foreign = {
    type: "basic",
    headers: new Headers({ "content-encoding": "zstd" }),
  } as Response;
  expect([isDecoded(foreign, TEXT), isDecoded(foreign, zstdCompressSync(TEXT))]).toEqual([
    true,
    false,
  ]);
});

test.each([true, false])("a clone of a routed response knows that decoded is %s", async (is) => {
  const head = { statusCode: 200, rawHeaders: ["content-encoding", "gzip"] } as IncomingMessage;
  const { headers } = await relay(toWebResponse(head, TEXT, is).clone().clone());
  expect("content-encoding" in headers).toBe(!is);
});
