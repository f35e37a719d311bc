// The HTTP client against a server on bare sockets: what `node:http` accepted must pass, although
// undici by itself would reject it or read it differently.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import http, { get, type IncomingMessage } from "node:http";
import { createRequire, syncBuiltinESMExports } from "node:module";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { Pool } from "../../../../src/library/http-client/pool.ts";
import type { BodySink } from "../../../../src/library/http-client/types.ts";
import { latch, nextTurn } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { type Sending, startExchange } from "./exchange.ts";

const OK = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nhi";
const interim = (status: number) => `HTTP/1.1 ${status} Wait\r\n\r\n`;
const CHUNKED = ["Host", "a", "Transfer-Encoding", "chunked"];

/** `answer` is called for each chunk that arrives. `received` has the text of each connection. */
async function setUp(answer: string | ((socket: Socket, text: string) => unknown) = OK) {
  const pool = new Pool({ idleMs: 60_000 });
  const [received, accepted, dialled]: [string[], Socket[], Duplex[]] = [[], [], []];
  const server = createServer((socket) => {
    const at = accepted.push(socket) - 1;
    socket.setEncoding("latin1").on("error", () => {});
    socket.on("data", (text: string) => {
      received[at] = (received[at] ?? "") + text;
      if (typeof answer === "string") socket.write(answer, "latin1");
      else answer(socket, text);
    });
  });
  const dial = pool.dial.bind(pool);
  pool.dial = (given) =>
    dial({ ...given, onSocket: (socket) => (dialled.push(socket), given.onSocket(socket)) });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    pool.destroy();
    server.close();
    for (const socket of accepted) socket.destroy();
    vi.useRealTimers();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const start = (sending?: Sending) => startExchange(pool, address, sending);
  const ask = (sending?: Sending) => start(sending).outcome;
  return { accepted, address, ask, dialled, pool, received, start };
}

test.each([
  [
    "X: 1",
    "x: 2 \t",
    "ETag: a",
    "etag: b",
    "Cookie: a",
    "cookie: b",
    "Set-Cookie: a",
    "set-cookie: b",
  ],
  ["X: 1"],
  ["X: 1 \t"],
  ["Set-Cookie: a"],
])("a response's headers are those that node:http gives, with %s and so on", async (...lines) => {
  const more = ["Empty:", "constructor: \xe9", "content-length: 0"];
  const status = Buffer.from("HTTP/1.1 200 Très bien").toString("latin1");
  const { address, ask } = await setUp([status, ...lines, ...more, "", ""].join("\r\n"));
  const request = get(`http://${address}`, { agent: false });
  const [expected] = (await once(request, "response")) as [IncomingMessage];
  const { head } = await ask();
  for (const part of ["headers", "rawHeaders", "statusCode", "statusMessage"] as const)
    expect(head?.[part]).toEqual(expected[part]);
});

test.each<[string, Sending, string]>([
  ["OPTIONS *", { method: "OPTIONS", path: "*" }, "OPTIONS * HTTP/1.1"],
  ["an odd URL", { path: "HTTP://a/b" }, "GET HTTP://a/b HTTP/1.1"],
  ["an odd host", { headers: ["Host", "[a"] }, "Host: [a"],
  ["Expect", { headers: ["Host", "a", "expect", "100-continue"] }, "expect: 100-continue"],
  ["Keep-Alive", { headers: ["Host", "a", "keep-alive", "5"] }, "keep-alive: 5"],
  ["a coding", { headers: ["Host", "a", "Transfer-Encoding", "gzip, chunked"] }, "gzip, chunked"],
])("a request with %s is sent once, as it is", async (_, sending, line) => {
  const { ask, received } = await setUp();
  expect(await ask(sending)).toMatchObject({ body: "hi" });
  expect(received).toEqual([expect.stringContaining(`${line}\r\n`)]);
});

test.each(["GET", "DELETE", "MKCOL", "POST"])("%s keeps a length of 0", async (method) => {
  const { ask, received } = await setUp();
  for (const _ of [1, 2]) await ask({ method, headers: ["Host", "a", "Content-Length", "0"] });
  expect(received.map((text) => text.match(/content-length: 0\r\n/gi)?.length)).toEqual([2]);
});

test("a response can be resumed while another is being read", async () => {
  const { ask, start } = await setUp(
    "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
  );
  const paused = latch();
  const first = start({ handler: { onData: () => (paused.open(), false) } });
  await paused.opened;
  const second = await ask({ handler: { onData: () => (first.exchange.resume(), true) } });
  expect([await first.outcome, second]).toMatchObject([{ trailers: [] }, { trailers: [] }]);
});

test("a header that is not valid HTTP throws, and nothing is dialled", async () => {
  const { dialled, start } = await setUp();
  expect(() => start({ headers: ["Host", "a", "x", "1\r\ny: 2"] })).toThrow(TypeError);
  expect(dialled).toEqual([]);
});

test.each([
  ["status 100 that nobody asked for", `HTTP/1.1 100 Continue\r\n\r\n${OK}`, 200],
  ["status 100 after others", `${[102, 100, 100].map(interim).join("")}${OK}`, 200],
  ["status 304 with a length", "HTTP/1.1 304 Same\r\ncontent-length: 9\r\n\r\n", 304],
])("a response with %s passes", async (_, answer, statusCode) => {
  const { ask } = await setUp(answer);
  expect(await ask()).toMatchObject({ head: { statusCode }, trailers: [] });
});

test("a body that looks like status 100 is left alone", async () => {
  const { accepted, start } = await setUp("HTTP/1.1 200 OK\r\n\r\na");
  const onData = (): boolean => !accepted[0]?.writable || !!accepted[0].end("HTTP/1.1 100");
  expect((await start({ handler: { onData } }).outcome).body).toBe("aHTTP/1.1 100");
});

test.each<[string, (it: Awaited<ReturnType<typeof setUp>>) => unknown]>([
  ["a reset", ({ accepted }) => accepted[0]?.resetAndDestroy()],
  ["the end of the pool", ({ pool }) => pool.destroy()],
])("%s does not complete a body without a length", async (_, cut) => {
  const [it, begun] = [await setUp("HTTP/1.1 200 OK\r\n\r\nhalf"), latch()];
  const outcome = it.ask({ handler: { onData: () => (begun.open(), true) } });
  await begun.opened;
  cut(it);
  expect(await outcome).toMatchObject({ body: "half", error: { code: "ECONNRESET" } });
});

test("a slow reader gets a whole response whose connection has closed since", async () => {
  const { ask } = await setUp((socket) => socket.end(OK));
  expect(await ask({ handler: { onData: () => false } })).toEqual(
    expect.objectContaining({ body: "hi", trailers: [] }),
  );
});

test("a response is held back until it is resumed, and ends with its trailers", async () => {
  const head = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
  const { start } = await setUp(`${head}1\r\na\r\n1\r\nb\r\n0\r\nSum: 2\r\n\r\n`);
  const [chunks, begun] = [[] as string[], latch()];
  const onData = (chunk: Buffer): boolean => (begun.open(), chunks.push(String(chunk)) > 1);
  const { exchange, outcome } = start({ handler: { onData } });
  await begun.opened;
  await nextTurn();
  expect(chunks).toEqual(["a"]);
  exchange.resume();
  expect(await outcome).toMatchObject({ body: "ab", trailers: ["Sum", "2"] });
});

test("a GET whose reused connection breaks counts as sent, and is not sent again", async () => {
  const { ask, dialled } = await setUp((socket, text) =>
    text.includes("/break") ? socket.destroy() : socket.write(OK),
  );
  await ask();
  expect(await ask({ path: "/break" })).toMatchObject({
    isSent: true,
    error: { code: "ECONNRESET" },
  });
  await nextTurn();
  expect(dialled).toHaveLength(1);
});

test.each([
  ["undici", () => {}],
  ["node:http", fakeTimers],
])("with %s, a request whose idle connection closes first takes a new one", async (_, choose) => {
  const { ask, dialled, received } = await setUp();
  choose();
  await ask();
  const outcome = ask({ method: "POST", path: "/second" });
  dialled[0]?.destroy();
  expect(await outcome).toMatchObject({ body: "hi" });
  expect(received.map((text) => text.includes("/second"))).toEqual([false, true]);
});

test.each(["/", "*"])(
  "a request for %s that is aborted at the last moment is not sent",
  async (path) => {
    const { ask, received, start } = await setUp();
    const aborted = latch();
    const onSending = (): void => (exchange.abort(), aborted.open());
    const { exchange } = start({ path, method: "OPTIONS", handler: { onSending } });
    await aborted.opened;
    await ask();
    expect(received.join()).not.toContain("OPTIONS");
  },
);

test("a HEAD and a DELETE with a body leave their connection open", async () => {
  const { ask, dialled } = await setUp("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
  for (const sending of [{ method: "HEAD" }, { method: "DELETE", body: "x" }, {}])
    await ask(sending);
  expect(dialled).toHaveLength(1);
});

test("headers go ahead of a body that does not begin, and none of the body is lost", async () => {
  const { ask, dialled, received } = await setUp((socket, text) => {
    if (text.endsWith("0\r\n\r\n")) socket.write(OK);
    else if (text.includes("POST")) there(upload).end();
  });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  let upload: BodySink | undefined;
  const sending = latch();
  const onSending = (sink: BodySink | undefined): void => {
    upload ??= sink;
    sink?.write(Buffer.alloc(0));
    sending.open();
  };
  const handler = { onSending };
  const outcome = ask({ method: "POST", headers: CHUNKED, isStreamed: true, handler });
  await sending.opened;
  vi.advanceTimersByTime(100);
  // The request is between two connections now.
  expect(dialled).toHaveLength(2);
  there(upload).write(Buffer.from("early"));
  expect(await outcome).toMatchObject({ body: "hi" });
  expect(received.join("")).toMatch(/^POST .*\r\n\r\n5\r\nearly\r\n0\r\n\r\n$/s);
});

test("the bytes of a WebSocket count as signs of life", async () => {
  const upgrade = "HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n";
  const [{ accepted, dialled, start }, upgraded] = [await setUp(upgrade), latch()];
  const { exchange } = start({ isUpgrade: true, handler: { onUpgrade: upgraded.open } });
  await upgraded.opened;
  accepted[0]?.end("frame");
  await once(there(dialled[0]).resume(), "end");
  expect(exchange.bytesRead).toBe(`${upgrade}frame`.length);
});

test("a request may wait an hour for its headers, and another for its body", async () => {
  const load = createRequire(import.meta.url);
  const timers = load("undici/lib/util/timers.js") as { tick(ms: number): void };
  // undici starts a timer at one tick, and runs it at a later one.
  const passAnHour = (): void => [0, 3_600_000].forEach((ms) => timers.tick(ms));
  const [arrived, begun] = [latch(), latch()];
  const { accepted, ask } = await setUp(arrived.open);
  const outcome = ask({ handler: { onData: () => (begun.open(), true) } });
  await arrived.opened;
  passAnHour();
  accepted[0]?.write(OK.slice(0, -1));
  await Promise.race([begun.opened, outcome]);
  passAnHour();
  accepted[0]?.write(OK.slice(-1));
  expect(await outcome).toMatchObject({ body: "hi" });
});

test("the header that a tracing agent adds replaces ours", async () => {
  const { ask, received } = await setUp();
  const trace = (message: unknown): void =>
    (message as { request: { addHeader(name: string, value: string): void } }).request.addHeader(
      "traceparent",
      "theirs",
    );
  subscribe("undici:request:create", trace);
  onTestFinished(() => void unsubscribe("undici:request:create", trace));
  await ask({ headers: ["Host", "a", "Traceparent", "ours", "x", "1", "x", "2"] });
  expect(received[0]).toMatch(/keep-alive\r\nx: 1\r\nx: 2\r\ntraceparent: theirs\r\n\r\n$/);
});

/** undici cannot run then, so `node:http` sends every request. */
function fakeTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "queueMicrotask"] });
}

test("requests go on when the timers are faked, and when they are real again", async () => {
  const { ask, dialled } = await setUp();
  for (const change of [() => {}, fakeTimers, () => vi.useRealTimers()]) {
    change();
    for (const _ of [1, 2, 3]) expect(await ask()).toMatchObject({ body: "hi" });
  }
  expect(dialled.map(({ destroyed }) => destroyed)).toEqual([true, true, false]);
});

test("without undici, a connection gathers no listeners, and a POST states its length", async () => {
  const { ask, dialled, received } = await setUp();
  const listenersAfterPost = async (): Promise<number[]> => {
    await ask({ method: "POST" });
    const socket = there(dialled[0]);
    return ["data", "end", "error", "close", "drain"].map((name) => socket.listenerCount(name));
  };
  fakeTimers();
  expect(await listenersAfterPost()).toEqual(await listenersAfterPost());
  const sent = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: keep-alive\r\n\r\n";
  expect(received).toEqual([sent + sent]);
});

test("without undici, a response that comes before the body's end closes its connection", async () => {
  const { ask, dialled } = await setUp();
  fakeTimers();
  expect(await ask({ method: "PUT", headers: CHUNKED, isStreamed: true })).toMatchObject({
    body: "hi",
  });
  expect(dialled[0]?.destroyed).toBe(true);
});

test("a refused WebSocket handshake leaves no connection to use again", async () => {
  const { ask, dialled } = await setUp();
  await ask({ isUpgrade: true, headers: ["Host", "a", "Connection", "Upgrade"] });
  expect(dialled[0]?.destroyed).toBe(true);
});

test("a tool that has replaced http.ClientRequest does not get our requests", async () => {
  const { ask } = await setUp();
  const { ClientRequest } = http;
  const construct = (): never => {
    throw new Error("intercepted");
  };
  // nock puts a subclass there, and msw a proxy.
  class Subclass extends (new Proxy(ClientRequest, { construct })) {}
  const replace = (value: unknown): void => {
    Reflect.set(http, "ClientRequest", value);
    syncBuiltinESMExports();
  };
  onTestFinished(() => replace(ClientRequest));
  for (const replacement of [Subclass, Object.getPrototypeOf(Subclass)]) {
    replace(replacement);
    expect(await ask({ method: "OPTIONS", path: "*" })).toMatchObject({ body: "hi" });
  }
});
