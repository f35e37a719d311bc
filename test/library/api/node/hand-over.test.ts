// Planned hand-overs as an application sees them (law 40). Leases last 3 s, so every slow handler
// and flush here outlasts one.
import { describe, expect, test } from "vitest";
import { spansOverlap } from "../../../../src/common/base/span.ts";
import type { OwnedRange } from "../../../../src/index.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { Application } from "../application.ts";

const ORDER = ["a acquired", "a releasing", "a flushed", "a aborted", "b acquired"];

describe.each([
  { name: "shared data", data: "shared" },
  { name: "local data", data: "local" },
  { name: "replicas", data: "local", replicas: 2 },
] as const)("$name", ({ name: _name, ...keyspace }) => {
  test("balancing neither interrupts nor delays slow requests, and follows when they end", async () => {
    const app = await Application.start({ ...keyspace, splitAt: ["m"] });
    const a = await app.add("a");
    await app.until(() => a.ranges().length === 2);
    const calls = [];
    for (let second = 0; second < 50; second++) {
      for (const key of ["apple", "pear"]) calls.push(app.call(key, second % 5 === 0 ? 12_000 : 0));
      if (second === 1) await app.add("b");
      await app.pass(1_000);
    }
    const ends = await Promise.all(calls);
    expect(ends.filter(({ delayMs, runs }) => runs.length > 1 || delayMs > 500)).toEqual([]);
    await app.until(() => app.nodes.get("b")?.ranges().length === 1);
    const { moves } = await app.cadastre.client.moves.listMoves({});
    expect(moves.filter(({ step }) => step === "aborted")).toEqual([]);
  });

  test("a range that is never idle is balanced if its requests fit into the drain time", async () => {
    const app = await Application.start({ ...keyspace, splitAt: ["m"] });
    const a = await app.add("a");
    await app.until(() => a.ranges().length === 2);
    const [b, calls] = [await app.add("b"), [] as ReturnType<typeof app.call>[]];
    await app.until(async () => {
      calls.push(app.call("apple", 1_500), app.call("pear", 1_500));
      await app.pass(300);
      return b.ranges().length === 1;
    });
    expect((await Promise.all(calls)).filter(({ runs }) => runs.length > 1)).toEqual([]);
  });

  test("a drain waits for drainMs, and the successor loads after the flush", async () => {
    const app = await Application.start(keyspace);
    const a = await app.add("a", { drainMs: 45_000, flushMs: 8_000 });
    await app.until(() => a.ranges().length === 1);
    const b = await app.add("b", { flushMs: 0 });
    await app.pass(4_000);
    const call = app.call("apple", 35_000);
    await app.pass(100);
    await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
    expect(await call).toMatchObject({ runs: ["a"], by: "a" });
    await app.until(() => b.ranges().length === 1);
    expect([app.log, app.warnings]).toEqual([ORDER, []]);
  });
});

test.each([
  { replicas: 2, ms: 30_000, runs: ["a", "b"] },
  { replicas: 1, ms: 12_000, runs: ["a"] },
])(
  "a request beyond drainMs does not make a drain of $replicas copies start over",
  async ({ ms, replicas, runs }) => {
    const { app, b } = await twoNodes({ flushMs: 0 }, { data: "local", replicas });
    await app.pass(4_000);
    const call = app.call("apple", ms);
    await app.pass(100);
    await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
    await app.pass(14_000);
    expect([app.log, b.ranges().length]).toEqual([ORDER, 1]);
    expect(await call).toMatchObject({ runs });
  },
);

async function twoNodes(options: Parameters<Application["add"]>[1], keyspace = {}) {
  const app = await Application.start(keyspace);
  const a = await app.add("a", options);
  if ("placement" in keyspace) await app.grant(a);
  await app.until(() => a.ranges().length === 1);
  const b = await app.add("b", { flushMs: 0 });
  await app.pass(1_000);
  return { app, a, b };
}

test("a write that ends during the flush is not acknowledged by the old owner", async () => {
  const { a, app } = await twoNodes({ flushMs: 4_000 });
  const call = app.call("apple", 7_000, { repeatable: true });
  await app.pass(100);
  await a.leave();
  expect(await call).toMatchObject({ runs: ["a", "b"], by: "b" });
  expect(app.warnings).toEqual([expect.stringContaining("raise drainMs")]);
});

test("a result that no attempt has heard waits for the next one before the range leaves", async () => {
  const { a, app } = await twoNodes({});
  const claim = await app.claim();
  const late = a.run(claim, () => app.pass(1_200).then(() => "first run"), { timeoutMs: 1_000 });
  void a.leave();
  await late;
  await app.pass(900);
  expect(await a.run(claim, () => "second run")).toEqual({ ok: true, value: "first run" });
  await app.pass(200);
  expect(a.ranges()).toEqual([]);
});

test("a flush that hangs holds the range for its stated time, and is aborted first", async () => {
  const { a, app, b } = await twoNodes({ flushMs: 600_000, drainMs: 4_000 });
  const startMs = app.clock.nowMs();
  await a.leave();
  await app.until(() => b.ranges().length === 1);
  expect(Math.floor((app.clock.nowMs() - startMs) / 1_000)).toBe(4);
  expect(app.log).toEqual(ORDER.filter((line) => line !== "a flushed"));
  expect(app.warnings).toEqual([expect.stringContaining("raise drainMs")]);
});

test("an operator's hand-over waits for the flush too", async () => {
  const { app, b } = await twoNodes({ flushMs: 1_000 }, { placement: "manual" });
  await app.grant(b);
  expect(app.log).toEqual(ORDER);
});

test("the last node flushes before it leaves, and keeps its lease meanwhile", async () => {
  const app = await Application.start();
  const a = await app.add("a", { flushMs: 8_000 });
  await app.until(() => a.ranges().length === 1);
  await a.leave();
  expect(app.log).toEqual(ORDER.slice(0, 4));
});

test("a range whose target dies during the flush is acquired again", async () => {
  const { app, b } = await twoNodes({ flushMs: 12_000 });
  await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
  await app.until(() => app.log.includes("a releasing"));
  await b.abandon();
  expect(await app.call("apple", 0)).toMatchObject({ runs: ["a"] });
  expect(app.log).toEqual([...ORDER.slice(0, 4), "a acquired"]);
});

test("a range whose hand-over is withdrawn during the flush is acquired again", async () => {
  const { app, b } = await twoNodes({ flushMs: 1_000 }, { placement: "manual" });
  await app.ask(b);
  await app.until(() => app.log.includes("a releasing"));
  const [range] = await app.ranges();
  await app.cadastre.client.ownership.withdrawSuccessor({
    group: range.group,
    ...expectedOf(range),
  });
  expect(await app.call("apple", 0)).toMatchObject({ runs: ["a"] });
  expect(app.log).toEqual([...ORDER.slice(0, 4), "a acquired"]);
});

test("a split during the flush neither aborts it nor lets the successor overtake it", async () => {
  const { a, app, b } = await twoNodes({});
  const [flushing, faults, flushed] = [new Set<OwnedRange>(), [] as string[], new Set<string>()];
  const flush = async (range: OwnedRange) => {
    flushing.add(range);
    await app.pass(5_000);
    if (range.signal.aborted) faults.push("a flush was aborted");
    flushing.delete(range);
    flushed.add(range.rangeId);
  };
  a.on("releasing", (range): unknown => flush(range));
  b.on("acquired", ({ rangeId, span }) => {
    const isEarly = [...flushing].some((range) => spansOverlap(range.span, span));
    if (isEarly || !flushed.has(rangeId)) faults.push("b loaded before the flush");
  });
  await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
  await app.until(() => flushing.size > 0);
  await app.split("m");
  await app.until(() => b.ranges().length === 2);
  expect(faults).toEqual([]);
});

test("a running acquired listener postpones nothing, and hears of the loss by its signal", async () => {
  const app = await Application.start();
  const a = await app.add("a", { flushMs: 10_000 });
  const loop = ({ signal }: { signal: AbortSignal }): unknown =>
    new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  a.on("acquired", loop).on("lost", () => app.warnings.push("lost"));
  await app.until(() => app.log.length === 1);
  await app.add("b", { flushMs: 0 });
  await app.pass(1_000);
  await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
  await app.pass(3_000);
  expect([app.log, app.warnings]).toEqual([["a acquired", "a aborted", "b acquired"], ["lost"]]);
});

test("a merge that raises an epoch waits for the running operations", async () => {
  const app = await Application.start({ splitAt: ["m"], placement: "manual" });
  const a = await app.add("a");
  await app.grant(a);
  const call = app.call("apple", 2_000);
  await app.pass(100);
  await app.merge();
  await app.until(() => a.ranges().length === 1);
  expect(await call).toMatchObject({ runs: ["a"] });
});

test.each([
  { ms: 13_000, atMs: 9_500, keyspace: {} },
  { ms: 1_200, atMs: 100, keyspace: { data: "local", replicas: 2 } },
])(
  "the repeats of a $ms ms write do not run it again in an operator's hand-over",
  async ({ atMs, keyspace, ms }) => {
    const { app, b } = await twoNodes({}, { placement: "manual", leaseMs: 10_000, ...keyspace });
    await app.pass(12_000);
    const call = app.call("apple", ms);
    await app.pass(atMs);
    await app.grant(b);
    await app.pass(4_000);
    expect(await call).toMatchObject({ runs: ["a"] });
  },
);

test.each(["auto", "manual"])(
  "during a flush (%s), a key is owned but not admitted",
  async (way) => {
    const { a, app, b } = await twoNodes(
      { flushMs: 1_000 },
      way === "auto" ? {} : { placement: way },
    );
    const claim = await app.claim();
    void (way === "auto" ? a.leave() : app.ask(b));
    await app.until(() => app.log.includes("a releasing"));
    expect([a.owns("kv", "apple"), a.seat.guard(claim as never).ok]).toEqual([true, false]);
    await app.until(() => app.log.includes("a flushed"));
    expect(a.owns("kv", "apple")).toBe(false);
  },
);

test("a served range is not merged with one that is still loading", async () => {
  const app = await Application.start({ splitAt: ["m"] });
  const a = await app.add("a", { flushMs: 0 });
  a.on("acquired", ({ span }): unknown => span.endKey && app.pass(60_000));
  await app.until(() => a.ranges().length === 1);
  await app.merge();
  await app.pass(2_000);
  await a.leave();
  expect(app.log).toContain("a flushed");
});

test("listeners that never return slow a drain toward their node only once", async () => {
  const app = await Application.start({ kind: "hash", partitions: 32 });
  const a = await app.add("a");
  await app.until(() => a.ranges().length === 32);
  (await app.add("b")).on("acquired", (): unknown => new Promise(() => {}));
  await app.pass(1_000);
  await app.cadastre.client.ownership.drainNode({ nodeId: "a" });
  await app.pass(40_000);
  expect(a.ranges()).toEqual([]);
});

test("a flush that fails is repeated alone, and the hand-over waits for it", async () => {
  const { a, app, b } = await twoNodes({ flushMs: 0 });
  const upAtMs = app.clock.nowMs() + 10_000;
  a.on("releasing", () => {
    if (app.clock.nowMs() < upAtMs) throw new Error("no database");
    app.log.push("saved");
  });
  await a.leave();
  await app.until(() => b.ranges().length === 1);
  expect(app.log).toEqual(ORDER.toSpliced(3, 0, "saved"));
});

test("a write whose first attempt made room for repeats is still cut off by the flush", async () => {
  const { a, app } = await twoNodes({ flushMs: 4_000 });
  const claim = await app.claim();
  const attempts = Array.from({ length: 12 }, () => a.run(claim, () => app.pass(7_000)));
  await app.pass(100);
  await a.leave();
  expect((await Promise.all(attempts)).filter(({ ok }) => ok)).toEqual([]);
});
