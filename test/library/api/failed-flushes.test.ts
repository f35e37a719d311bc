// Flushes that fail or hang (law 56). Balancing keeps the range with its state, and a stop or a
// drain gives the state up and says so.
import { describe, expect, test } from "vitest";
import type { KeyspaceOptions, OwnedRange } from "../../../src/index.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { latch } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { Application } from "./application.ts";

/** Node "a" has both ranges and this flush, and balancing wants one of them for node "b". */
async function balancing(flush: (range: OwnedRange) => unknown, keyspace: KeyspaceOptions = {}) {
  const app = await Application.start({ splitAt: ["m"], ...keyspace });
  const a = await app.add("a");
  await app.until(() => a.ranges().length === 2);
  const lostIds: string[] = [];
  a.on("releasing", flush).on("lost", ({ rangeId }) => lostIds.push(rangeId));
  const b = await app.add("b");
  const problems = async () => (await app.cadastre.client.directory.getVerdict({})).problems;
  return { a, app, b, lostIds, problems };
}

function fail(): never {
  throw new Error("the database is read-only");
}

describe.each([
  { name: "shared data", data: "shared" },
  { name: "local data", data: "local" },
] as const)("$name", ({ data }) => {
  test("a range whose flush fails is served without a pause, and moves once it is saved", async () => {
    let isDown = true;
    const { app, b, lostIds, problems } = await balancing(() => isDown && fail(), { data });
    const calls = [];
    for (let second = 0; second < 30; second++) {
      calls.push(app.call("apple", 0), app.call("pear", 0));
      await app.pass(1_000);
    }
    const ends = await Promise.all(calls);
    expect(ends.filter(({ by, delayMs }) => by !== "a" || delayMs > 500)).toEqual([]);
    expect(lostIds).toEqual([]);
    const [problem, ...others] = await problems();
    expect([problem, others]).toMatchObject([{ kind: "flushFails", subject: "a" }, []]);
    expect(problem?.cause).toContain("is read-only");
    isDown = false;
    await app.until(() => b.ranges().length === 1);
  });
});

test("the problem ends by itself when balancing no longer wants the range", async () => {
  const { app, b, problems } = await balancing(fail);
  await app.until(async () => (await problems()).length > 0);
  await b.leave();
  await app.pass(130_000);
  expect(await problems()).toEqual([]);
});

test("the problem ends once another range has been saved in that one's place", async () => {
  let isDown = true;
  const failedIds = new Set<string>();
  const flush = ({ rangeId }: OwnedRange) => isDown && failedIds.add(rangeId) && fail();
  const { app, b, problems } = await balancing(flush);
  await app.until(() => failedIds.size === 2);
  isDown = false;
  await app.until(() => b.ranges().length === 1);
  await app.pass(10_000);
  expect(await problems()).toEqual([]);
});

test("a flush that hangs closes its range once, and no second flush starts beside it", async () => {
  const [database, flushedIds] = [latch(), [] as string[]];
  const { a, app, b, lostIds } = await balancing(({ rangeId }) => {
    flushedIds.push(rangeId);
    return database.opened;
  });
  await app.until(() => flushedIds.length === 2);
  await app.pass(16_000);
  for (let round = 0; round < 20; round++) {
    const ends = await Promise.all([app.call("apple", 0), app.call("pear", 0)]);
    expect(ends.filter(({ by, delayMs }) => by !== "a" || delayMs > 500)).toEqual([]);
    await app.pass(10_000);
  }
  expect(lostIds).toEqual([]);
  // The stop's own flushes wait for the earlier ones, which have missed the later writes.
  const left = a.leave();
  await app.pass(5_000);
  expect(flushedIds).toHaveLength(2);
  database.open();
  expect([await left, flushedIds.length]).toEqual([{ unflushed: [] }, 4]);
  await app.until(() => b.ranges().length === 2);
});

test("a split during a flush that then fails drops no state", async () => {
  let flushCount = 0;
  const { a, app, lostIds } = await balancing(async () => {
    flushCount++;
    await app.pass(3_000);
    fail();
  });
  await app.until(() => flushCount > 0);
  await app.split("g");
  await app.split("t");
  await app.pass(40_000);
  expect([lostIds, a.ranges().length]).toEqual([[], 4]);
  expect(await app.call("apple", 0)).toMatchObject({ by: "a" });
});

test("a drain that is lifted while its flush fails drops no state", async () => {
  const app = await Application.start();
  const a = await app.add("a");
  await app.until(() => a.ranges().length === 1);
  const events: string[] = [];
  a.on("releasing", () => (events.push("releasing"), fail())).on("lost", () => events.push("lost"));
  await app.add("b");
  await app.pass(1_000);
  const { ownership } = app.cadastre.client;
  await ownership.drainNode({ nodeId: "a" });
  await app.until(() => events.length > 2);
  await ownership.drainNode({ nodeId: "a", undrain: true });
  await app.pass(20_000);
  expect(events).not.toContain("lost");
  expect(await app.call("apple", 0)).toMatchObject({ by: "a" });
});

test.each([
  { name: "fails", flush: fail, why: "the database is read-only" },
  { name: "hangs", flush: () => new Promise(() => {}), why: "not succeeded after 15000 ms" },
])("a stop whose flush $name waits only for its time, and says so", async ({ flush, why }) => {
  const { a, app } = await balancing(flush);
  const ids = a.ranges().map(({ rangeId }) => rangeId);
  await app.pass(20_000);
  const startMs = app.clock.nowMs();
  const { unflushed } = await a.leave();
  expect(app.clock.nowMs() - startMs).toBeLessThan(17_000);
  expect(new Set(unflushed.map(({ rangeId }) => rangeId))).toEqual(new Set(ids));
  for (const range of unflushed) expect(range.why).toContain(why);
});

test("a stop that loses its leases before it has flushed says so", async () => {
  const app = await Application.start();
  const a = await app.add("a", { flushMs: 10_000 });
  await app.until(() => a.ranges().length === 1);
  const left = a.leave();
  await app.until(() => app.log.includes("a releasing"));
  void a.abandon();
  expect(await left).toMatchObject({ unflushed: [{ why: "its lease ended before it was saved" }] });
});

test("`node drain --wait` fails if it gave unsaved state up, and a later drain does not", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  let isDown = true;
  there(placed.nodes.get("a"))
    .on("warning", () => {})
    .on("releasing", () => isDown && fail());
  const { exitCode, stderr } = await placed.cli("node drain a --wait");
  expect(stderr).toContain("gave up the unsaved state of 6 ranges: the database is read-only");
  expect(exitCode).toBe(4);
  isDown = false;
  await placed.cli("node undrain a");
  await placed.until({ a: 6, b: 6 }, 60_000);
  expect(await placed.cli("node drain a --wait")).toMatchObject({ exitCode: 0 });
});
