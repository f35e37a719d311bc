// Writes at the edges of real connections: a port that closes them, and a full listen backlog.
import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { Listener } from "../../../src/cli/sidecar/listener.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { httpToSignal } from "../../../src/library/client/http-signals.ts";
import { ServicePool } from "../../../src/library/proxy/service/service-pool.ts";
import { startExchange } from "../../library/api/http/exchange.ts";
import { fleet, OPTIONS } from "../../library/api/proxy/fleet.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { holdFor, stallFor, until } from "../../kit/processes/waiting.ts";
import { nextTurn } from "../../kit/virtual/time.ts";

const ROUTED = "cadastre-node: a\r\ncadastre-keyspace: kv\r\n";

/** A connection to a port whose service never answers `/t/hang`. */
async function connection(keepAliveMs = 60_000) {
  const { a, seen } = await fleet(
    "proxy",
    ({ url }, response) => url === "/t/hang" || response.end(),
  );
  const address = await freeAddress();
  const limits = { maxConnections: 9, headerTimeoutMs: 60_000, keepAliveMs, drainMs: 20 };
  const proxy = a.node.proxy({ memory: "keep", ...OPTIONS, upstream: a.service.address });
  const listener = new Listener(proxy, { ...limits, listen: address }, undefined);
  await listener.open(() => {});
  onTestFinished(async () => void (await listener.drain()));
  const socket = connect(splitAddress(address));
  await until(() => listener.connectionCount === 1);
  const post = (key: string, isRouted = false): void => {
    const epoch = a.node.ranges()[0]?.epoch;
    const claim = `${ROUTED}cadastre-key: ${key}\r\ncadastre-epoch: ${epoch}\r\n`;
    socket.write(`POST /t/${key} HTTP/1.1\r\nhost: a\r\n${isRouted ? claim : ""}\r\n`);
  };
  return { address, listener, post, seen, socket };
}

function statusesIn(received: string): string[] {
  return received.match(/(?<=HTTP\/1.1 )\d+/g) ?? [];
}

test.each([
  ["an unused connection", undefined, false, ["408"]],
  ["a proxy's idle connection", "apple", true, ["200", "408"]],
  ["a caller's idle connection", "apple", false, ["200"]],
  ["a proxy's running write", "hang", true, []],
])(
  "a stop says 'not read' only where that helps and is true: %s",
  async (_, key, isRouted, statuses) => {
    const { address, listener, post, seen, socket } = await connection();
    if (key !== undefined) {
      post(key, isRouted);
      await until(() => (key === "hang" ? seen.length : socket.bytesRead) > 0);
    }
    const reading = text(socket);
    await listener.drain();
    const received = await reading;
    expect(statusesIn(received)).toEqual(statuses);
    const { refusal } = httpToSignal({
      address,
      mutates: true,
      body: received.split("\r\n").at(-1),
    });
    expect(refusal.reason).toBe(statuses.at(-1) === "408" ? "TRANSIENT" : "UNCERTAIN");
  },
);

test("a port that has paused beyond its keep-alive time reads before it closes", async () => {
  const { post, socket } = await connection(200);
  post("apple", true);
  await once(socket, "readable");
  await nextTurn();
  post("apple", true);
  // Node adds up to a second to the keep-alive time.
  stallFor(1_300);
  expect(statusesIn(await text(socket))).toEqual(["200", "200", "408"]);
});

/** A service with a backlog of 2, which accepts nothing until it is woken, and is slow then. */
async function sleepingService() {
  const program = `const { parentPort, workerData } = require("node:worker_threads");
    let count = 0;
    const server = require("node:http").createServer((_, response) => response.end(String(count)));
    server.on("connection", () => (count++, Atomics.wait(workerData, 0, 1, 5)));
    server.listen({ host: "127.0.0.1", port: 0, backlog: 2 }, () => {
      parentPort.postMessage(server.address().port);
      Atomics.wait(workerData, 0, 0);
    });`;
  const flag = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(program, { eval: true, workerData: flag });
  const agent = new ServicePool();
  onTestFinished(async () => void (await worker.terminate()));
  const [port] = (await once(worker, "message")) as [number];
  const wake = (): void => {
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
  };
  const request = { method: "POST", headers: ["Host", "a", "Content-Length", "1"], body: "x" };
  const post = () => startExchange(agent, `127.0.0.1:${port}`, request);
  return { post, wake, worker };
}

test("a burst passes a small backlog in order, without the requests that have ended", async () => {
  const { post, wake } = await sleepingService();
  const first = Array.from({ length: 30 }, () => post().outcome);
  const ended = post();
  await nextTurn();
  ended.exchange.abort();
  await holdFor(300);
  const last = post().outcome;
  wake();
  const answers = await Promise.all([...first, last]);
  expect([answers.every(({ head }) => head?.statusCode === 200), (await last).body]).toEqual([
    true,
    "31",
  ]);
});

test("the requests that wait for a backlog learn that the port has closed", async () => {
  const { post, worker } = await sleepingService();
  const sent = Array.from({ length: 9 }, () => post().outcome);
  await holdFor(100);
  await worker.terminate();
  expect((await Promise.all(sent)).at(-1)?.error?.code).toBe("ECONNREFUSED");
});
