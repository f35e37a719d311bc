// What is given up while splits and merges are under way (laws 6, 12, 17, 24).
import { expect, test } from "vitest";
import type { RangeChange, RangeRecord } from "../../../../src/common/wire/api.ts";
import { changesFrame, snapshotFrame, span } from "../../client/support.ts";
import { Bench, durations, holdChange, ms, ours, renewAnswer } from "../support.ts";

function serving(...ranges: readonly RangeRecord[]): Bench {
  const bench = new Bench();
  bench.step({ kind: "sessionOpened", durations: durations() });
  bench.step({ kind: "frame", frame: snapshotFrame(10, ranges) });
  const accepted = bench.keeper.holds().map(({ epoch, record }) => {
    return { rangeId: record.descriptor.rangeId, epoch };
  });
  bench.step({ kind: "accepted", ranges: accepted });
  const sent = bench.keeper.renewal(ms(0));
  if (sent === undefined) throw new Error("there is a view");
  bench.step({ kind: "renewed", sent, answer: renewAnswer(10) });
  return bench;
}

function kindsOf(bench: Bench): string[] {
  return bench.keeper.holds().map(({ kind, record }) => `${record.descriptor.rangeId} ${kind}`);
}

function merged(retired: RangeRecord, before: RangeRecord, after: RangeRecord): RangeChange[] {
  return [
    { before: retired, after: undefined, cause: "merged" },
    { before, after, cause: "merged" },
  ];
}

test("a side of a split that was given up before the watch has shown it stays given up", () => {
  const whole = ours(5, { id: "r1" });
  const [left, right] = [
    ours(5, { id: "r1", end: "m", revision: 12 }),
    ours(5, { id: "r2", start: "m", revision: 12 }),
  ];
  const bench = serving(whole);
  const sent = bench.keeper.renewal(ms(100));
  if (sent === undefined) throw new Error("there is a view");
  const told = [holdChange("reshaped", 12, left), holdChange("reshaped", 12, right)];
  bench.step({ kind: "renewed", sent, answer: renewAnswer(13, told) });
  expect(kindsOf(bench)).toEqual(["r1 held", "r2 held"]);
  bench.step({ kind: "givingUp", rangeIds: ["r2"] });
  bench.step({ kind: "released", rangeIds: ["r2"] });
  // The release is under way, and the watch is behind.
  bench.step({
    kind: "frame",
    frame: changesFrame([[11, [{ before: whole, after: whole, cause: "accepted" }]]]),
  });
  const split: RangeChange[] = [
    { before: whole, after: left, cause: "split" },
    { before: undefined, after: right, cause: "split" },
  ];
  bench.step({ kind: "frame", frame: changesFrame([[12, split]]) });
  expect(kindsOf(bench)).toEqual(["r1 held"]);
  expect(bench.keeper.renewal(ms(200))?.except).toHaveLength(1);
});

test("keys whose range was given up are not served under the epoch of their neighbour at once", () => {
  const [left, right] = [ours(6, { id: "r1", end: "m" }), ours(5, { id: "r2", start: "m" })];
  for (const isOver of [false, true]) {
    const bench = serving(left, right);
    bench.step({ kind: "givingUp", rangeIds: ["r2"] });
    if (isOver) bench.step({ kind: "released", rangeIds: ["r2"] });
    const whole = ours(6, { id: "r1", revision: 12 });
    bench.step({ kind: "frame", frame: changesFrame([[12, merged(right, left, whole)]]) });
    expect(kindsOf(bench)).toEqual(["r1 granted"]);
  }
});

test("what was merged into a range that was given up is taken over anew, and renewed", () => {
  const [left, right] = [ours(6, { id: "r1", end: "m" }), ours(5, { id: "r2", start: "m" })];
  for (const isOver of [false, true]) {
    const bench = serving(left, right);
    bench.step({ kind: "givingUp", rangeIds: ["r1"] });
    if (isOver) bench.step({ kind: "released", rangeIds: ["r1"] });
    const whole = ours(6, { id: "r1", revision: 12 });
    bench.step({ kind: "frame", frame: changesFrame([[12, merged(right, left, whole)]]) });
    expect(kindsOf(bench)).toEqual(["r1 granted"]);
    expect(bench.keeper.hold("r1")?.isGivenUp).toBe(false);
    expect(bench.keeper.renewal(ms(200))?.except).toEqual([]);
  }
});

test("both sides of a range that was given up stay so, each for as long as it is ours", () => {
  const bench = serving(ours(5, { id: "r1" }));
  bench.step({ kind: "released", rangeIds: ["r1"] });
  const left = ours(5, { id: "r1", end: "m", revision: 12 });
  const right = ours(5, { id: "r2", start: "m", revision: 12 });
  bench.step({ kind: "frame", frame: snapshotFrame(12, [left, right]) });
  bench.step({ kind: "frame", frame: snapshotFrame(13, [right]) });
  expect(kindsOf(bench)).toEqual([]);
  expect(bench.keeper.renewal(ms(200))?.except).toEqual([{ keyspace: "k", span: span("m", "") }]);
});

test("what is merged of nothing but ranges that were given up is not taken over", () => {
  const [left, right] = [ours(5, { id: "r1", end: "m" }), ours(6, { id: "r2", start: "m" })];
  for (const rangeIds of [["r1"], ["r2"], ["r1", "r2"]]) {
    const bench = serving(left, right);
    bench.step({ kind: "givingUp", rangeIds: ["r1", "r2"] });
    bench.step({ kind: "released", rangeIds });
    const whole = ours(6, { id: "r1", revision: 12 });
    bench.step({ kind: "frame", frame: changesFrame([[12, merged(right, left, whole)]]) });
    expect(kindsOf(bench)).toEqual([]);
    expect(bench.keeper.renewal(ms(200))?.except).toEqual([{ keyspace: "k", span: span("", "") }]);
  }
});
