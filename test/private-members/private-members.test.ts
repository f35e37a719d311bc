// One case for each row of docs/internals/private-members.md. The cases use Node and grpc-js
// without the product, so a failure means that the member has changed. Its row says what breaks.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as http from "node:http";
import type { Http2Server } from "node:http2";
import * as net from "node:net";
import { text } from "node:stream/consumers";
import * as tls from "node:tls";
import { fileURLToPath } from "node:url";
import * as grpc from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { isGenerated } from "../tidy/checks.ts";
import { filesUnder } from "../tidy/source.ts";
import { there } from "../kit/there.ts";
import { Pki } from "../common/tls/pki.ts";
import { type Address, bodyOf, echo, ECHO_PATH, echoServer, hidden, open } from "./support.ts";

type Method = (...args: unknown[]) => unknown;

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const GET = "GET / HTTP/1.1\r\nhost: a\r\n";
const CLOSE = "connection: close\r\n\r\n";
const UPGRADE = "connection: upgrade\r\nupgrade: other\r\n\r\n";

const probed: string[] = [];

function member(name: string, probe: () => Promise<void>): void {
  probed.push(name);
  test(name, probe);
}

const sayHi: http.RequestListener = (_request, response) => void response.end("hi");

/** Sends the text, and returns all that arrives until the server closes the connection. */
function exchange(address: Address, sent: string): Promise<string> {
  const socket = net.connect(address);
  socket.write(sent);
  return text(socket);
}

// ---- HTTP clients.

member("http.ClientRequest: new ClientRequest", async () => {
  const server = http.createServer(({ rawHeaders }, response) => response.end(rawHeaders.join()));
  const address = await open(server);
  const headers = ["Host", "a", "X", "1", "x", "2"];
  const request = new http.ClientRequest({ headers, createConnection: () => net.connect(address) });
  expect(await bodyOf(request.end())).toContain(headers.join());
});

member("http.ClientRequest: shouldKeepAlive", async () => {
  const socket = net.connect(await open(http.createServer(sayHi)));
  const headers = ["Host", "a", "Connection", "keep-alive"];
  for (const _ of [1, 2]) {
    const request = new http.ClientRequest({ headers, createConnection: () => socket });
    request.shouldKeepAlive = true;
    expect(await bodyOf(request.end())).toBe("hi");
  }
  socket.destroy();
});

member("undici: lib/dispatcher/client.js", async () => {
  const script = `
    const before = Object.getOwnPropertySymbols(globalThis).length;
    const Client = require("undici/lib/dispatcher/client.js");
    const added = Object.getOwnPropertySymbols(globalThis).length - before;
    console.log(added, Client === require("undici").Client);`;
  const child = spawn(process.execPath, ["-e", script], { cwd: ROOT, env: {} });
  expect(await text(child.stdout)).toBe("0 true\n");
});

member("ReadableStream: getOwnPropertySymbols finds kState", async () => {
  let given: unknown;
  const body = new ReadableStream({ start: (controller) => void (given = controller) });
  const key = Object.getOwnPropertySymbols(body).find((one) => one.description === "kState");
  expect(hidden(Reflect.get(body, there(key)), "controller")).toBe(given);
  await body.cancel();
});

for (const [name, chunks] of Object.entries({ _write: ["a"], _writev: ["a", "b"] })) {
  member(`net.Socket: ${name}`, async () => {
    const socket = net.connect(await open(net.createServer((far) => far.pipe(far))));
    await once(socket, "connect");
    const write = hidden(socket, name) as Method;
    let done: Method | undefined;
    Reflect.set(socket, name, (...args: unknown[]) => {
      done = args.pop() as Method;
      write.call(socket, ...args, () => {});
    });
    socket.cork();
    for (const chunk of chunks) socket.write(chunk);
    socket.uncork();
    // The socket still reads while the write's outcome is held back.
    expect(String(await once(socket, "data"))).toBe(chunks.join(""));
    there(done)(new Error("held back"));
    await expect(once(socket, "close")).rejects.toThrow("held back");
  });
}

// ---- Node's servers.

/** A request that a server has received and not answered yet. */
async function receivedRequest(headers: string = CLOSE) {
  const server = http.createServer();
  const answer = exchange(await open(server), GET + headers).catch(String);
  const [request, response] = (await once(server, "request")) as Parameters<http.RequestListener>;
  return { answer, request, response, server };
}

member("net.Socket: server", async () => {
  const { request, server } = await receivedRequest();
  expect(hidden(request.socket, "server")).toBe(server);
});

member("net.Server: _handle", async () => {
  const [server, lane] = [net.createServer(), net.createServer((far) => far.end("lane"))];
  const address = await open(server);
  const script = "process.on('message', (message, handle) => process.send(message, handle))";
  const stdio = ["ignore", "ignore", "ignore", "ipc"] as const;
  const child = spawn(process.execPath, ["-e", script], { env: {}, stdio: [...stdio] });
  onTestFinished(() => void child.kill("SIGKILL"));
  onTestFinished(() => void lane.close());
  child.send(0, there(hidden(server, "_handle")) as net.Socket);
  lane.listen((await once(child, "message"))[1]);
  server.close();
  expect(await text(net.connect(address))).toBe("lane");
});

member("http.IncomingMessage: upgrade", async () => {
  const offers: unknown[] = [];
  class Request extends http.IncomingMessage {}
  const set = (offer: unknown): number => offers.push(offer);
  Object.defineProperty(Request.prototype, "upgrade", { get: () => false, set });
  const server = http.createServer({ IncomingMessage: Request }, sayHi);
  server.on("upgrade", (_request, socket) => socket.destroy());
  const headers = { connection: "upgrade", upgrade: "h2c" };
  expect(await bodyOf(http.get({ ...(await open(server)), headers, agent: false }))).toBe("hi");
  expect(offers).toContain(true);
});

member("http.ServerResponse: assignSocket", async () => {
  const server = http.createServer();
  const answer = exchange(await open(server), GET + UPGRADE);
  const [request, socket] = (await once(server, "upgrade")) as [http.IncomingMessage, net.Socket];
  const response = new http.ServerResponse(request);
  response.assignSocket(socket);
  expect(() => new http.ServerResponse(request).assignSocket(socket)).toThrow(/assigned/);
  response.end("hi", () => socket.end());
  expect(await answer).toMatch(/^HTTP\/1.1 200 .*hi$/s);
});

member("http.ServerResponse: shouldKeepAlive", async () => {
  const { answer, response } = await receivedRequest("\r\n");
  response.shouldKeepAlive = false;
  response.end();
  expect(await answer).toContain("Connection: close");
});

member("net.Socket: _httpMessage", async () => {
  const { request, response } = await receivedRequest();
  const { socket } = request;
  expect(hidden(socket, "_httpMessage")).toBe(response);
  await once(response.end(), "close");
  expect(hidden(socket, "_httpMessage")).toBeNull();
});

member("http.ServerResponse: _headerSent", async () => {
  const { request, response } = await receivedRequest();
  const state = () => [hidden(response, "_headerSent"), request.socket.bytesWritten > 0];
  response.writeHead(200);
  expect(state()).toEqual([false, false]);
  // Node 26 holds a write back until the next tick.
  await new Promise((resolve) => response.write("hi", resolve));
  expect(state()).toEqual([true, true]);
});

member("http.ServerResponse: chunkedEncoding", async () => {
  for (const name of ["content-length", "other"]) {
    const { response } = await receivedRequest();
    expect(response.writeHead(200, [name, "1"]).chunkedEncoding).toBe(name === "other");
  }
});

member('http.Server: listeners("connection")', async () => {
  const server = http.createServer(sayHi);
  const listeners = server.listeners("connection") as Method[];
  expect(listeners).toHaveLength(1);
  const address = await open(server.removeAllListeners("connection"));
  const answer = exchange(address, GET + CLOSE);
  const [socket] = (await once(server, "connection")) as [net.Socket];
  await once(socket, "readable");
  expect(socket.bytesWritten).toBe(0);
  there(listeners[0]).call(server, socket);
  expect(await answer).toMatch(/hi$/);
});

member("http.Server: NetServer.prototype.close", async () => {
  const server = http.createServer(sayHi);
  const socket = net.connect(await open(server));
  socket.write(`${GET}\r\n`);
  await once(socket, "data");
  net.Server.prototype.close.call(server);
  expect(server.listening).toBe(false);
  socket.write(GET + CLOSE);
  expect(await text(socket)).toMatch(/hi$/);
});

member("http.Server: HPE_PAUSED_H2_UPGRADE", async () => {
  const server = http.createServer();
  const errors: unknown[] = [];
  server.on("connection", (socket) => socket.on("error", (error) => errors.push(error)));
  await exchange(await open(server), "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  expect(errors).toMatchObject([{ code: "HPE_PAUSED_H2_UPGRADE" }]);
});

member("http.Server: room for 1,000 headers", async () => {
  const server = http.createServer(({ headers }, response) => response.end(headers.connection));
  const answer = await exchange(await open(server), GET + "x: 1\r\n".repeat(998) + CLOSE);
  expect(answer).toMatch(/^HTTP\/1.1 200 .*\r\n\r\nclose$/s);
});

/** The server's end of a connection. Only the replaced context trusts the client's authority. */
async function acceptedTls(replacesContext: boolean): Promise<tls.TLSSocket> {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const files = await pki.issue("peer/1");
  const pair = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
  const secureContext = tls.createSecureContext({ ...pair, ca: pki.authority.cert });
  const server = tls.createServer({
    ...pair,
    ca: [],
    requestCert: true,
    rejectUnauthorized: false,
  });
  if (replacesContext) Object.assign(server, { _sharedCreds: secureContext });
  const client = tls.connect({ ...(await open(server)), secureContext }).on("error", () => {});
  onTestFinished(() => void client.destroy());
  const [socket] = (await once(server, "secureConnection")) as [tls.TLSSocket];
  return socket.on("error", () => {});
}

member("tls.Server: _sharedCreds", async () => {
  expect((await acceptedTls(true)).authorized).toBe(true);
});

member("tls.TLSSocket: authorizationError as a code", async () => {
  expect((await acceptedTls(false)).authorizationError).toBe("SELF_SIGNED_CERT_IN_CHAIN");
});

member("V8: --heap-growing-percent", async () => {
  const script = "v8.setFlagsFromString('--heap-growing-percent=50')";
  expect(await text(spawn(process.execPath, ["-e", script], { env: {} }).stderr)).toBe("");
});

member("Module: _compile", async () => {
  const script = `const { prototype } = require("node:module");
    const isOwn = String(prototype._compile).includes("wrapSafe(");
    const file = require.resolve("./src/cli/node-version.cjs");
    prototype._compile = function (source, name, format = "commonjs") {
      this.exports = [isOwn, source === fs.readFileSync(file, "utf8"), name === file, format];
    };
    require(file).join()`;
  const { stdout } = spawn(process.execPath, ["-p", script], { cwd: ROOT, env: {} });
  expect(await text(stdout)).toBe("true,true,true,commonjs\n");
});

member("Module: wrap", async () => {
  const script = 'require("node:module").wrap("")';
  const { stdout } = spawn(process.execPath, ["-p", script], { env: {} });
  expect(await text(stdout)).toBe(
    "(function (exports, require, module, __filename, __dirname) { \n});\n",
  );
});

// ---- grpc-js.

function http2Of(server: grpc.Server): Http2Server {
  return there([...(hidden(server, "http2Servers") as Map<Http2Server, unknown>).keys()].at(-1));
}

member("grpc-js Server: http2Servers", async () => {
  const { address, server } = await echoServer();
  const paths: unknown[] = [];
  http2Of(server).on("stream", (_stream, headers) => paths.push(headers[":path"]));
  await echo(address).answer;
  expect(paths).toEqual([ECHO_PATH]);
});

member('grpc-js Server: listeners("stream")', async () => {
  const calls: object[] = [];
  const { address, server } = await echoServer((call) => calls.push(call));
  const listeners = http2Of(server).listeners("stream") as Method[];
  expect(listeners).toHaveLength(1);
  const arrived = once(http2Of(server).removeAllListeners("stream"), "stream");
  const { answer } = echo(address);
  const [stream, headers] = (await arrived) as unknown[];
  there(listeners[0])(stream, headers);
  expect([await answer, calls.length]).toEqual(["hi", 1]);
});

member("grpc-js Server: synchronous injectConnection", async () => {
  const { address, listener, server } = await echoServer();
  const events: string[] = [];
  http2Of(server).on("session", () => events.push("session"));
  listener.on("connection", () => events.push("injected"));
  await echo(address).answer;
  expect(events).toEqual(["session", "injected"]);
});

member("grpc-js server call: stream", async () => {
  let stream: unknown;
  const { address, server } = await echoServer((call) => (stream = hidden(call, "call", "stream")));
  const [arrived] = await Promise.all([once(http2Of(server), "stream"), echo(address).answer]);
  expect(stream === arrived[0]).toBe(true);
});

member("grpc-js server call: serializeMessage", async () => {
  let seen: unknown;
  const { address } = await echoServer((call) => {
    const base = hidden(call, "call") as { serializeMessage: Method };
    const frame = base.serializeMessage.bind(base);
    base.serializeMessage = (...args) => {
      seen = [args, frame(...args)];
      return frame(Buffer.from("replaced"));
    };
  });
  expect(await echo(address).answer).toBe("replaced");
  expect(seen).toEqual([[Buffer.from("hi")], Buffer.from("\0\0\0\0\x02hi")]);
});

/** Plaintext credentials that note their sockets. With `problem`, every handshake fails. */
class NotingCredentials extends grpc.ChannelCredentials {
  readonly sockets: net.Socket[] = [];
  isSecure = false;
  isEqual = false;
  problem: Error | undefined;

  _isSecure(): boolean {
    return this.isSecure;
  }

  _equals(): boolean {
    return this.isEqual;
  }

  _createSecureConnector(
    ...args: Parameters<grpc.ChannelCredentials["_createSecureConnector"]>
  ): grpc.experimental.SecureConnector {
    const inner = grpc.credentials.createInsecure()._createSecureConnector(...args);
    const connect: typeof inner.connect = (socket) => {
      this.sockets.push(socket.on("error", () => {}));
      return this.problem ? Promise.reject(this.problem) : inner.connect(socket);
    };
    return { ...inner, connect };
  }
}

async function unsentCall(): Promise<ReturnType<typeof echo>> {
  const credentials = Object.assign(new NotingCredentials(), { problem: new Error("no luck") });
  return echo((await echoServer()).address, credentials);
}

member("grpc-js client call: getAuthContext of an unsent call", async () => {
  const { address, server } = await echoServer();
  // The connection breaks when the call has arrived.
  http2Of(server)
    .removeAllListeners("stream")
    .on("stream", (stream) => setImmediate(() => stream.session?.destroy()));
  const [sent, unsent] = [echo(address), await unsentCall()];
  await Promise.all([sent.answer, unsent.answer]);
  expect([sent.call.getAuthContext(), unsent.call.getAuthContext()]).toEqual([{}, null]);
});

member("grpc-js client call: No connection established", async () => {
  const { answer } = await unsentCall();
  expect(await answer).toMatch(
    /^No connection established\. Last error: (Error: )?no luck\.? Resolution note:/,
  );
});

member("grpc-js client call: Channel closed before call started", async () => {
  const { port } = (await echoServer()).address;
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  const failed = new Promise((resolve) => {
    client.makeUnaryRequest(ECHO_PATH, same, same, Buffer.alloc(0), resolve);
  });
  client.close();
  expect(await failed).toMatchObject({ details: "Channel closed before call started" });
  // The channel's address arrives in the next turn, and revives it.
  setImmediate(() => client.close());
});

member("grpc-js resolver: signal of an address", async () => {
  const stop = new AbortController();
  const addresses = [{ ...(await echoServer()).address, signal: stop.signal }];
  class Resolver {
    static getDefaultAuthority = (): string => "a";
    constructor(_: unknown, listener: grpc.experimental.ResolverListener) {
      setImmediate(() => listener({ ok: true, value: [{ addresses }] }, {}, null, ""));
    }
    updateResolution(): void {}
    destroy(): void {}
  }
  grpc.experimental.registerResolver("signalling", Resolver);
  const credentials = new NotingCredentials();
  const client = new grpc.Client("signalling:a", credentials);
  onTestFinished(() => client.close());
  await new Promise((resolve) => client.waitForReady(Infinity, resolve));
  stop.abort();
  expect(credentials.sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
});

member("grpc-js ChannelCredentials: _createSecureConnector", async () => {
  const credentials = new NotingCredentials();
  expect(await echo((await echoServer()).address, credentials).answer).toBe("hi");
  expect(credentials.sockets.map(({ bytesRead }) => bytesRead > 0)).toEqual([true]);
});

member("grpc-js ChannelCredentials: _isSecure", async () => {
  const credentials = new NotingCredentials();
  const compose = () => credentials.compose(grpc.CallCredentials.createEmpty());
  expect(compose).toThrow("insecure");
  credentials.isSecure = true;
  expect(await echo((await echoServer()).address, compose()).answer).toBe("hi");
});

member("grpc-js ChannelCredentials: _equals", async () => {
  const { address } = await echoServer();
  const credentials = new NotingCredentials();
  const connections: number[] = [];
  for (const isEqual of [false, true, false]) {
    await echo(address, Object.assign(credentials, { isEqual })).answer;
    connections.push(credentials.sockets.length);
  }
  expect(connections).toEqual([1, 1, 2]);
});

// ---- The list itself.

const PRIVATE_USE = new RegExp(
  [
    // A leading underscore in a property access, a string, an object's first key or a method.
    String.raw`(?<=[\w)\]?\s]\.|"|\{ |\{ readonly )_[a-z]\w+`,
    String.raw`(?<=^ +)_[a-z]\w+(?=\()`,
    String.raw`getOwnPropertySymbols|process\.binding`,
    String.raw`(?<=(?:from |import\()")[@\w][^"]*/(?:build|dist|lib|src)/[^"]*`,
  ].join("|"),
  "gm",
);
/** These are the documented method of a stream of our own, and the suffix of a metric's name. */
const NOT_PRIVATE = new Set(["_read", "_total"]);

const read = (file: string): string => readFileSync(`${ROOT}/${file}`, "utf8");
const quoted = (cell: string): string[] => cell.split("`").filter((_part, at) => at % 2 === 1);
const rows = read("docs/internals/private-members.md")
  .split("\n")
  .filter((line) => line.startsWith("| ") && line.includes("`"))
  .map((line) => {
    const [owner, what = "", files = ""] = line.slice(2).split(" | ");
    const uses = quoted(files).map((file) => [`src/${file}`, there(quoted(what)[0])] as const);
    return { name: `${owner}: ${what.replaceAll("`", "")}`, uses };
  });
const listed = rows.flatMap(({ uses }) => uses);

test("the list and the cases name the same members", () => {
  expect(new Set(rows.map(({ name }) => name))).toEqual(new Set(probed));
});

test("each listed file still names its member", () => {
  const isNamed = (file: string, name: string): boolean =>
    new RegExp(`(?<!\\w)${name.replaceAll(/[.()]/g, "\\$&")}(?!\\w)`).test(read(file));
  expect(listed.filter(([file, name]) => !isNamed(file, name))).toEqual([]);
});

test("src has no obvious private use that is not listed", () => {
  const known = new Set(listed.map((use) => use.join(": ")));
  const found = filesUnder(ROOT, "src")
    .filter((file) => /\.(tsx?|mjs|cjs)$/.test(file) && !isGenerated(file))
    .flatMap((file) =>
      (read(file).match(PRIVATE_USE) ?? [])
        .filter((name) => !NOT_PRIVATE.has(name))
        .map((name) => `${file}: ${name}`),
    );
  expect(found.filter((use) => !known.has(use))).toEqual([]);
});
