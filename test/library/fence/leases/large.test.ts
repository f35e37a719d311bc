// A keeper with many ranges: a renewal touches none of them, and large changes go in slices during
// which the guard's view of each range stays exact.
import { expect, test } from "vitest";
import { type Hold, isServable } from "../../../../src/library/fence/leases/hold.ts";
import type {
  LeaseEvent,
  TimelessLeaseInput,
} from "../../../../src/library/fence/leases/lease-steps.ts";
import { deadlineOf } from "../../../../src/library/fence/leases/shared-lease.ts";
import { change, changesFrame, record, snapshotFrame } from "../../client/support.ts";
import { there } from "../../../kit/there.ts";
import { Bench, extendedIds, ms, ours, renewAnswer } from "../support.ts";

const COUNT = 20_000;
const EVENTS_PER_STEP_MAX = 12_000;
const key = (at: number): string => String(100_000 + at);
const fieldsOf = (at: number) => ({ id: `r${at}`, start: key(at), end: key(at + 1) });
const RANGES = Array.from({ length: COUNT }, (_, at) => ours(5, fieldsOf(at)));

/** The events of an input, and of the steps that finish its work. */
function finish(bench: Bench, input: TimelessLeaseInput, between = (): void => {}): LeaseEvent[] {
  const steps = [bench.step(input)];
  while (bench.keeper.isReading || (bench.keeper.nextChangeMs() ?? Infinity) <= bench.nowMs) {
    between();
    steps.push(bench.step({ kind: "clock" }));
  }
  expect(Math.max(...steps.map(({ length }) => length))).toBeLessThan(EVENTS_PER_STEP_MAX);
  return steps.flat();
}

function renewal(bench: Bench): TimelessLeaseInput {
  const sent = there(bench.keeper.renewal(ms(bench.nowMs)));
  return { kind: "renewed", sent, answer: renewAnswer(50) };
}

function serving(): Bench {
  const bench = new Bench();
  finish(bench, { kind: "frame", frame: snapshotFrame(10, RANGES) });
  bench.step({ kind: "accepted", ranges: RANGES.map(({ descriptor }) => descriptor) });
  expect(countOf(finish(bench, renewal(bench)), "held")).toBe(COUNT);
  return bench;
}

function countOf(events: readonly LeaseEvent[], kind: LeaseEvent["kind"]): number {
  return events.filter((event) => event.kind === kind).length;
}

function served(bench: Bench): Hold[] {
  return bench.keeper.holds().filter((hold) => isServable(hold, ms(bench.nowMs)));
}

test("a renewal extends every range and replaces no hold", () => {
  const bench = serving();
  const before = bench.keeper.holds();
  expect(extendedIds(bench.at(3_000).step(renewal(bench)))).toHaveLength(COUNT);
  expect(bench.keeper.holds().every((hold, at) => hold === before[at])).toBe(true);
  expect(bench.keeper.leases.size).toBe(COUNT / 1_000);
  expect(served(bench.at(12_000))).toHaveLength(COUNT);
});

test("ranges that were granted one by one come to share their leases", () => {
  const bench = new Bench();
  bench.step({ kind: "frame", frame: snapshotFrame(1, []) });
  for (let at = 0; at < 40; at++) {
    const grant = change("granted", undefined, ours(at + 2, fieldsOf(at)));
    bench.at(at).step({ kind: "frame", frame: changesFrame([[at + 2, [grant]]]) });
    bench.step(renewal(bench));
  }
  bench.at(100).step(renewal(bench));
  expect(bench.keeper.leases.size).toBe(1);
});

test("renewals go on with the old view while a large frame is read", () => {
  const bench = serving().at(3_000);
  const more = RANGES.map((_, at) => ours(20, fieldsOf(COUNT + at)));
  finish(bench, { kind: "frame", frame: snapshotFrame(20, [...RANGES, ...more]) }, () => {
    if (bench.keeper.asOf === 10) bench.step(renewal(bench));
  });
  const deadlines = bench.keeper.holds().map(({ epoch, lease }) => `${epoch} ${lease.deadlineMs}`);
  expect(new Set(deadlines)).toEqual(
    new Set([`5 ${deadlineOf(ms(3_000), 10_000)}`, "20 undefined"]),
  );
  expect(deadlines).toHaveLength(2 * COUNT);
});

test("after a mass lapse no range is served again before its break is recorded (law 15)", () => {
  const bench = serving().at(20_000);
  const admittedAt = bench.keeper.lastNumber;
  const events = finish(bench, renewal(bench), () => {
    expect(served(bench).every(({ unbrokenSince }) => unbrokenSince > admittedAt)).toBe(true);
  });
  expect([countOf(events, "expired"), countOf(events, "held")]).toEqual([COUNT, COUNT]);
});

test("the end of the session stops every range at once, and reports them in slices", () => {
  const bench = serving();
  const events = finish(bench, { kind: "sessionEnded" }, () => expect(served(bench)).toEqual([]));
  expect([countOf(events, "ended"), bench.keeper.leases.size]).toEqual([COUNT, 0]);
});

test("a mass expiry in one revision is read in slices", () => {
  const bench = serving();
  const changes = RANGES.map((one, at) => change("expired", one, record(fieldsOf(at))));
  const events = finish(bench, { kind: "frame", frame: changesFrame([[30, changes]]) });
  expect([countOf(events, "ended"), bench.keeper.asOf]).toEqual([COUNT, 30]);
});
