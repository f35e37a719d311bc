// Our HTTP/2 session against another implementation, the nghttp2 in Node's client.
import { once } from "node:events";
import { type ClientHttp2Session, constants } from "node:http2";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { listen } from "../../../src/net/connect/listener.ts";
import { Session } from "../../../src/server/transport/http2/session.ts";
import { systemClock } from "../../../src/server/transport/system.ts";
import { rawSession } from "./crowding.ts";
import { onCleanup } from "./harness.ts";

/** The server sends back a request's body, and its headers as JSON in a trailer. */
async function startEcho() {
  const sessions: Session[] = [];
  const listener = await listen("127.0.0.1:0", (socket) => {
    const session = new Session(socket, {
      clock: systemClock,
      streamsMax: 100,
      onStream: (stream, headers) => {
        stream.respond({});
        stream.on("data", (chunk: Buffer) => stream.write(chunk)).on("end", () => stream.end());
        stream.on("wantTrailers", () => stream.sendTrailers({ seen: JSON.stringify(headers) }));
        stream.resume();
      },
    });
    sessions.push(session);
  });
  onCleanup(() => listener.stop());
  return { client: rawSession(listener.address), sessions };
}

async function echo(client: ClientHttp2Session, headers: Record<string, string>, sent?: Buffer) {
  const stream = client.request({ ":method": "POST", ...headers }).end(sent);
  const [body, [trailers]] = await Promise.all([
    buffer(stream),
    once(stream, "trailers") as Promise<[{ seen: string }]>,
  ]);
  return { body, seen: JSON.parse(trailers.seen) as unknown };
}

test("headers survive Huffman's code, both tables, eviction and continuation", async () => {
  const { client } = await startEcho();
  const all: Record<string, string>[] = [{ long: "x".repeat(40_000) }];
  for (let byte = 32; byte < 256; byte++) {
    // The short codes around the byte make Huffman's form the smaller one.
    const value = `${"e".repeat(20)}${String.fromCharCode(byte)}e`;
    if (byte !== 127) all.push({ value, [`again-${byte % 9}`]: "the same" });
  }
  for (const [key, name] of Object.entries(constants)) {
    const isSpecial = /^:|^te$|connection|keep-alive|transfer-|upgrade|http2/.test(String(name));
    if (key.startsWith("HTTP2_HEADER_") && !isSpecial) all.push({ [name]: "0" });
  }
  for (const headers of all) expect((await echo(client, headers)).seen).toMatchObject(headers);
});

test("concurrent bodies that exceed every window arrive whole", async () => {
  const { client } = await startEcho();
  const bodies = Array.from({ length: 10 }, (_, at) => Buffer.alloc(500_000, `body ${at},`));
  const echoes = bodies.map(async (sent) => (await echo(client, {}, sent)).body.equals(sent));
  expect(await Promise.all(echoes)).not.toContain(false);
});

test("pings are answered both ways, and a client may shrink its header table later", async () => {
  const { client, sessions } = await startEcho();
  await echo(client, {});
  expect(await new Promise((resolve) => client.ping(resolve))).toBeNull();
  expect(await new Promise((resolve) => sessions[0]?.ping(resolve))).toBeNull();
  await new Promise((resolve) => client.settings({ headerTableSize: 0 }, resolve));
  expect((await echo(client, { a: "b" })).seen).toMatchObject({ a: "b" });
});
