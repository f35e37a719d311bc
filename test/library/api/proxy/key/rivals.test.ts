// Middlewares of one keyspace whose key rules differ, over real sockets.
import { once } from "node:events";
import { expect, test, vi } from "vitest";
import { WebSocket } from "ws";
import type { MiddlewareOptions } from "../../../../../src/index.ts";
import { localError } from "../../../../../src/library/client/errors.ts";
import { latch } from "../../../../kit/virtual/time.ts";
import { APP_OPTIONS, listen, realWorld, send } from "../fleet.ts";

const OLD = "/t/:key";
const NEW = "/tenant/:key";
const UNAVAILABLE = { status: 503, headers: { "cadastre-outcome": "not-applied" } };

async function instances() {
  const world = await realWorld({ kind: "hash", placement: "auto", partitions: 8 });
  const runs: string[] = [];
  const join = async (id: string) => {
    const port = await listen();
    const node = await world.join(id, { address: port.address });
    const events = { acquired: 0, warnings: [] as string[], stops: [] as unknown[] };
    node.on("acquired", () => void events.acquired++);
    node.on("warning", ({ message }) => events.warnings.push(message));
    node.on("stopped", (error) => events.stops.push(error));
    const mount = (key: MiddlewareOptions["key"], more: Partial<MiddlewareOptions> = {}) => {
      const sharded = node.middleware({ ...APP_OPTIONS, key, ...more });
      sharded.attach(port.server);
      port.server.on("upgrade", () => runs.push(id));
      port.server.on("request", (request, response) =>
        sharded(request, response, () => (runs.push(id), response.end(id))),
      );
      return sharded;
    };
    return { ...port, node, events, mount };
  };
  const start = async (id: string, key: MiddlewareOptions["key"]) => {
    const instance = await join(id);
    instance.mount(key);
    return instance;
  };
  return { join, runs, start, world };
}

test("a middleware that shares no rule gets no range, serves nothing, and says why", async () => {
  const { runs, start, world } = await instances();
  const a = await start("a", OLD);
  await world.until(() => a.node.ranges().length === 8);
  const b = await start("b", NEW);
  const socket = new WebSocket(`ws://${b.address}/t/apple`);
  const handshake = once(socket, "error");
  expect(await send(b, "/t/apple")).toMatchObject(UNAVAILABLE);
  expect(String(await handshake)).toContain("503");
  await world.until(() => b.events.stops.length > 0);
  const why = 'node a reads the keys of keyspace kv from "path /t/:key" and this node from "path';
  expect(b.events.stops).toMatchObject([{ reason: "ALREADY_EXISTS" }]);
  expect([String(b.events.stops[0]), b.events.warnings[0]]).toEqual([
    expect.stringContaining(why),
    expect.stringContaining(why),
  ]);
  for (const path of ["/t/apple", "/tenant/apple"])
    expect(await send(b, path)).toMatchObject(UNAVAILABLE);
  expect([runs, b.events.acquired, a.node.ranges().length]).toEqual([[], 0, 8]);
});

test("of two rivals that mount at once, one ends with every range", async () => {
  const { join, runs, world } = await instances();
  const a = await join("a");
  const b = await join("b");
  await world.until(() => [a, b].every(({ node }) => node.ranges().length === 4));
  a.mount(OLD);
  b.mount(NEW);
  const tenants = Array.from({ length: 8 }, (_, n) => [`/t/${n}`, `/tenant/${n}`]).flat();
  const sent = [a, b].flatMap((port) => tenants.map((path) => send(port, path)));
  await world.until(() => [a, b].some(({ node }) => node.ranges().length === 8));
  const statuses = (await Promise.all(sent)).map(({ status }) => status);
  await world.pass(20_000);
  expect([...a.events.stops, ...b.events.stops]).toHaveLength(1);
  expect(new Set(runs).size).toBe(1);
  expect(statuses.filter((status) => status === 200)).toHaveLength(tenants.length);
});

test("a rule is replaced in two deploys", async () => {
  const { start, world } = await instances();
  let last = await start("old", OLD);
  for (const [id, key] of [
    ["both", [OLD, NEW]],
    ["new", NEW],
  ] as const) {
    const next = await start(id, key);
    await world.until(() => next.node.ranges().length === 4);
    await last.node.leave();
    expect((await send(next, "/tenant/apple")).body).toBe(id);
    expect(next.events).toMatchObject({ warnings: [], stops: [] });
    last = next;
  }
});

test("a new rule waits for a rival that has crashed, and then takes its ranges", async () => {
  const { start, world } = await instances();
  const a = await start("a", OLD);
  await world.until(() => a.node.ranges().length === 8);
  await a.node.abandon();
  const b = await start("b", NEW);
  await world.until(() => b.node.ranges().length === 8);
  expect((await send(b, "/tenant/apple")).body).toBe("b");
  expect(b.events.stops).toEqual([]);
});

test("until the cluster answers, requests wait within their limits", async () => {
  const { join, runs, world } = await instances();
  const a = await join("a");
  const answer = latch();
  const { ownership } = world.cadastre.client;
  const claim = ownership.claimKeyRules.bind(ownership);
  vi.spyOn(ownership, "claimKeyRules").mockImplementation(async (...args) => {
    await answer.opened;
    return await claim(...args);
  });
  const sharded = a.mount(OLD, { maxWaiting: 1, deadlineMs: 3_600_000 });
  const waiting = send(a, "/no-key");
  await expect.poll(() => sharded.stats().waiting).toBe(1);
  expect(await send(a, "/no-key")).toMatchObject(UNAVAILABLE);
  expect(runs).toEqual([]);
  answer.open();
  expect((await waiting).body).toBe("a");
});

test.each([
  ["INVALID", { metadata: { grpc_status: "UNIMPLEMENTED" } }],
  ["INVALID", { field: "method" }],
  ["DENIED", { metadata: { cause: "clusterVersion" } }],
] as const)("a cluster that answers %s %j is asked again later", async (reason, details) => {
  const { join, world } = await instances();
  const a = await join("a");
  const error = localError(reason, "not upgraded", details);
  const { ownership } = world.cadastre.client;
  const claim = vi.spyOn(ownership, "claimKeyRules").mockRejectedValueOnce(error);
  a.mount(OLD);
  expect((await send(a, "/t/apple")).body).toBe("a");
  await world.until(() => claim.mock.calls.length === 2);
  expect(a.events).toMatchObject({ warnings: [], stops: [] });
});

test("any other refusal of the claim stops the node, and is not taken for an old server", async () => {
  const { join, world } = await instances();
  const a = await join("a");
  const error = localError("INVALID", "the claim is malformed");
  vi.spyOn(world.cadastre.client.ownership, "claimKeyRules").mockRejectedValueOnce(error);
  a.mount(OLD);
  await world.until(() => a.events.stops.length > 0);
  expect(a.events.stops).toEqual([error]);
});
