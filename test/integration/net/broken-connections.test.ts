import { afterEach, expect, test, vi } from "vitest";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { quietWindow } from "../../kit/processes/waiting.ts";
import {
  closeAll,
  closeWithin,
  connected,
  heartbeat,
  id,
  peerList,
  type Proxy,
  realTimers,
  settled,
  startPair,
  startProxy,
  startServer,
  timedBy,
  until,
} from "./support.ts";

const proxies: Proxy[] = [];

afterEach(async () => {
  vi.unstubAllEnvs();
  await closeAll();
  for (const proxy of proxies.splice(0)) proxy.close();
});

async function proxyTo(target: string | undefined): Promise<Proxy> {
  const proxy = await startProxy(target);
  proxies.push(proxy);
  return proxy;
}

test("a peer that restarts on its address is found again within two seconds", async () => {
  const clock = new VirtualClock();
  const two = await startServer({ self: 2, peers: { 1: "127.0.0.1:1" } });
  const one = await startServer({ ...timedBy(clock), self: 1, peers: { 2: two.network.address } });
  await connected(one, two);
  const { address } = two.network;
  await two.network.close();
  await until("the break is seen", () => one.told.at(-1) === "unreachable 2");
  expect(one.told).toEqual(["reachable 2", "unreachable 2"]);

  const again = await startServer({ self: 2, listen: address, peers: { 1: "127.0.0.1:1" } });
  await clock.advance(1_999);
  await until("it is back", () => one.told.at(-1) === "reachable 2");
  expect(one.told).toEqual(["reachable 2", "unreachable 2", "reachable 2"]);
  one.network.transport.send(id.server(2), heartbeat(1));
  await until("messages arrive", () => again.received.length === 1);
});

test("a called server that restarts is connected to again, and so is a dialing one", async () => {
  const { one, two } = await startPair();
  await one.network.close();
  await until("the break is seen", () => two.told.at(-1) === "unreachable 1");
  const again = await startServer({ self: 1, peers: { 2: two.network.address } });
  await connected(again, two);
  expect(two.told).toEqual(["reachable 1", "unreachable 1", "reachable 1"]);
});

test("a listener that accepts and says nothing is dialled anew and costs nothing", async () => {
  const blackhole = await proxyTo(undefined);
  const tuning = { connectTimeoutMs: 200 };
  const one = await startServer({ self: 1, peers: { 2: blackhole.address }, tuning });
  await until("three dials", () => blackhole.accepted() >= 3);
  expect(one.told).toEqual(["unreachable 2"]);
  expect(blackhole.connections()).toBeLessThanOrEqual(2);

  const two = await startServer({ self: 2, peers: { 1: "127.0.0.1:1" } });
  one.network.setPeers(peerList({ 2: two.network.address }));
  await connected(one, two);
  await until("its connections are gone", () => blackhole.connections() === 0);
});

test("a refused connection for a command is not tried again without a call", async () => {
  let dials = 0;
  const refusing = createServer((socket) => {
    dials++;
    socket.destroy();
  });
  await new Promise<void>((resolve) => refusing.listen(0, "127.0.0.1", resolve));
  const { port } = refusing.address() as AddressInfo;
  const tuning = { backoffMsMin: 10, backoffMsMax: 10 };
  const two = await startServer({ self: 2, peers: { 1: `127.0.0.1:${port}` }, tuning });
  const call = { group: id.group(1), command: new Uint8Array(1), timeoutMs: 1_000 };
  const answer = await two.network.forwarder.forward(id.server(1), call);
  expect(answer).toMatchObject({ outcome: "notApplied", reason: "unreachable" });
  await settled(() => dials);
  expect(dials).toBeLessThanOrEqual(2);
  refusing.close();
});

/** Two connected servers on virtual time, with a proxy between them that has just gone silent. */
async function frozenPair() {
  const clock = new VirtualClock();
  const two = await startServer({ ...timedBy(clock), self: 2, peers: { 1: "127.0.0.1:1" } });
  const proxy = await proxyTo(two.network.address);
  const one = await startServer({ ...timedBy(clock), self: 1, peers: { 2: proxy.address } });
  await connected(one, two);
  proxy.freeze();
  return { clock, one, proxy, two };
}

test("a connection that goes silent without closing is torn down and made anew", async () => {
  const { clock, one, proxy, two } = await frozenPair();
  const toldAfter = async (ms: number): Promise<string[]> => {
    await clock.advance(ms);
    await new Promise<void>((resolve) => realTimers.afterReading(resolve));
    return [...one.told, ...two.told];
  };
  expect(await toldAfter(1_999)).toEqual(["reachable 2", "reachable 1"]);
  expect(await toldAfter(1)).toEqual([
    "reachable 2",
    "unreachable 2",
    "reachable 1",
    "unreachable 1",
  ]);

  proxy.thaw();
  await clock.advance(1_000);
  await connected(one, two);
  expect(one.told).toEqual(["reachable 2", "unreachable 2", "reachable 2"]);
  expect(two.told).toEqual(["reachable 1", "unreachable 1", "reachable 1"]);
});

test("an idle stream stays up for longer than the bound on silence", async () => {
  const { one, two } = await startPair();
  await quietWindow(3_000);
  expect([...one.told, ...two.told]).toEqual(["reachable 2", "reachable 1"]);
});

test("a stalled process does not take its own stall for the peer's silence", async () => {
  const { one, two } = await startPair({ tuning: { silenceMsMax: 400, keepAliveMs: 100 } });
  const startMs = performance.now();
  while (performance.now() - startMs < 1_000);
  one.network.transport.send(id.server(2), heartbeat(1));
  await until("the message arrives", () => two.received.length === 1);
  expect([...one.told, ...two.told]).toEqual(["reachable 2", "reachable 1"]);
});

test("a proxy in the environment is not used for peers", async () => {
  const dead = createServer();
  await new Promise<void>((resolve) => dead.listen(0, "127.0.0.1", resolve));
  const { port } = dead.address() as AddressInfo;
  await new Promise((resolve) => dead.close(resolve));
  for (const name of ["http_proxy", "https_proxy", "grpc_proxy"]) {
    vi.stubEnv(name, `http://127.0.0.1:${port}`);
  }
  vi.stubEnv("no_proxy", "");
  vi.stubEnv("no_grpc_proxy", "");
  const { one, two } = await startPair();
  one.network.transport.send(id.server(2), heartbeat(1));
  await until("the message arrives", () => two.received.length === 1);
});

test("closing takes less than a second and leaves no socket and no timer", async () => {
  const count = (): number =>
    process.getActiveResourcesInfo().filter((name) => /TCP|Timeout|HTTP/.test(name)).length;
  const before = count();
  const clock = new VirtualClock();
  const { one, two } = await startPair(timedBy(clock));
  await one.network.forwarder.forward(id.server(2), {
    group: id.group(1),
    command: new Uint8Array(3),
    timeoutMs: 1_000,
  });
  expect(count()).toBeGreaterThan(before);
  await closeWithin(1_000, clock, one, two);
  expect(clock.pendingCount).toBe(0);
  await until("all handles are gone", () => count() <= before + 1);
});

test("closing in front of a peer that does not read takes less than a second, too", async () => {
  const { clock, one, two } = await frozenPair();
  const closed = Promise.all([one.network.close(), two.network.close()]);
  await clock.advance(999);
  // The keep-alive of gRPC runs on real time, and would end a longer wait by itself.
  expect(clock.pendingCount).toBe(0);
  await closed;
});

test("a caller whose HTTP/2 breaks down, or who says nothing, is cut off in time and leaves no socket", async () => {
  const two = await startServer({
    self: 2,
    peers: { 1: "127.0.0.1:1" },
    tuning: { signOfLifeMs: 200 },
  });
  const one = await startServer({ self: 1, peers: { 2: two.network.address } });
  await connected(one, two);
  const sockets: Socket[] = [];
  for (const bytes of BROKEN_DOWN) {
    const socket = connect(Number(two.network.address.split(":")[1]), "127.0.0.1");
    sockets.push(socket);
    socket.on("error", () => {});
    // Node stops to read such a connection, and would not see that we end it.
    socket.on("data", () => {});
    socket.write(bytes);
  }
  await until("all are cut off", () => sockets.every(({ closed }) => closed), 3_000);
  // Who lives is not.
  expect([...one.told, ...two.told]).toEqual(["reachable 2", "reachable 1"]);
});

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const SETTINGS = Buffer.from("000000040000000000", "hex");
const BROKEN_DOWN: readonly Buffer[] = [
  Buffer.alloc(0),
  PREFACE.subarray(0, 9),
  Buffer.concat([PREFACE, SETTINGS]),
  // A frame longer than was agreed on.
  Buffer.concat([PREFACE, SETTINGS, Buffer.from("ffffff0000000000ff", "hex")]),
  // Headers that are none.
  Buffer.concat([PREFACE, SETTINGS, Buffer.from("000002010400000001ffff", "hex")]),
];

test("connections that make no peer call are limited, and never displace a peer", async () => {
  const { one, two } = await startPair();
  const port = Number(two.network.address.split(":")[1]);
  const strays = Array.from({ length: 100 }, () => connect(port, "127.0.0.1").resume());
  for (const stray of strays) stray.on("error", () => {});
  await until("all but the newest are closed", () => strays.filter((s) => !s.closed).length === 32);
  one.network.transport.send(id.server(2), heartbeat(1));
  await until("messages arrive", () => two.received.length === 1);
  expect(one.told).toEqual(["reachable 2"]);
  for (const stray of strays) stray.destroy();
});
