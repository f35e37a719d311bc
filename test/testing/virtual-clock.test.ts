// Virtual time: in order, to the end, and not a moment further.
import { expect, test } from "vitest";
import { VirtualClock } from "../../src/testing/virtual/virtual-clock.ts";

test("timers run at their own moment, in order of time and then of making", async () => {
  const clock = new VirtualClock(100);
  const ran: string[] = [];
  const note = (name: string) => () => ran.push(`${name}@${clock.nowMs()}`);
  clock.after(20, note("late"));
  clock.after(10, note("first"));
  clock.after(10, note("second"));
  const cancel = clock.after(15, note("never"));
  clock.after(10, () => clock.after(5, note("nested")));
  clock.after(31, note("beyond"));
  cancel();
  await clock.advance(30);
  expect(ran).toEqual(["first@110", "second@110", "nested@115", "late@120"]);
  expect(clock.nowMs()).toBe(130);
  expect(clock.pendingCount).toBe(1);
});

test("promises settle between two timers, and soon runs before what is after reading", async () => {
  const clock = new VirtualClock();
  const ran: string[] = [];
  clock.after(1, () => {
    void Promise.resolve()
      .then(() => Promise.resolve())
      .then(() => ran.push("promise"));
    clock.afterReading(() => ran.push("after reading"));
    clock.soon(() => ran.push("soon"));
    ran.push("timer");
  });
  clock.after(1, () => ran.push("next timer"));
  await clock.advance(1);
  expect(ran).toEqual(["timer", "promise", "soon", "after reading", "next timer"]);
});

test("however many timers are due, all that one began has settled before the next", async () => {
  const clock = new VirtualClock();
  let settled = 0;
  const settledBefore: number[] = [];
  const work = async (): Promise<void> => {
    settledBefore.push(settled);
    await Promise.resolve();
    await new Promise((resolve) => process.nextTick(resolve));
    settled++;
  };
  const counts = Array.from({ length: 500 }, (_, at) => at);
  for (const _ of counts) clock.after(1, () => void work());
  await clock.advance(1);
  expect(settledBefore).toEqual(counts);
});

test.each(["is enough", "throws"])("nothing runs after the timer that %s", async (how) => {
  const clock = new VirtualClock();
  const run = (): void => {
    if (how === "throws" && clock.nowMs() === 100) throw new Error("broken");
  };
  for (let ms = 1; ms <= 200; ms++) clock.after(ms, run);
  let asked = 0;
  const end = await clock.runUntil(200, () => how === "is enough" && ++asked === 100).catch(String);
  expect(end).toBe(how === "throws" ? "Error: broken" : true);
  await clock.settle();
  expect(clock.pendingCount).toBe(100);
});

test("a frozen process finds its timers overdue", async () => {
  const clock = new VirtualClock();
  const ran: number[] = [];
  clock.after(10, () => ran.push(clock.nowMs()));
  clock.freeze(500);
  expect(ran).toEqual([]);
  await clock.advance(0);
  expect(ran).toEqual([500]);
});

test("run moves time to the end of its work and no further, and passes the outcome on", async () => {
  const clock = new VirtualClock();
  const pass = (ms: number) => new Promise<void>((resolve) => void clock.after(ms, resolve));
  void pass(50);
  expect(await clock.run(() => pass(30).then(() => "done"))).toBe("done");
  expect(clock.nowMs()).toBe(30);
  const failing = clock.run(() => pass(5).then(() => Promise.reject(new Error("it failed"))));
  await expect(failing).rejects.toThrow("it failed");
  expect(clock.nowMs()).toBe(35);
});

test("run gives up on work that outlasts its limit", async () => {
  const clock = new VirtualClock();
  const pass = (ms: number) => new Promise<void>((resolve) => void clock.after(ms, resolve));
  await clock.run(() => pass(100), 100);
  await expect(clock.run(() => pass(101), 100)).rejects.toThrow("after 100 virtual ms");
});
