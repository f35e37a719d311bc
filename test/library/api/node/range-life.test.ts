// Signals, `owns`, `serial`, slow reads and readiness on a storage node.
import { expect, test } from "vitest";
import { localError } from "../../../../src/library/client/errors.ts";
import { FIRST_SHARD } from "../../../../src/common/base/brands.ts";
import type { OwnedRange } from "../../../../src/index.ts";
import { defined } from "../../../../src/common/base/assert.ts";
import { World } from "../../../kit/virtual/world.ts";
import { Application } from "../application.ts";

test.each(["an immediate grant", "a crash", "a split and then a grant"])(
  "the signals of a listener and of a running handler abort on %s",
  async (fault) => {
    const app = await Application.start({ placement: "manual" });
    const [a, b] = [await app.add("a"), await app.add("b")];
    await app.grant(a);
    const { fenceToken, signal } = defined(a.ranges()[0], "it was granted");
    const running = a.run(await app.claim(), (context) => {
      expect(context.fenceToken).toEqual(fenceToken);
      return new Promise(
        (_, reject) => (context.signal.onabort = () => reject(context.signal.reason)),
      );
    });
    if (fault.includes("split")) await app.split("m");
    await app.pass(10_000);
    expect(signal.aborted).toBe(false);
    await (fault === "a crash" ? a.abandon() : app.grant(b, "a test"));
    expect(await running).toMatchObject({ error: { reason: "UNCERTAIN" } });
    expect([signal.aborted, app.warnings]).toEqual([true, []]);
  },
);

test("a range can still be cloned, with the fields that it always had", async () => {
  const { node } = await World.withNode();
  const fields = Object.keys(structuredClone(node.ranges()[0]));
  expect(fields).toEqual(["keyspace", "rangeId", "span", "epoch", "epochFloor"]);
});

test("owns agrees with the routes for every key of a hash keyspace", async () => {
  const app = await Application.start({ kind: "hash", partitions: 8 });
  const nodes = [await app.add("a"), await app.add("b")];
  await app.until(() => nodes.every((node) => node.ranges().length === 4));
  for (let n = 0; n < 40; n++) {
    const owners = nodes.filter((node) => node.owns("kv", n % 2 ? `k${n}` : Buffer.from(`k${n}`)));
    expect(owners.map(({ id }) => id)).toEqual([(await app.call(`k${n}`, 0)).by]);
  }
  expect(nodes[0]?.owns("other", "k1")).toBe(false);
});

test("serial loses no increment, lets other keys run, and survives handlers that throw", async () => {
  const { node, world } = await World.withNode();
  const [claim, counts] = [
    await world.claim({ operationId: undefined }),
    new Map<string, number>(),
  ];
  const increment = (keys: string[], fails = false) =>
    node.runAll(
      keys.map((key) => ({ ...claim, key })),
      async () => {
        const old = keys.map((key) => counts.get(key) ?? 0);
        await world.pass(10);
        if (fails) throw new Error("no");
        keys.forEach((key, at) => counts.set(key, old[at] + 1));
      },
      { serial: true },
    );
  const all = Promise.allSettled(
    Array.from({ length: 25 }).flatMap(() => [
      increment(["x", "y"]),
      increment(["x"], true),
      increment(["y", "x"]),
    ]),
  );
  await increment(["z"]);
  expect(counts.get("x") ?? 0).toBeLessThan(3);
  await all;
  expect(Object.fromEntries(counts)).toEqual({ x: 50, y: 50, z: 1 });
});

test("a serial queue is bounded, and its requests do not start after the lease is lost", async () => {
  const { node, world } = await World.withNode({ maxInFlight: 40 });
  const claim = await world.claim({ operationId: undefined });
  let runs = 0;
  const calls = Array.from({ length: 12 }, () =>
    node.run(claim, () => (runs++, world.pass(2_000)), { serial: true }),
  );
  expect(await calls[11]).toMatchObject({ error: { reason: "OVERLOADED" } });
  await node.abandon();
  await Promise.all(calls);
  expect(runs).toBe(1);
});

test("a slow read's result waits a few seconds for the next attempt", async () => {
  const { node, world } = await World.withNode();
  const claim = await world.claim();
  let runs = 0;
  const read = () =>
    node.run(claim, () => world.pass(1_100).then(() => ++runs), { readOnly: true });
  await read();
  await world.pass(2_000);
  expect(await read()).toEqual({ ok: true, value: 1 });
  await world.pass(5_000);
  expect(await read()).toEqual({ ok: true, value: 2 });
});

test.each([{}, { maxStalenessMs: 1_000 }])(
  "another cluster's claim %o runs no handler",
  async (more) => {
    const { node, world } = await World.withNode();
    const claim = await world.claim({ ...more, clusterId: "f".repeat(32) });
    expect(await node.run(claim, () => 1, { readOnly: true })).toMatchObject({ ok: false });
  },
);

test("when every node is unhealthy, the ranges stay, and serve as soon as that ends", async () => {
  const app = await Application.start({ splitAt: ["m"] });
  let isUp = true;
  const nodes = [
    await app.add("a", { isHealthy: () => isUp }),
    await app.add("b", { isHealthy: () => isUp }),
  ];
  await app.until(() => nodes.every((node) => node.ranges().length === 1));
  const before = await app.ranges();
  isUp = false;
  await app.pass(2_000);
  const call = app.call("apple", 0);
  await app.pass(30_000);
  isUp = true;
  const { delayMs } = await call;
  expect([delayMs >= 30_000, delayMs < 32_000]).toEqual([true, true]);
  await app.pass(10_000);
  expect(await app.ranges()).toEqual(before);
});

test.each([new Error(`\u001b[2J\ud800${"é😀".repeat(900)}`), "", undefined])(
  "a range leaves a node whose listener throws, whatever it throws (%#)",
  async (thrown) => {
    const app = await Application.start();
    (await app.add("a")).on("acquired", () => {
      throw thrown;
    });
    await app.until(() => app.warnings.length > 0);
    await app.add("b");
    expect(await app.call("apple", 0)).toMatchObject({ runs: ["b"] });
  },
);

test("join waits for its name to become free, and close ends such a wait", async () => {
  const app = await Application.start();
  const first = await app.add("a");
  await app.until(() => first.ranges().length === 1);
  const [other, causes] = [app.cluster.connect(), new Set<string>()];
  const options = { id: "a", address: "a:80", keyspaces: ["kv"], wait: true };
  const given = other.join({ ...options, dataDir: "x" }).catch(() => "ended");
  const second = app.cadastre.join({
    ...options,
    dataDir: "y",
    onWait: ({ reason }) => causes.add(reason),
  });
  await app.pass(40_000);
  await other.close();
  expect([await given, [...causes], first.ranges().length]).toEqual([
    "ended",
    ["NODE_ID_TAKEN"],
    1,
  ]);
  await first.abandon();
  const node = await second;
  await app.until(() => node.ranges().length === 1);
});

test("work that is tied to a signal starts again for the half of a split that stays", async () => {
  const app = await Application.start();
  const signals: AbortSignal[] = [];
  const a = (await app.add("a")).on("acquired", ({ signal }) => signals.push(signal));
  await app.until(() => a.ranges().length === 1);
  await app.split("m");
  const b = await app.add("b");
  await app.until(() => b.ranges().length === 1);
  await app.pass(5_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
});

test("a range that comes back is loaded only after the node's own flush", async () => {
  const app = await Application.start({ placement: "manual" });
  const [a, b] = [await app.add("a", { flushMs: 10_000 }), await app.add("b")];
  for (const node of [a, b, a]) await app.grant(node);
  expect(app.log).toEqual(["a acquired", "a releasing", "a aborted", "a flushed", "a acquired"]);
});

test.each([true, false])(
  "after a lapse, a handler runs again if it read its signal (%s)",
  async (reads) => {
    const app = await Application.start();
    const { ownership } = app.cadastre.client;
    const { renew } = ownership;
    const a = await app.add("a");
    await app.until(() => a.ranges().length === 1);
    const [claim, steps] = [await app.claim(), [] as number[]];
    const write = () =>
      a.run(claim, async (context) => {
        let step = 0;
        for (; step < 50 && !(reads && context.signal.aborted); step++) await app.pass(100);
        steps.push(step);
      });
    const losing: typeof renew = (...call) =>
      renew(...call).then(() => Promise.reject(localError("TRANSIENT", "lost")));
    Object.assign(ownership, { renew: losing });
    expect((await write()).ok).toBe(false);
    Object.assign(ownership, { renew });
    await app.until(() => a.ranges().length === 1);
    expect([(await write()).ok, steps.at(-1), steps.length]).toEqual([true, 50, reads ? 2 : 1]);
  },
);

test("a node that is sick two seconds in three loses its range", async () => {
  const app = await Application.start();
  const a = await app.add("a", { isHealthy: () => app.clock.nowMs() % 3_000 < 1_000 });
  await app.until(() => a.ranges().length === 1);
  const b = await app.add("b");
  await app.pass(15_000);
  expect(b.ranges()).toHaveLength(1);
});

test("a sick node logs it, and is no reason to let the last healthy one stop", async () => {
  const app = await Application.start();
  const lines: string[] = [];
  const warn = (_: object, line: string) => lines.push(line);
  const cadastre = app.cluster.connect({ logger: { warn, debug() {}, info() {}, error() {} } });
  const a = await cadastre.join({
    id: "a",
    address: "a:80",
    keyspaces: ["kv"],
    isHealthy: () => false,
  });
  await app.until(() => a.ranges().length === 1);
  const b = await app.add("b");
  await app.until(() => b.ranges().length === 1);
  await app.pass(3_000);
  const obstacles = async (id: string) =>
    (await cadastre.client.moves.canStop({ nodeIds: [id] })).obstacles;
  expect([await obstacles("a"), await obstacles("b")]).toMatchObject([[], [{ nodeId: "b" }]]);
  expect(lines).toEqual(["range unhealthy"]);
});

test("an unreachable node is no reason to let the last reachable one stop", async () => {
  const app = await Application.start({ kind: "hash", partitions: 6 });
  for (const id of "abc") await app.add(id, { address: `${id}:80` });
  await app.until(() => [...app.nodes.values()].every((node) => node.ranges().length === 2));
  const { directory, moves } = app.cadastre.client;
  const obstacles = async (...nodeIds: string[]) => (await moves.canStop({ nodeIds })).obstacles;
  expect(await obstacles("a", "b")).toEqual([]);
  const group = FIRST_SHARD;
  await directory.reportUnreachable({ group, nodeId: "c", address: "c:80", why: "refused" });
  await app.pass(3_000);
  expect(await obstacles("a", "b")).toMatchObject([{ nodeId: "a" }, { nodeId: "b" }]);
  expect([await obstacles("a"), await obstacles("a", "c")]).toEqual([[], []]);
});

test.each([
  { loadMs: 500, flushed: ["quick", "slow"] },
  { loadMs: 3_000, flushed: ["quick", "slow"] },
  { loadMs: 60_000, flushed: ["quick"] },
])("leave releases a range that becomes ready meanwhile: $loadMs ms", async (expected) => {
  const app = await Application.start({ kind: "hash", partitions: 2 });
  const a = await app.add("a");
  const flushed: string[] = [];
  const load: (range: OwnedRange) => unknown = ({ span }) =>
    app.pass(span.endKey ? 0 : expected.loadMs);
  const flush: (range: OwnedRange) => unknown = async ({ signal, span }) => {
    await app.pass(4_000);
    if (!signal.aborted) flushed.push(span.endKey ? "quick" : "slow");
  };
  a.on("acquired", load).on("releasing", flush);
  await app.until(() => a.ranges().length === 1);
  await a.leave();
  expect(flushed).toEqual(expected.flushed);
});
