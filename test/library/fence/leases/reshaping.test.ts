// Splits and merges as holds follow them (laws 8, 15, 24).
import { expect, test } from "vitest";
import type { LeaseEvent } from "../../../../src/library/fence/leases/lease-steps.ts";
import type { HoldChange, RangeChange, RangeRecord } from "../../../../src/common/wire/api.ts";
import { changesFrame, type RecordFields, snapshotFrame, span } from "../../client/support.ts";
import { Bench, durations, epoch, holdChange, ms, ours, renewAnswer } from "../support.ts";

/** Accepted, and renewed at 0 for 10 s. */
function serving(...ranges: readonly RangeRecord[]): Bench {
  const bench = new Bench();
  bench.step({ kind: "sessionOpened", durations: durations() });
  bench.step({ kind: "frame", frame: snapshotFrame(10, ranges) });
  accept(bench);
  renew(bench, 0, 10);
  return bench;
}

function accept(bench: Bench): void {
  const ranges = bench.keeper.holds().map(({ epoch: of, record }) => {
    return { rangeId: record.descriptor.rangeId, epoch: of };
  });
  bench.step({ kind: "accepted", ranges });
}

function renew(
  bench: Bench,
  sentMs: number,
  at: number,
  changes: readonly HoldChange[] = [],
): readonly LeaseEvent[] {
  const sent = bench.keeper.renewal(ms(sentMs));
  if (sent === undefined) throw new Error("there is a view");
  return bench.step({ kind: "renewed", sent, answer: renewAnswer(at, changes) });
}

const part = (epochValue: number, fields: RecordFields): RangeRecord =>
  ours(epochValue, { revision: 11, ...fields });

const WHOLE = ours(5, { id: "r1" });
const LEFT = part(5, { id: "r1", end: "m" });
const RIGHT = part(5, { id: "r2", start: "m" });

function split(bench: Bench): readonly LeaseEvent[] {
  const changes = [
    { before: WHOLE, after: LEFT, cause: "split" as const },
    { before: undefined, after: RIGHT, cause: "split" as const },
  ];
  return bench.step({ kind: "frame", frame: changesFrame([[11, changes]]) });
}

function kindsOf(bench: Bench): string[] {
  return bench.keeper.holds().map(({ kind, record }) => `${record.descriptor.rangeId} ${kind}`);
}

test("both sides of a split are served on, with the deadline that there was", () => {
  const bench = serving(WHOLE);
  const [before] = bench.keeper.holds();
  const events = split(bench);
  expect(events.map(({ kind }) => kind)).toEqual(["reshaped"]);
  expect(kindsOf(bench)).toEqual(["r1 held", "r2 held"]);
  for (const hold of bench.keeper.holds()) {
    expect(hold).toMatchObject({
      lease: { deadlineMs: before?.lease.deadlineMs },
      unbrokenSince: before?.unbrokenSince,
    });
  }
});

test("a snapshot that leaves the split out shows it all the same", () => {
  const bench = serving(WHOLE);
  bench.step({ kind: "frame", frame: snapshotFrame(20, [LEFT, RIGHT]) });
  expect(kindsOf(bench)).toEqual(["r1 held", "r2 held"]);
});

test("what was granted anew is no part of what was held, whatever its bounds (law 3)", () => {
  const bench = serving(WHOLE);
  const regranted = part(15, { id: "r2", start: "m", revision: 15 });
  bench.step({ kind: "frame", frame: snapshotFrame(20, [LEFT, regranted]) });
  expect(kindsOf(bench)).toEqual(["r1 held", "r2 granted"]);
});

test("a merge keeps the earlier deadline at the owner", () => {
  const bench = serving(ours(5, { id: "r1", end: "m" }));
  const right = ours(5, { id: "r2", start: "m" });
  bench.at(2_000).step({ kind: "frame", frame: snapshotFrame(11, [LEFT, right]) });
  accept(bench);
  const deadlineMs = bench.keeper.hold("r1")?.lease.deadlineMs;
  const left = bench.keeper.renewal(ms(2_000));
  if (left === undefined) throw new Error("there is a view");
  const except = [{ keyspace: "k", span: span("", "m") }];
  bench.step({ kind: "renewed", sent: { ...left, except }, answer: renewAnswer(12) });
  expect(bench.keeper.hold("r2")?.lease.deadlineMs).toBeGreaterThan(deadlineMs ?? 0);
  const merged = part(5, { id: "r1", revision: 13 });
  const changes = [
    { before: right, after: undefined, cause: "merged" as const },
    { before: LEFT, after: merged, cause: "merged" as const },
  ];
  bench.step({ kind: "frame", frame: changesFrame([[13, changes]]) });
  expect(kindsOf(bench)).toEqual(["r1 held"]);
  expect(bench.keeper.hold("r1")?.lease.deadlineMs).toBe(deadlineMs);
});

test("keys that get a larger epoch by a merge are served when it is accepted (law 6)", () => {
  const [left, right] = [ours(5, { id: "r1", end: "m" }), ours(6, { id: "r2", start: "m" })];
  const bench = serving(left, right);
  bench.step({ kind: "frame", frame: snapshotFrame(11, [part(6, { id: "r1" })]) });
  expect(kindsOf(bench)).toEqual(["r1 granted"]);
  accept(bench);
  expect(kindsOf(bench)).toEqual(["r1 held"]);
});

test("a renewal that crosses a split extends both sides, whichever is seen first (law 8)", () => {
  const told = [holdChange("reshaped", 11, LEFT), holdChange("reshaped", 11, RIGHT)];
  for (const isSeenFirst of [true, false]) {
    const bench = serving(WHOLE);
    const sent = bench.at(1_000).keeper.renewal(ms(1_000));
    if (sent === undefined) throw new Error("there is a view");
    if (isSeenFirst) split(bench);
    bench.step({ kind: "renewed", sent, answer: renewAnswer(12, told) });
    const deadlines = bench.keeper.holds().map(({ lease }) => lease.deadlineMs);
    expect(deadlines).toHaveLength(2);
    expect(new Set(deadlines).size).toBe(1);
    expect(deadlines[0]).toBeGreaterThan(10_000);
    if (!isSeenFirst) expect(split(bench)).toEqual([]);
  }
});

test("a side that a renewal has seen to end is not served again by an older view", () => {
  const bench = serving(WHOLE);
  const changes = [
    holdChange("reshaped", 11, LEFT),
    holdChange("reshaped", 11, RIGHT),
    holdChange("expired", 12, RIGHT),
  ];
  renew(bench, 1_000, 12, changes);
  expect(kindsOf(bench)).toEqual(["r1 held"]);
  split(bench);
  expect(kindsOf(bench)).toEqual(["r1 held"]);
});

test.each(["expired", "released"])(
  "an older view does not grant a retired id when the merged range is %s",
  (how) => {
    const bench = serving(WHOLE);
    const whole = ours(5, { id: "r1", revision: 12 });
    renew(bench, 1_000, 13, [
      holdChange("reshaped", 11, LEFT),
      holdChange("reshaped", 11, RIGHT),
      holdChange("retired", 12, RIGHT),
      holdChange("reshaped", 12, whole),
      ...(how === "expired" ? [holdChange("expired", 13, whole)] : []),
    ]);
    if (how === "released") bench.step({ kind: "released", rangeIds: ["r1"] });
    expect(split(bench).map(({ kind }) => kind)).toEqual([]);
    expect(kindsOf(bench)).toEqual([]);
  },
);

test("what is merged with a range that is being given up is taken over anew", () => {
  const [left, right] = [ours(5, { id: "r1", end: "m" }), ours(5, { id: "r2", start: "m" })];
  const bench = serving(left, right);
  bench.step({ kind: "givingUp", rangeIds: ["r2"] });
  bench.step({ kind: "frame", frame: snapshotFrame(11, [part(5, { id: "r1" })]) });
  expect(kindsOf(bench)).toEqual(["r1 granted"]);
  expect(bench.keeper.find("k", span("z", "").startKey)?.state).toMatchObject({
    accepted: false,
    isGivenUp: false,
  });
});

test("what is merged in while an epoch is stored has yet to be stored itself (law 17)", () => {
  const [left, middle] = [
    ours(5, { id: "r1", end: "g" }),
    ours(6, { id: "r2", start: "g", end: "p" }),
  ];
  const bench = serving(left, middle, ours(4, { id: "r3", start: "p" }));
  bench.step({
    kind: "frame",
    frame: changesFrame([[11, merged(part(6, { id: "r1", end: "p" }), middle)]]),
  });
  const storing = bench.keeper.hold("r1");
  const right = ours(4, { id: "r3", start: "p" });
  const whole = ours(6, { id: "r1", revision: 12 });
  bench.step({ kind: "frame", frame: changesFrame([[12, merged(whole, right)]]) });
  const range = { rangeId: "r1", epoch: epoch(6) };
  bench.step({ kind: "accepted", ranges: [{ ...range, number: storing?.number ?? 0 }] });
  expect(kindsOf(bench)).toEqual(["r1 granted"]);
  const number = bench.keeper.hold("r1")?.number ?? 0;
  bench.step({ kind: "accepted", ranges: [{ ...range, number }] });
  expect(kindsOf(bench)).toEqual(["r1 held"]);
});

test("a lapse of one side is a break for what is merged, whatever the other side was (law 15)", () => {
  const [left, right] = [ours(5, { id: "r1", end: "m" }), ours(5, { id: "r2", start: "m" })];
  const bench = serving(left, right);
  const admittedAt = bench.keeper.lastNumber;
  const waitedFor = holdChange("successorSet", 11, right);
  renew(bench.at(5_000), 5_000, 11, [waitedFor]);
  const asked = ours(5, { id: "r1", end: "m", successor: "n2", handOver: 12 });
  const told = [waitedFor, holdChange("successorSet", 12, asked)];
  renew(bench.at(9_990), 9_990, 12, told);
  expect(kindsOf(bench)).toEqual(["r1 draining", "r2 expired"]);
  renew(bench, 9_990, 16, [
    ...told,
    holdChange("successorLifted", 13, left),
    holdChange("successorLifted", 14, right),
    holdChange("retired", 15, right),
    holdChange("reshaped", 15, ours(5, { id: "r1", revision: 15 })),
  ]);
  expect(kindsOf(bench)).toEqual(["r1 held"]);
  expect(bench.keeper.hold("r1")?.unbrokenSince).toBeGreaterThan(admittedAt);
});

function merged(after: RangeRecord, retired: RangeRecord): RangeChange[] {
  return [
    { before: retired, after: undefined, cause: "merged" },
    { before: undefined, after, cause: "merged" },
  ];
}
