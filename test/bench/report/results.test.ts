// How results are judged and written: a missed floor is shown and is no failure, and what could not
// be measured is never called good.
import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { atLeast, atMost, type Bound, type Outcome, type Row, rowsToJson } from "./results.ts";
import { toReport } from "./tables.ts";

const FAILED: Outcome = { kind: "failed", why: "it broke" };
const RATIO = atLeast(1.5, "peer");

function row(floor: Bound, outcome: Outcome, more: Partial<Row> = {}): Row {
  const head = { name: "some", what: "something", unit: "s", against: "etcd" };
  return { ...head, floor, outcome, note: "", ...more };
}

function measured(ours: number, peer?: number): Outcome {
  const one = (value: number) => ({ value, spread: { min: value - 1, max: value + 1 } });
  return { kind: "measured", ours: one(ours), peer: peer === undefined ? undefined : one(peer) };
}

function jsonOf(...rows: Row[]) {
  return there(rowsToJson(rows, "a machine")[0]);
}

test.each([
  [RATIO, measured(15, 10), true],
  [RATIO, measured(14, 10), false],
  [RATIO, measured(14), null],
  [atMost(0.5, "peer"), measured(2, 4), true],
  [atMost(0.5, "peer"), measured(2.1, 4), false],
  [atMost(3), measured(3, 1), true],
  [atMost(3), measured(3.1), false],
  [{ kind: "noWorse", better: "more" }, measured(9, 10), true],
  [{ kind: "noWorse", better: "more" }, measured(8.9, 10), false],
  [{ kind: "noWorse", better: "less" }, measured(11, 10), true],
  [{ kind: "noWorse", better: "less" }, measured(11.1, 10), false],
  [RATIO, FAILED, null],
] as const)("%j and %j: ok is %s", (floor, outcome, ok) => {
  expect(jsonOf(row(floor, outcome)).ok).toBe(ok);
});

test("a floor can be a share of another row, while the ratio stays that to the peer", () => {
  const limit = row(RATIO, measured(10), { name: "limit" });
  const floor = atLeast(0.75, "limit");
  expect(jsonOf(row(floor, measured(8, 20)), limit)).toMatchObject({ ok: true, ratio: 0.4 });
  expect(jsonOf(row(floor, measured(7, 2)), limit).ok).toBe(false);
});

test("a row of JSON keeps the released fields, and judges the aim apart from the floor", () => {
  expect(jsonOf(row(RATIO, measured(16, 10), { note: "why", aim: atLeast(20) }))).toMatchObject({
    name: "some",
    value: 16,
    unit: "s",
    budget: ">= 1.5 x peer",
    ok: true,
    peer: 10,
    ratio: 1.6,
    note: "why",
    aim: ">= 20 s",
    aimMet: false,
  });
});

test("what failed is neither good nor bad, and says so", () => {
  const json = jsonOf(row(RATIO, FAILED));
  expect(json).toMatchObject({ value: null, ok: null, peer: null, note: "FAILED: it broke" });
  expect(toReport([json])).toContain("| **FAILED** |");
});

test("a peer that took no time at all gives no ratio", () => {
  expect(jsonOf(row(RATIO, measured(1, 0))).ratio).toBeNull();
});

test("a figure has three digits, and its spread if that shows in them", () => {
  const report = toReport([jsonOf(row(RATIO, measured(14.04, 1_200)))]);
  expect(report).toContain("| 14 s (13 to 15) | etcd: 1,200 | 0.0117 | >= 1.5 x peer |");
});
