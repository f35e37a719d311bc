// Hand-overs go at the application's pace, and stall as few requests as they can (law 40).
import { expect, test } from "vitest";
import { SpanQueue } from "../../../../src/cli/sidecar/span-queue.ts";
import { StorageNode } from "../../../../src/library/join/storage-node.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { JoinOptions, OwnedRange } from "../../../../src/index.ts";
import { there } from "../../../kit/there.ts";
import { Application } from "../application.ts";

/** Node "a" with all ranges, and node "b", which notes each range that it loads too early. */
async function leaving(partitions: number, options: Partial<JoinOptions> = {}) {
  const app = await Application.start({ kind: "hash", partitions });
  const a = await app.add("a", options);
  await app.until(() => a.ranges().length === partitions);
  const [flushed, early] = [new Set<string>(), [] as string[]];
  const leave = async () => {
    const b = await app.add("b");
    b.on("acquired", ({ rangeId }) => flushed.has(rangeId) || early.push(rangeId));
    await app.pass(500);
    await a.leave();
    await app.until(() => b.ranges().length === partitions);
  };
  return { a, app, early, flushed, leave };
}

test.each([undefined, 5_000, 8_000, 15_000])("drainMs %s leaves a flush 15 s", async (drainMs) => {
  const { a, app, early, flushed, leave } = await leaving(1, { drainMs });
  a.on("releasing", ({ rangeId }): unknown => app.pass(14_000).then(() => flushed.add(rangeId)));
  await leave();
  expect([early, app.warnings]).toEqual([[], []]);
});

test.each([
  { name: "every flush succeeds", hanging: 0, failing: 0 },
  { name: "one hangs", hanging: 1, failing: 0 },
  { name: "two fail once", hanging: 0, failing: 2 },
])("listeners that queue their flushes get time for each: $name", async ({ failing, hanging }) => {
  const { a, app, early, flushed, leave } = await leaving(8, { drainMs: 2_000 });
  let [queue, count] = [Promise.resolve<unknown>(undefined), 0];
  a.on("releasing", ({ rangeId }): unknown => {
    if (count++ < hanging) return new Promise(() => {});
    if (count <= failing) throw new Error("no database");
    return (queue = queue.then(() => app.pass(1_500)).then(() => flushed.add(rangeId)));
  });
  await leave();
  expect([early.length, app.warnings.length]).toEqual([hanging, hanging + failing]);
});

test("with a stated number of flushes at a time, ranges serve until their turn", async () => {
  const { a, app, early, flushed, leave } = await leaving(24);
  let [running, most] = [0, 0];
  const releasing = async ({ rangeId }: OwnedRange) => {
    most = Math.max(most, ++running);
    await app.pass(2_000);
    running--;
    flushed.add(rangeId);
  };
  StorageNode.add(a, () => ({ flushes: { limitMs: 3_000, atOnce: 2 }, releasing }));
  const [left, calls] = [leave(), [] as ReturnType<typeof app.call>[]];
  for (let n = 0; n < 100; n++) {
    calls.push(app.call(`k${n}`, 0));
    await app.pass(240);
  }
  await left;
  expect([early, most, app.warnings]).toEqual([[], 2, []]);
  expect((await Promise.all(calls)).filter(({ delayMs }) => delayMs > 4_000)).toEqual([]);
});

test.each([
  { name: "slow requests", handlerMs: 3_000, flushMs: 3_000, stopMs: 60_000 },
  { name: "quick flushes", handlerMs: 4_000, flushMs: 10, stopMs: 15_000 },
])("closed ranges do not pile up behind the flushes: $name", async (given) => {
  const { a, app, early, flushed, leave } = await leaving(16, { flushConcurrency: 1 });
  let [queue, isOver, longestMs] = [Promise.resolve<unknown>(undefined), false, 0];
  a.on("releasing", ({ rangeId }): unknown => {
    return (queue = queue.then(() => app.pass(given.flushMs)).then(() => flushed.add(rangeId)));
  });
  const callers = Array.from({ length: 48 }, async (_, n) => {
    await app.pass(70 * n);
    while (!isOver) {
      const { delayMs } = await app.call(`k${n}`, given.handlerMs);
      longestMs = Math.max(longestMs, delayMs);
    }
  });
  await app.pass(4_000);
  const startMs = app.clock.nowMs();
  await leave();
  isOver = true;
  const stopMs = app.clock.nowMs() - startMs;
  await Promise.all(callers);
  expect(stopMs).toBeLessThan(given.stopMs);
  expect(early).toEqual([]);
  expect(longestMs).toBeLessThan(given.handlerMs + 2 * given.flushMs + 2_000);
});

test("the last node also serves each range until its turn", async () => {
  const app = await Application.start({ splitAt: ["g", "m"] });
  const a = await app.add("a", { flushConcurrency: 1, flushMs: 5_000 });
  await app.until(() => a.ranges().length === 3);
  const left = a.leave();
  await app.until(() => app.log.includes("a releasing"));
  const calls = ["apple", "kiwi", "pear"].map((key) => app.call(key, 0));
  await left;
  await app.add("b");
  expect((await Promise.all(calls)).filter(({ by }) => by === "a")).toHaveLength(2);
});

test.each([
  { name: "one round hangs", hanging: 2, unflushed: 2, limitMs: 35_000 },
  { name: "all hang", hanging: 16, unflushed: 16, limitMs: 40_000 },
  { name: "for ever", hanging: 2, hangMs: 1e9, unflushed: 16, limitMs: 40_000 },
  { name: "all hang on a sick node", hanging: 16, isSick: true, unflushed: 16, limitMs: 10_000 },
])("ranges stop waiting for turns that lead nowhere: $name", async (given) => {
  let [count, isHealthy] = [0, true];
  const { a, app, early, flushed, leave } = await leaving(16, { isHealthy: () => isHealthy });
  const queue = new SpanQueue(2);
  const releasing = ({ rangeId, span }: OwnedRange) =>
    queue.run(span, async () => {
      if (count++ < given.hanging) await app.pass(given.hangMs ?? 30_000);
      else flushed.add(rangeId);
    });
  StorageNode.add(a, () => ({ flushes: { limitMs: 3_000, atOnce: 2 }, releasing }));
  isHealthy = !given.isSick;
  const startMs = app.clock.nowMs();
  await leave();
  expect(early).toHaveLength(given.unflushed);
  expect(app.clock.nowMs() - startMs).toBeLessThan(given.limitMs);
});

test("a short outage does not use up the time of the waiting ranges", async () => {
  const { a, app, early, flushed, leave } = await leaving(16);
  let [endMs, running, most] = [0, 0, 0];
  const releasing = async ({ rangeId }: OwnedRange) => {
    endMs ||= app.clock.nowMs() + 4_500;
    if (app.clock.nowMs() < endMs) throw new Error("no database");
    most = Math.max(most, ++running);
    await app.pass(6_000);
    running--;
    flushed.add(rangeId);
  };
  StorageNode.add(a, () => ({ flushes: { limitMs: 10_000, atOnce: 2 }, releasing }));
  await leave();
  expect([most, early.length]).toEqual([2, 2]);
});

test("flushes that keep failing do not take their time one after another", async () => {
  const { a, app, leave } = await leaving(16);
  const releasing = () => Promise.reject(new Error("no database"));
  StorageNode.add(a, () => ({ flushes: { limitMs: 3_000, atOnce: 2 }, releasing }));
  const startMs = app.clock.nowMs();
  await leave();
  expect(app.clock.nowMs() - startMs).toBeLessThan(9_000);
});

test("balancing waits for a long request without stalling the short ones", async () => {
  const app = await Application.start({ splitAt: ["m"] });
  const a = await app.add("a", { drainMs: 60_000 });
  await app.until(() => a.ranges().length === 2);
  const slow = () => Promise.all(["apple", "pear"].map((key) => app.call(key, 25_000)));
  await slow();
  const [long, b, calls] = [slow(), await app.add("b"), [] as ReturnType<typeof app.call>[]];
  await app.until(async () => {
    calls.push(app.call("ant", 0), app.call("plum", 0));
    await app.pass(500);
    return b.ranges().length === 1;
  });
  expect((await long).map(({ runs }) => runs)).toEqual([["a"], ["a"]]);
  expect((await Promise.all(calls)).filter(({ delayMs }) => delayMs > 4_500)).toEqual([]);
});

/** Keeps requests of four seconds running on "apple", without a gap, until `isDone`. */
async function whileBusy(app: Application, begin: () => Promise<unknown>, isDone: () => boolean) {
  const calls: ReturnType<typeof app.call>[] = [];
  await app.until(async () => {
    if (calls.push(app.call("apple", 4_000)) === 20) await begin();
    await app.pass(500);
    return calls.length > 20 && isDone();
  });
  expect((await Promise.all(calls)).filter(({ runs }) => runs.length !== 1)).toEqual([]);
}

test("a merge gets the whole drain time, because only balancing is cut short", async () => {
  const app = await Application.start({ splitAt: ["m"], placement: "manual" });
  const a = await app.add("a");
  await app.grant(a);
  await whileBusy(
    app,
    () => app.merge(),
    () => a.ranges().length === 1,
  );
});

test("so does the reload of a range whose signal has aborted with its sibling", async () => {
  const app = await Application.start({ placement: "manual" });
  const [a] = [await app.add("a", { flushMs: 0 }), await app.add("b")];
  await app.grant(a);
  await app.split("m");
  const [, right] = await app.ranges();
  const items = [{ ...expectedOf(right), nodeId: "b", incarnation: undefined }];
  const grant = { group: right.group, items, onlyUnowned: false, handOver: true };
  await whileBusy(
    app,
    () => app.cadastre.client.ownership.grant(grant),
    () => app.log.filter((line) => line === "a acquired").length === 2,
  );
});

test("a range that cannot be prepared for its flush does not keep its turn", async () => {
  const app = await Application.start({ splitAt: ["m"], placement: "manual" });
  const a = await app.add("a");
  StorageNode.add(a, () => ({
    flushes: { limitMs: 3_000, atOnce: 1 },
    acquired: ({ span }) => span.endKey?.[0] === "m".charCodeAt(0) || Promise.reject(new Error()),
    releasing: () => {},
  }));
  await app.ask(a);
  await app.until(() => a.ranges().length === 1);
  const ranges = await app.ranges();
  const [left, right] = [there(ranges[0]), there(ranges[1])];
  const sides = { left: expectedOf(left), right: expectedOf(right) };
  await app.cadastre.client.ownership.mergeRanges({ group: left.group, ...sides, atOnce: true });
  await app.split("t");
  await app.pass(1_000);
  const ended = [a.leave().then(() => "left"), app.pass(8_000).then(() => "stuck")];
  const outcome = await Promise.race(ended);
  await a.abandon();
  expect(outcome).toBe("left");
});
