// The port of a sidecar or gateway, in real time, in front of a proxy that forwards to node a.
import { once } from "node:events";
import http2 from "node:http2";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { checkPort } from "../../../src/cli/sidecar/process.ts";
import { Listener, type ListenerOptions } from "../../../src/cli/sidecar/listener.ts";
import { fleet, OPTIONS, send, webSocket } from "../../library/api/proxy/fleet.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { eventually } from "../../cli/sidecar/support.ts";
import { there } from "../../kit/there.ts";
import { holdFor, pace } from "../../kit/processes/waiting.ts";

async function setUp(options: Partial<ListenerOptions> = {}) {
  const { seen, world } = await fleet("proxy", () => {});
  const [listen, refusals] = [await freeAddress(), [] as string[]];
  const limits = { maxConnections: 99, headerTimeoutMs: 60_000, keepAliveMs: 60_000, drainMs: 20 };
  const proxy = world.cadastre.gateway(OPTIONS);
  const listener = new Listener(proxy, { ...limits, ...options, listen }, undefined);
  await listener.open((why) => refusals.push(why));
  let drained: Promise<number> | undefined;
  const drain = () => (drained ??= listener.drain());
  onTestFinished(async () => void (await drain()));
  return { drain, port: { address: listen }, refusals, seen };
}

test("a stop waits beyond the drain time for a request that another node serves", async () => {
  const { drain, port, seen } = await setUp({ drainMs: 800 });
  const sent = send(port);
  await eventually(() => expect(seen).toHaveLength(1));
  const drained = drain();
  await holdFor(2_400);
  there(seen[0]).response.end("news");
  expect([(await sent).body, await drained]).toEqual(["news", 0]);
});

test("a stop does not wait for such a request for ever", async () => {
  const { drain, port, seen } = await setUp();
  const sent = send(port).catch(({ message }: Error) => message);
  await eventually(() => expect(seen).toHaveLength(1));
  expect([await drain(), await sent]).toEqual([1, "socket hang up"]);
});

test("from the stop signal on, no WebSocket is opened, and the open ones go on", async () => {
  const stop = new AbortController();
  const { port } = await setUp({ signal: stop.signal });
  const room = await webSocket(port);
  stop.abort();
  await expect(webSocket(port)).rejects.toThrow("socket hang up");
  expect(String(await room.echo("here"))).toBe("here");
});

test("a caller that speaks HTTP/2 is reported, with what to use", async () => {
  const { port, refusals } = await setUp();
  await once(http2.connect(`http://${port.address}`), "error");
  await eventually(() => expect(refusals).toEqual([expect.stringMatching(/HTTP\/2.*routes.grpc/)]));
});

function sendRaw({ address }: { address: string }, request: string): Socket {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
  socket.write(request);
  return socket;
}

/** The status, outcome and message of one of the proxy's own errors. */
async function errorFrom(socket: Socket): Promise<string> {
  const [head = "", body = ""] = (await text(socket)).split("\r\n\r\n");
  const { error } = JSON.parse(body) as { error: { reason: string; message: string } };
  expect(head).toContain(`cadastre-reason: ${error.reason}`);
  return `${head.split(" ")[1]} ${/cadastre-outcome: (\S+)/.exec(head)?.[1]}: ${error.message}`;
}

const GET = "GET / HTTP/1.1\r\nhost: a\r\n";

test("a request that Node's server rejects gets an error that says why", async () => {
  const { port, seen } = await setUp();
  const upload = `content-length: 1000000\r\n\r\n${"x".repeat(1_000_000)}`;
  const cases: [string, RegExp][] = [
    ["GET /a?q=é HTTP/1.1\r\nhost: a\r\n\r\n", /^400 not-applied: .*ASCII; percent-encode/],
    [`PUT /é HTTP/1.1\r\nhost: a\r\n${upload}`, /^400 not-applied: .*ASCII; percent-encode/],
    [`${GET}a b: c\r\n\r\n`, /^400 not-applied: .*Invalid header token/],
    [`${GET}transfer-encoding: chunked\r\n${upload}`, /^400 not-applied: .*Content-Length/],
    [`${GET}a: ${"x".repeat(99_000)}\r\n\r\n`, /^431 not-applied: .*too large headers/],
    [`${GET}expect: more\r\n\r\n`, /^417 not-applied: .*Expect/],
    ["GET / HTTP/1.1\r\n\r\n", /^400 not-applied: .*Host/],
  ];
  for (const [request, error] of cases)
    expect(await errorFrom(sendRaw(port, request))).toMatch(error);
  expect(seen).toEqual([]);
});

test("headers that come too slowly get an error that names the flag", async () => {
  const { port } = await setUp({ headerTimeoutMs: 50 });
  expect(await errorFrom(sendRaw(port, GET))).toMatch(/^408 not-applied: .*--header-timeout/);
});

test("a body that turns invalid has an unknown outcome, and spoils no response", async () => {
  const { port, seen } = await setUp();
  const begun = "POST /t/a HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n";
  const unanswered = sendRaw(port, begun);
  await eventually(() => expect(seen).toHaveLength(1));
  unanswered.write("no size\r\n");
  expect(await errorFrom(unanswered)).toMatch(/^400 unknown: .*chunk size/);

  const answered = sendRaw(port, begun);
  await eventually(() => expect(seen).toHaveLength(2));
  there(seen[1]).response.write("half");
  await once(answered, "readable");
  answered.write("no size\r\n");
  expect(await text(answered)).toMatch(/^HTTP\/1.1 200 .*half\r\n$/s);
});

test("the check of the port at a start accepts no connection, which it could only reset", async () => {
  const address = await freeAddress();
  const dial = `const { parentPort, workerData } = require("node:worker_threads");
    const dial = () => {
      const socket = require("node:net").connect(workerData, "127.0.0.1", () => end("accepted"));
      const end = (how) => (socket.destroy(), parentPort.postMessage(how), dial());
      socket.on("error", ({ code }) => end(code));
    };
    for (let count = 0; count < 8; count++) dial();`;
  const caller = new Worker(dial, { eval: true, workerData: Number(address.split(":")[1]) });
  onTestFinished(async () => void (await caller.terminate()));
  const endings: string[] = [];
  caller.on("message", (how: string) => endings.push(how));
  while (endings.length < 5_000) await checkPort(address).then(() => pace(0));
  expect(new Set(endings)).toEqual(new Set(["ECONNREFUSED"]));
});

test("the check of the port says what is wrong, and leaves a free port free", async () => {
  const free = await freeAddress();
  const [used, number] = [(await setUp()).port.address, free.split(":")[1]];
  for (const address of [used, used.replace("127.0.0.1", "0.0.0.0")])
    await expect(checkPort(address)).rejects.toThrow("another process uses the port");
  await expect(checkPort(`192.0.2.1:${number}`)).rejects.toThrow("has no such address");
  for (const host of ["localhost", "0.0.0.0", "127.0.0.1"]) await checkPort(`${host}:${number}`);
  const server = createServer().listen(Number(number), "127.0.0.1");
  await once(server, "listening");
  server.close();
});
