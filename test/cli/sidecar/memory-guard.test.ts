// A service is restarted before it gets back keys that another instance has owned (decision 0083).
// The cluster runs in virtual time, and the guard's own clock moves only when a test says so.

import http from "node:http";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { MemoryGuard } from "../../../src/cli/sidecar/memory/memory-guard.ts";
import type { MemoryMode } from "../../../src/cli/sidecar/memory/modes.ts";
import { StorageNode } from "../../../src/library/join/storage-node.ts";
import { OWN_SERVICE, upstreamSender } from "../../../src/library/proxy/service/upstream.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import { listen, open, OPTIONS, realWorld, send } from "../../library/api/proxy/fleet.ts";
import { there } from "../../kit/there.ts";
import { eventually } from "./support.ts";

const DRAIN_MS = 10_000;

/** Node a has a guard, and b only takes keys away. The ranges meet at "m". */
async function setUp(mode: MemoryMode = "restart") {
  const world = await realWorld();
  await world.split("m");
  const [events, stuck] = [[] as string[], new Map<string, http.ServerResponse>()];
  const state = { process: 1, isSlowToStart: false };
  const service = await listen(
    http.createServer((request, response) => {
      const { url = "" } = request;
      if (url.endsWith("/events")) response.writeHead(200, { "content-type": "text/event-stream" });
      if (/\/(events|tail)$/.test(url)) response.write("begun");
      if (state.process === 1 && url.split("/").length > 3) stuck.set(url, response);
      else void text(request).then((body) => response.end(`${state.process}${body}`));
    }),
  );
  const log = (event: string): void => void events.push(event);
  const timers = new VirtualClock();
  const guard = new MemoryGuard({
    mode,
    timers,
    drainMs: DRAIN_MS,
    upstream: service,
    send: upstreamSender({}),
    logger: { debug: log, info: log, warn: log, error: log },
    restart: () => {
      state.process++;
      if (!state.isSlowToStart) setImmediate(() => guard.onReady());
    },
  });
  const [port, other] = [await listen(), await listen()];
  const [a, b] = [
    await world.join("a", { address: port.address, drainMs: 3_600_000 }),
    await world.join("b", { address: other.address }),
  ];
  const served = await listen(
    http.createServer((request, response) => void request.pipe(response)),
  );
  other.server.on("request", b.proxy({ memory: "keep", ...OPTIONS, upstream: served.address }));
  StorageNode.add(a, guard.attach);
  const own = { upstream: service.address, [OWN_SERVICE]: guard.requests };
  const proxy = a.proxy({ memory: "keep", ...OPTIONS, ...own, deadlineMs: 3_600_000 });
  port.server.on("request", proxy);
  await world.grant(a);
  const give = async (key: string, node: StorageNode): Promise<void> => {
    const range = await world.rangeOf(key);
    const items = [{ ...expectedOf(range), nodeId: node.id, incarnation: undefined }];
    const request = { group: range.group, items, onlyUnowned: false, handOver: true };
    await world.cadastre.client.ownership.grant(request);
    await world.until(() => node.owns("kv", key) && node.ranges().some(isOf(range.rangeId)));
  };
  const ask = async (path: string, body?: string): Promise<string> =>
    (await send(port, path, body === undefined ? {} : { method: "POST", body })).body;
  const passMs = (ms: number) => timers.advance(ms);
  const arrived = (url: string) =>
    eventually(() => there(stuck.get(url))).then(() => stuck.get(url));
  /** Has "apple" served here, leave, and come back. */
  const bounce = async (): Promise<void> => {
    await ask("/t/apple");
    await give("apple", b);
    await give("apple", a);
  };
  return {
    world,
    a,
    b,
    guard,
    port,
    other,
    proxy,
    state,
    events,
    give,
    ask,
    passMs,
    arrived,
    bounce,
  };
}

const isOf = (id: string) => (range: { rangeId: string }) => range.rangeId === id;

test("all the keys that come back share one restart, and a later return has its own", async () => {
  const { a, ask, b, give, guard, world } = await setUp();
  expect([await ask("/t/apple"), await ask("/t/pear")]).toEqual(["1", "1"]);
  await world.grant(b);
  await give("apple", a);
  expect(await ask("/t/apple")).toBe("2");
  await give("pear", a);
  expect([await ask("/t/pear"), guard.restartCount]).toEqual(["2", 1]);
  await give("pear", b);
  await give("pear", a);
  expect(await ask("/t/apple")).toBe("3");
});

test("keys that were never asked for, or that nobody else has had, need no restart", async () => {
  const { a, ask, b, give, world } = await setUp();
  await ask("/t/apple");
  await give("pear", b);
  await give("pear", a);
  expect(await ask("/t/pear")).toBe("1");
  for (let round = 0; round < 2; round++) {
    await a.seat.release("all");
    await world.grant(a);
  }
  expect(await ask("/t/apple")).toBe("1");
});

test("a merge that raises an epoch needs no restart, and a returning half does", async () => {
  const { a, ask, b, give, world } = await setUp();
  await ask("/t/apple");
  await give("pear", b);
  await give("pear", a);
  await world.merge();
  await world.until(() => a.ranges().length === 1);
  expect(await ask("/t/apple")).toBe("1");
  await world.split("c");
  await world.until(() => a.ranges().length === 2);
  await give("apple", b);
  await give("apple", a);
  expect(await ask("/t/apple")).toBe("2");
});

test("running requests finish, streams end, and polls and new requests wait", async () => {
  const { arrived, ask, bounce, events, passMs, port, proxy } = await setUp();
  const [write, poll] = [ask("/t/pear/write", "w"), ask("/t/pear/poll")];
  const stream = text(await open(port, "/t/pear/events"));
  const [running] = [await arrived("/t/pear/write"), await arrived("/t/pear/poll")];
  await bounce();
  const large = "x".repeat(3 * 2 ** 20);
  const waiting = [ask("/t/apple", large), ask("/t/pear", "p"), ask("/keyless", "k")];
  await passMs(DRAIN_MS / 2);
  await eventually(() => expect(proxy.stats().open).toBe(6));
  running?.end("done");
  await passMs(100);
  expect([await write, await poll, await stream]).toEqual(["done", "2", "begun"]);
  expect(await Promise.all(waiting)).toEqual([`2${large}`, "2p", "2k"]);
  expect(events).toEqual(["restartingService"]);
});

test("a slow request puts the restart off, and only the returned keys wait for it", async () => {
  const { arrived, ask, bounce, passMs, port, state } = await setUp();
  const write = ask("/t/pear/write", "w");
  const running = await arrived("/t/pear/write");
  await bounce();
  const [stale, fresh] = [ask("/t/apple"), ask("/t/pear")];
  await passMs(DRAIN_MS + 59_000);
  expect([await fresh, state.process]).toEqual(["1", 1]);
  const download = text(await open(port, "/t/pear/tail"));
  running?.end("done");
  expect(await write).toBe("done");
  await passMs(DRAIN_MS - 100);
  expect(state.process).toBe(1);
  (await arrived("/t/pear/tail"))?.end();
  expect(await download).toBe("begun");
  await passMs(100);
  expect(await stale).toBe("2");
});

test.each([
  ["a write that never ends", "write", "w", DRAIN_MS + 60_000],
  ["an endless response to a read", "tail", undefined, DRAIN_MS],
])("%s is cut when its time is up", async (_, path, body, limitMs) => {
  const { arrived, ask, bounce, events, passMs, state } = await setUp();
  const cut = ask(`/t/pear/${path}`, body).catch(() => "broken");
  await arrived(`/t/pear/${path}`);
  await bounce();
  await passMs(limitMs - 100);
  expect(state.process).toBe(1);
  await passMs(200);
  expect(await ask("/t/apple")).toBe("2");
  expect(await cut).toMatch(/^broken$|may have been applied/);
  expect(events).toContain("requestsCutOff");
});

test("requests that wait for a restart which fails are not applied, and are served later", async () => {
  const { ask, bounce, guard, port, proxy, state } = await setUp();
  state.isSlowToStart = true;
  await bounce();
  const [keyed, keyless] = [ask("/t/apple", "w"), send(port, "/", { method: "POST", body: "k" })];
  await eventually(() => expect(proxy.stats().open).toBe(2));
  guard.onDown();
  expect((await keyless).headers["cadastre-outcome"]).toBe("not-applied");
  guard.onReady();
  expect(await keyed).toBe("2w");
});

test.each([
  ["POST", 0, 25_000],
  ["POST", 3, 3_000],
  ["POST", 3, 25_000],
  ["PUT", 3, 25_000],
])("a %s of %i MiB waits %i ms for a start, or follows its range", async (method, size, waitMs) => {
  const { b, bounce, give, guard, other, proxy, state, world } = await setUp();
  state.isSlowToStart = true;
  await bounce();
  const rest = "x".repeat(size * 2 ** 20 + 1);
  const post = async (key: string) => {
    const answer = await send(other, `/t/${key}`, { method, body: rest + key });
    return { ...answer, body: answer.body.replace(rest, ".") };
  };
  const [staying, leaving] = [post("apple"), post("pear")];
  await eventually(() => expect(proxy.stats().open).toBe(2));
  await world.pass(waitMs);
  const askedAtMs = world.clock.nowMs();
  await give("pear", b);
  expect(world.clock.nowMs() - askedAtMs).toBeLessThan(1_000);
  expect(await leaving).toMatchObject({ body: ".pear", headers: { "cadastre-owner": "b" } });
  guard.onReady();
  expect((await staying).body).toBe("2.apple");
});
