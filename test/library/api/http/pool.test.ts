// The pool of keep-alive connections, against a server on bare sockets.
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { Pool } from "../../../../src/library/http-client/pool.ts";
import { ServicePool } from "../../../../src/library/proxy/service/service-pool.ts";
import { nextTurn } from "../../../kit/virtual/time.ts";
import { bodyFrom, type Sending } from "./exchange.ts";

/** Each response names its connection by number. `/hang` gets none. */
async function setUp(header = "x: y", Kind = Pool) {
  vi.useFakeTimers({ toFake: ["performance", "setInterval", "clearInterval"] });
  const agent = new Kind({ idleMs: 4_000 });
  const accepted: Socket[] = [];
  const server = createServer((socket) => {
    const number = String(accepted.push(socket));
    const head = `HTTP/1.1 200 OK\r\n${header}\r\ncontent-length: ${number.length}\r\n\r\n`;
    socket.on("error", () => {});
    socket.on("data", (sent) => sent.includes("/hang") || socket.write(`${head}${number}`));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    agent.destroy();
    server.close();
    vi.useRealTimers();
  });
  const { port } = server.address() as AddressInfo;
  const used: Duplex[] = [];
  const dial = agent.dial.bind(agent);
  agent.dial = (given) =>
    dial({ ...given, onSocket: (socket) => (used.push(socket), given.onSocket(socket)) });
  const ask = async (path = "/", more: Sending = {}): Promise<string> => {
    try {
      return await bodyFrom(agent, `127.0.0.1:${port}`, { path, ...more });
    } finally {
      await nextTurn();
    }
  };
  const write = (): Promise<string> => ask("/", { isUnrepeatable: true });
  return { accepted, agent, ask, used, write };
}

test("a connection carries one request at a time, and is used again", async () => {
  const { ask } = await setUp();
  expect([await ask(), await ask()]).toEqual(["1", "1"]);
  expect(await Promise.all([ask(), ask()])).toEqual(["1", "2"]);
});

test.each(["connection: close", "keep-alive: timeout=1"])("none is kept after %s", async (line) => {
  const { ask } = await setUp(line);
  expect([await ask(), await ask()]).toEqual(["1", "2"]);
});

test.each([
  ["keep-alive: timeout=60", 4_000],
  ["keep-alive: timeout=3", 2_000],
])("after %s, a connection may be idle for %i ms", async (header, idleMs) => {
  const { ask, used } = await setUp(header);
  await ask();
  vi.advanceTimersByTime(idleMs - 1);
  expect(await ask()).toBe("1");
  // Its time ends between two sweeps.
  vi.advanceTimersByTime(idleMs);
  expect(await ask()).toBe("2");
  vi.advanceTimersByTime(idleMs + 100);
  expect([used.every(({ destroyed }) => destroyed), vi.getTimerCount()]).toEqual([true, 0]);
});

test.each<[string, (socket: Socket) => unknown]>([
  ["closes", (socket) => socket.end()],
  ["resets", (socket) => socket.resetAndDestroy()],
  ["writes to", (socket) => socket.write("HTTP/1.1 408 Request Timeout\r\n")],
])("an idle connection that the server %s is not used again", async (_, spoil) => {
  const { accepted, ask, used } = await setUp();
  await ask();
  accepted.forEach(spoil);
  await new Promise((resolve) => used[0]?.on("close", resolve));
  expect(await ask()).toBe("2");
});

test("without undici, a connection is used again until the server writes to it unasked", async () => {
  const { accepted, ask, used } = await setUp();
  // It has the mark of a fake, but `ask` can still wait with it.
  vi.stubGlobal("setImmediate", Object.assign(setImmediate.bind(undefined), { clock: {} }));
  onTestFinished(() => void vi.unstubAllGlobals());
  expect([await ask(), await ask()]).toEqual(["1", "1"]);
  accepted[0]?.write("HTTP/1.1 408 Request Timeout\r\n");
  await new Promise((resolve) => used[0]?.on("close", resolve));
  expect(await ask()).toBe("2");
});

test("a slow request outlasts the idle time, and ends with the pool", async () => {
  const { agent, ask, used } = await setUp();
  await ask();
  const slow = ask("/hang");
  await nextTurn();
  vi.advanceTimersByTime(60_000);
  expect(used.map(({ destroyed }) => destroyed)).toEqual([false]);
  agent.destroy();
  await expect(slow).rejects.toThrow("socket hang up");
});

test("after a request without a response, its repeat takes no connection as old", async () => {
  const { ask } = await setUp();
  await Promise.all([ask(), ask(), ask()]);
  void ask("/hang").catch(() => {});
  vi.advanceTimersByTime(1_000);
  expect(await ask()).toBe("4");
});

test("a slow request costs no connection that has just carried a response", async () => {
  const { accepted, ask } = await setUp();
  await Promise.all([ask(), ask()]);
  void ask("/hang").catch(() => {});
  for (let ms = 0; ms < 2_000; ms += 200) {
    vi.advanceTimersByTime(200);
    await ask();
  }
  expect(accepted).toHaveLength(2);
});

const TIMEOUTS = [
  ["x: y", 2_000],
  ["keep-alive: timeout=5", 5_000],
] as const;

test.each(TIMEOUTS)("after %s, a write allows an eighth of %i ms of idling", async (line, ms) => {
  const { used, write } = await setUp(line);
  await write();
  vi.advanceTimersByTime(ms / 8 - 1);
  expect(await write()).toBe("1");
  vi.advanceTimersByTime(ms / 8);
  expect([await write(), used[0]?.destroyed]).toEqual(["2", true]);
});

test.each(TIMEOUTS)(
  "after %s, a write distrusts a response that was read late",
  async (line, ms) => {
    const { write } = await setUp(line);
    const afterLateResponse = (lateMs: number): Promise<string> => {
      const written = write();
      vi.advanceTimersByTime(lateMs);
      return written.then(write);
    };
    expect([await afterLateResponse(ms / 2 - 1), await afterLateResponse(ms / 2)]).toEqual([
      "1",
      "2",
    ]);
  },
);

test("a service that states no timeout gets new connections for writes, within a rate", async () => {
  const { ask, used, write } = await setUp("x: y", ServicePool);
  await ask();
  const connectionsFor = async (writeCount: number): Promise<number> => {
    const { size } = new Set(used);
    for (let at = 0; at < writeCount; at++) await write();
    return new Set(used).size - size;
  };
  expect(await ask()).toBe(await ask());
  expect(await connectionsFor(2_001)).toBe(2_000);
  vi.advanceTimersByTime(100);
  expect(await connectionsFor(21)).toBe(20);
}, 60_000);

test("a service that states its timeout gets writes on one connection", async () => {
  const { write } = await setUp("keep-alive: timeout=5", ServicePool);
  expect(await write()).toBe(await write());
});
