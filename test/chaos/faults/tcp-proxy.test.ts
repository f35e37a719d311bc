// What goes through the ways between servers, over real connections on the loopback.
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { afterEach, expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { until } from "../../kit/processes/waiting.ts";
import { between, Links } from "./links.ts";
import { TcpProxy } from "./tcp-proxy.ts";

/** Answers each byte with the same one, and remembers them. */
class Echo {
  readonly heard: number[] = [];
  readonly sockets: Socket[] = [];
  readonly #server: Server;

  private constructor() {
    this.#server = createServer((socket) => {
      this.sockets.push(socket);
      socket.on("error", () => {});
      socket.on("data", (bytes: Buffer) => {
        this.heard.push(...bytes);
        socket.write(bytes);
      });
    });
  }

  static async start(): Promise<Echo> {
    const echo = new Echo();
    await new Promise<void>((resolve) => echo.#server.listen(0, "127.0.0.1", resolve));
    closers.push(() => {
      for (const socket of echo.sockets) socket.destroy();
      echo.#server.close();
    });
    return echo;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }
}

class Caller {
  readonly heard: number[] = [];
  isClosed = false;
  readonly #socket: Socket;

  constructor(address: string) {
    this.#socket = connect(Number(address.split(":")[1]), "127.0.0.1");
    this.#socket.on("error", () => {});
    this.#socket.on("data", (bytes: Buffer) => this.heard.push(...bytes));
    this.#socket.on("close", () => (this.isClosed = true));
    closers.push(() => void this.#socket.destroy());
  }

  say(byte: number): void {
    this.#socket.write(Buffer.of(byte));
  }

  leave(): void {
    this.#socket.destroy();
  }
}

const closers: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

async function proxyTo(target: string): Promise<TcpProxy> {
  const proxy = await TcpProxy.start(target, Prng.fromSeed(1));
  closers.push(() => proxy.close());
  return proxy;
}

/** A caller whose connection has carried byte 0 there and back. */
async function connected(address: string): Promise<Caller> {
  const caller = new Caller(address);
  caller.say(0);
  await until(() => caller.heard.length === 1);
  return caller;
}

async function calledEcho() {
  const echo = await Echo.start();
  const proxy = await proxyTo(echo.address);
  return { echo, proxy, caller: await connected(proxy.address) };
}

test("an open way lets bytes pass both ways, and the end of a connection", async () => {
  const { caller, echo } = await calledEcho();
  caller.say(1);
  await until(() => caller.heard.length === 2);
  expect([echo.heard, caller.heard]).toEqual([
    [0, 1],
    [0, 1],
  ]);
  echo.sockets[0]?.destroy();
  await until(() => caller.isClosed);
});

test("a forgotten connection carries nothing and stays open, and a new one works", async () => {
  const echo = await Echo.start();
  const proxy = await proxyTo(echo.address);
  const old = await connected(proxy.address);
  proxy.forget();
  old.say(1);
  echo.sockets[0]?.write(Buffer.of(2));
  await until(() => proxy.swallowedBytes === 2);
  await connected(proxy.address);
  expect([echo.heard, old.heard, old.isClosed]).toEqual([[0, 0], [0], false]);
});

test("nobody who listens at the far end is an end of the connection, too", async () => {
  const proxy = await proxyTo("127.0.0.1:1");
  const caller = new Caller(proxy.address);
  await until(() => caller.isClosed);
});

test("a way that is cut out swallows what is said, and what is answered passes", async () => {
  const { caller, echo, proxy } = await calledEcho();
  proxy.setPassage("out", { kind: "swallowed" });
  caller.say(1);
  echo.sockets[0]?.write(Buffer.of(9));
  await until(() => caller.heard.length === 2);
  expect(caller.heard).toEqual([0, 9]);
  expect(echo.heard).toEqual([0]);
  // Not even the end of it gets through.
  const other = new Caller(proxy.address);
  other.say(2);
  await until(() => proxy.swallowedBytes === 2);
  expect(caller.isClosed).toBe(false);
  proxy.setPassage("out", { kind: "open" });
  await until(() => caller.isClosed && other.isClosed);
  expect(echo.heard).toEqual([0]);
  expect((await connected(proxy.address)).heard).toEqual([0]);
});

test("a way that is cut back swallows answers only", async () => {
  const { caller, echo, proxy } = await calledEcho();
  proxy.setPassage("back", { kind: "swallowed" });
  caller.say(1);
  await until(() => echo.heard.length === 2);
  expect(caller.heard).toEqual([0]);
});

test("a caller that leaves a way that is cut is not missed before it is free again", async () => {
  const { caller, echo, proxy } = await calledEcho();
  let isMissed = false;
  echo.sockets[0]?.on("close", () => (isMissed = true));
  proxy.setPassage("out", { kind: "swallowed" });
  caller.leave();
  // The way back is open, and what goes by it arrives nowhere.
  echo.sockets[0]?.write(Buffer.of(9));
  const other = new Caller(proxy.address);
  echo.sockets[0]?.write(Buffer.of(9));
  await until(() => echo.sockets.length === 2);
  expect(isMissed).toBe(false);
  proxy.setPassage("out", { kind: "open" });
  await until(() => isMissed);
  other.leave();
});

test("held bytes come late, whole and in order, and all at once when the way is free", async () => {
  const { caller, echo, proxy } = await calledEcho();
  proxy.setPassage("out", { kind: "held", msMin: 150, msMax: 150 });
  const startedAtMs = performance.now();
  for (const byte of [1, 2, 3]) caller.say(byte);
  await until(() => caller.heard.length === 4);
  expect(performance.now() - startedAtMs).toBeGreaterThanOrEqual(150);
  expect(echo.heard).toEqual([0, 1, 2, 3]);
  proxy.setPassage("out", { kind: "held", msMin: 60_000, msMax: 60_000 });
  caller.say(4);
  const other = new Caller(proxy.address);
  await until(() => echo.sockets.length === 2);
  expect(echo.heard).toEqual([0, 1, 2, 3]);
  proxy.setPassage("out", { kind: "open" });
  other.say(5);
  await until(() => echo.heard.length === 6);
  expect(echo.heard).toContain(4);
});

test("held connections overtake each other, because each has a delay of its own", async () => {
  const echo = await Echo.start();
  const proxy = await proxyTo(echo.address);
  const callers = await Promise.all(Array.from({ length: 6 }, () => connected(proxy.address)));
  proxy.setPassage("out", { kind: "held", msMin: 0, msMax: 400 });
  for (const [at, caller] of callers.entries()) caller.say(at + 1);
  await until(() => echo.heard.length === 12);
  const arrived = echo.heard.slice(6);
  expect(arrived.toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(arrived).not.toEqual([1, 2, 3, 4, 5, 6]);
});

test("a reset breaks the connections there are, and new ones are made", async () => {
  const { caller, proxy } = await calledEcho();
  proxy.reset();
  await until(() => caller.isClosed);
  expect((await connected(proxy.address)).heard).toEqual([0]);
});

// ---- Links

async function pair(): Promise<{ links: Links; echoes: readonly [Echo, Echo] }> {
  const echoes = [await Echo.start(), await Echo.start()] as const;
  const servers = echoes.map(({ address: peer }, at) => ({ id: at + 1, peer }));
  const links = await Links.start(servers, Prng.fromSeed(1));
  closers.push(() => links.close());
  return { links, echoes };
}

test("a cut from one server to another meets what it says and what it answers", async () => {
  const { links, echoes } = await pair();
  const dialling = await connected(links.addressFor({ from: 1, to: 2 }));
  const dialled = await connected(links.addressFor({ from: 2, to: 1 }));
  const undo = links.impose([{ from: 1, to: 2 }], { kind: "swallowed" });
  dialling.say(1);
  dialled.say(1);
  await until(() => echoes[0].heard.length === 2);
  expect([echoes[1].heard, dialled.heard]).toEqual([[0], [0]]);
  undo();
  await until(() => dialling.isClosed && dialled.isClosed);
});

test("of two things that are done to a way the worse counts, until both are undone", async () => {
  const { links, echoes } = await pair();
  const address = links.addressFor({ from: 1, to: 2 });
  const undoCut = links.impose(between(1, 2), { kind: "swallowed" });
  const undoHold = links.impose(between(1, 2), { kind: "held", msMin: 60_000, msMax: 60_000 });
  new Caller(address).say(1);
  undoHold();
  const cut = new Caller(address);
  cut.say(1);
  await until(() => echoes[1].sockets.length === 2);
  expect(echoes[1].heard).toEqual([]);
  undoCut();
  await until(() => cut.isClosed);
  expect((await connected(address)).heard).toEqual([0]);
});
