// The schedule by itself: a wall clock that jumps, and more failures than it remembers.
import { expect, onTestFinished, test } from "vitest";
import {
  indexed,
  type IndexedAlarm,
  stampToValue,
} from "../../../src/library/node/state/entries.ts";
import { FAILING_MAX, type RunEnd, Schedule } from "../../../src/library/node/state/schedule.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";

function start(
  times: readonly number[],
  run: (alarm: IndexedAlarm, clock: VirtualClock) => RunEnd | Promise<RunEnd>,
) {
  const clock = new VirtualClock();
  const world = { clock, leadMs: 0, done: new Set<string>() };
  const index = times.map((amount, n) =>
    there(indexed(n.toString(16).padStart(8, "0"), stampToValue({ amount, version: `v${n}` }))),
  );
  const stopping = new AbortController();
  const schedule = new Schedule({
    clock,
    timers: clock,
    wall: { nowMs: () => clock.nowMs() + world.leadMs, fromDate: (atMs) => atMs },
    stopped: stopping.signal,
    read: async (from, limit) =>
      index.filter((one) => one.mark >= from && !world.done.has(one.version)).slice(0, limit),
    isOwn: () => true,
    run: async (alarm) => {
      const end = await run(alarm, clock);
      if (end === "over") world.done.add(alarm.version);
      return end;
    },
    onFailing: () => {},
  });
  void schedule.run();
  onTestFinished(() => stopping.abort());
  return Object.assign(world, { schedule });
}

test("a wall clock that jumps ahead is noticed, and one that goes back delays the alarm", async () => {
  const world = start([3_600_000, 3_700_000], () => "over");
  await world.clock.advance(1_000);
  world.leadMs = 3_600_000;
  await world.clock.advance(5_000);
  expect([...world.done]).toEqual(["v0"]);
  world.leadMs = 3_500_000;
  await world.clock.advance(193_000);
  expect(world.done.size).toBe(1);
  await world.clock.advance(1_000);
  expect(world.done.size).toBe(2);
});

test("alarms that fail beyond what is remembered still run, and hold up no other", async () => {
  let isBroken = true;
  const failure = { error: new Error("down") };
  const times = [...Array.from({ length: FAILING_MAX + 500 }, () => 1), 2_000];
  const world = start(times, ({ amount }) => (isBroken && amount === 1 ? failure : "over"));
  await world.clock.advance(2_500);
  expect([world.schedule.failing.size, world.done.size]).toEqual([FAILING_MAX, 1]);
  isBroken = false;
  await world.clock.advance(62_000);
  expect([world.schedule.failing.size, world.done.size]).toEqual([0, times.length]);
});

test("an alarm that could not start is tried again, although others are always due", async () => {
  const times = [1, ...Array.from({ length: 3_000 }, (_, n) => 2 + 10 * n)];
  const world = start(times, ({ amount }, clock) => {
    if (amount === 1) return clock.nowMs() < 2_000 ? "unready" : "over";
    return new Promise((resolve) => clock.after(1_000, () => resolve("over")));
  });
  await world.clock.advance(15_000);
  expect([world.done.has("v0"), world.done.has("v1500")]).toEqual([true, false]);
});

test("many alarms that cannot start do not keep a later one from running", async () => {
  const times = [...Array.from({ length: 3_000 }, () => 1), 2];
  const world = start(times, ({ amount }, clock) =>
    amount === 2 ? "over" : new Promise((resolve) => clock.after(50, () => resolve("unready"))),
  );
  await world.clock.advance(3_000);
  expect([...world.done]).toEqual(["v3000"]);
});
