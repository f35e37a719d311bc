// Hand-overs go at the application's pace, and stall as few requests as they can (law 40).
import { expect, test } from "vitest";
import { StorageNode } from "../../../src/library/node/storage-node.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { OwnedRange } from "../../../src/index.ts";
import { there } from "../../there.ts";
import { Application } from "../application.ts";

/** Node "a" with all ranges, and node "b", which notes each range that it loads too early. */
async function leaving(partitions: number, drainMs?: number) {
  const app = await Application.start({ kind: "hash", partitions });
  const a = await app.add("a", { drainMs });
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
  const { a, app, early, flushed, leave } = await leaving(1, drainMs);
  a.on("releasing", ({ rangeId }): unknown => app.pass(14_000).then(() => flushed.add(rangeId)));
  await leave();
  expect([early, app.warnings]).toEqual([[], []]);
});

test.each([
  { name: "every flush succeeds", hanging: 0 },
  { name: "one hangs", hanging: 1 },
])("listeners that queue their flushes get time for each: $name", async ({ hanging }) => {
  const { a, app, early, flushed, leave } = await leaving(8, 2_000);
  let [queue, count] = [Promise.resolve<unknown>(undefined), 0];
  a.on("releasing", ({ rangeId }): unknown => {
    if (count++ < hanging) return new Promise(() => {});
    return (queue = queue.then(() => app.pass(1_500)).then(() => flushed.add(rangeId)));
  });
  await leave();
  expect([early.length, app.warnings.length]).toEqual([hanging, hanging]);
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
