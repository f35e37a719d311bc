// Calls between `serial` handlers, and the limits on the wait for a key.
import { expect, test } from "vitest";
import type { HttpHandler, RouteError } from "../../../../src/index.ts";
import { CHAIN_TURNS_MAX } from "../../../../src/library/request/claim.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";

type Call = () => Promise<string>;
const SERIAL = { serial: true };
const CYCLE = /^INVALID .*cycle.*key "A" in kv/;

/** Two nodes with clients of their own. Key B is at the second one, in another keyspace. */
async function twoNodes() {
  const { node: a, world } = await World.withNode();
  const other = world.cluster.connect();
  await other.ensureKeyspace("far", { partitions: 1, data: "none" });
  const b = await other.join({ id: "b", address: "b:80", keyspaces: ["far"] });
  await world.until(() => b.ranges().length === 1);
  const [kv, far] = [await other.routes("kv"), await world.cadastre.routes("far")];
  /** Calls the first key of a path such as "A B A". The body is the rest of the path. */
  const call = (path: string, options: object = {}): Promise<string> => {
    const [key = "", ...rest] = path.split(" ");
    return (key === "B" ? far : kv)
      .request(key, { method: "POST", body: rest.join(" "), ...options })
      .then(
        ({ body }) => String(body),
        ({ message, reason }: RouteError) => `${reason} ${message}`,
      );
  };
  const relay: HttpHandler<unknown, string> = ({ body }) =>
    body.length > 0 ? call(String(body)) : "done";
  for (const node of [a, b]) node.http(relay, SERIAL);
  return { a, b, call, kv, relay, world };
}

test.each(["A A", "A B A", "C A B D A"])("the cycle %s is refused at once", async (path) => {
  const { call, world } = await twoNodes();
  const startMs = world.clock.nowMs();
  const [cycle, other] = await Promise.all([call(path), call("A")]);
  expect([cycle, other, await call("A B C")]).toEqual([
    expect.stringMatching(CYCLE),
    "done",
    "done",
  ]);
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
});

test("a handler without serial passes the chain on, and may itself be called again", async () => {
  const { b, call, relay } = await twoNodes();
  b.http(relay);
  expect([await call("A B A"), await call("B A B")]).toEqual([
    expect.stringMatching(CYCLE),
    "done",
  ]);
});

test("a chain keeps its latest turns", async () => {
  const { call } = await twoNodes();
  const keys = (count: number) => Array.from({ length: count }, (_, at) => `k${at}`).join(" ");
  expect(await call(`C A ${keys(CHAIN_TURNS_MAX - 1)} A`)).toMatch(CYCLE);
  expect(await call(`A ${keys(CHAIN_TURNS_MAX)} A`)).not.toMatch(/^INVALID|done/);
});

test.each<[string, (call: Call) => Promise<unknown>]>([
  ["returned by async functions", async (call) => (async () => call())()],
  ["in a chain of promises", (call) => Promise.resolve().then(call).finally(String)],
  ["in Promise.all", (call) => Promise.all([call(), call()])],
  ["in Promise.race", (call) => Promise.race([call(), latch().opened])],
])("a cycle is found through a call that is %s", async (_, wait) => {
  const { a, call, world } = await twoNodes();
  const settings = () => [Error.stackTraceLimit, Reflect.get(Error, "prepareStackTrace")];
  const before = settings();
  a.http(async () => (await world.pass(10), String(await wait(() => call("B A")))), SERIAL);
  expect(await call("A")).toMatch(CYCLE);
  expect(settings()).toEqual(before);
});

test("a cycle is found over any transport, and if it repeats its own operation id", async () => {
  const { a, kv } = await twoNodes();
  const call = (): Promise<unknown> =>
    kv.withOwner("A", ({ claim }) => a.run(claim, call, SERIAL), { operationId: "same" });
  await expect(call()).rejects.toMatchObject({
    reason: "INVALID",
    refusal: { metadata: { cause: "cycle" } },
  });
});

test.each(["A", "B A"])("a call to %s that A does not await runs after its turn", async (path) => {
  const { a, call, world } = await twoNodes();
  const events: string[] = [];
  const notify = async () => void events.push(await call(path));
  a.http(async ({ body }) => {
    if (body.length === 0) return "notified";
    void notify();
    void world.pass(10).then(notify);
    await world.pass(12_000);
    events.push("ended");
    return "";
  }, SERIAL);
  await call("A first");
  await world.until(() => events.length === 3);
  expect(events).toEqual(["ended", "notified", "notified"]);
});

test.each(["deadline", "signal"])("a call that its %s has ended forms no cycle", async (end) => {
  const { a, b, call, world } = await twoNodes();
  let back: Promise<string> | undefined;
  b.http(async () => {
    await world.pass(500);
    return (back = call("A"));
  });
  a.http(async ({ body, key }) => {
    if (key === "C") await world.pass(1_000);
    if (body.length === 0) return "done";
    const abort = new AbortController();
    void world.pass(100).then(() => abort.abort());
    await call("B", end === "signal" ? { signal: abort.signal } : { deadlineMs: 100 });
    return call("C");
  }, SERIAL);
  expect([await call("A first"), await back]).toEqual(["done", "done"]);
});

test("a call back that is not awaited may copy the request's headers", async () => {
  const { b, call, world } = await twoNodes();
  let back: Promise<string> | undefined;
  b.http((_, { headers }) => {
    back = call("A", { headers, operationId: "back" });
    return world.pass(500).then(() => "sent");
  });
  expect([await call("A B"), await back]).toEqual(["sent", "done"]);
});

test("a malformed chain is refused by name", async () => {
  const { node, world } = await World.withNode();
  const result = await node.run(await world.claim({ callChain: "a\nb" }), () => 1);
  expect(result).toMatchObject({ error: { reason: "INVALID", field: "chain" } });
});

test("a wait ends after 10 s, names its key, and frees its other keys", async () => {
  const { node, world } = await World.withNode();
  const claim = await world.claim({ operationId: undefined });
  const run = (keys: string[], ms = 0) =>
    node.runAll(
      keys.map((key) => ({ ...claim, key })),
      () => world.pass(ms),
      SERIAL,
    );
  const events: string[] = [];
  void run(["x\n"], 19_000).then(() => events.push("holder"));
  const late = run(["y", "x\n"]).finally(() => events.push("late"));
  await world.pass(9_100);
  await Promise.all(["y", "x\n"].map(async (key) => (await run([key])).ok && events.push(key)));
  expect(events).toEqual(["late", "y", "holder", "x\n"]);
  const message: unknown = expect.stringContaining(String.raw`key "x\x0a" in kv`);
  expect(await late).toMatchObject({ error: { reason: "TRANSIENT", message } });
});

test.each([800, 5_000, 20_000])(
  "a caller that gives up after %i ms learns the key",
  async (deadlineMs) => {
    const { a, call, world } = await twoNodes();
    void a.run(await world.claim({ key: "A" }), () => world.pass(30_000), SERIAL);
    expect(await call("A", { deadlineMs })).toContain('serial handlers of key "A" in kv');
  },
);

test("a request keeps its place from one short attempt to the next, and runs once", async () => {
  const { a, call, world } = await twoNodes();
  const runs: string[] = [];
  a.http(({ body }) => (runs.push(String(body)), "done"), SERIAL);
  void a.run(await world.claim({ key: "A" }), () => world.pass(3_000), SERIAL);
  const second = world.pass(200).then(() => call("A second"));
  expect([await call("A first", { attemptMs: 400 }), await second]).toEqual(["done", "done"]);
  expect(runs).toEqual(["first", "second"]);
});

test("an operation whose attempt was answered early still counts as in flight", async () => {
  const { node, world } = await World.withNode({ maxInFlight: 2 });
  const claim = await world.claim({ operationId: undefined });
  const run = (ms: number, options = {}) => node.run(claim, () => world.pass(ms), options);
  const freePlaces = async () =>
    (await Promise.all([run(10), run(10), run(10)])).filter(({ ok }) => ok).length;
  const holder = run(2_000, SERIAL);
  expect(await run(2_000, { ...SERIAL, timeoutMs: 500 })).toMatchObject({ ok: false });
  expect(await freePlaces()).toBe(0);
  await holder;
  expect(await freePlaces()).toBe(1);
  await world.pass(2_100);
  expect(await freePlaces()).toBe(2);
});
