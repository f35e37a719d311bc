// The checkers of the application profile, on histories that are known to be right or wrong.
import { expect, test } from "vitest";
import { Activities, type Activity } from "./activities.ts";

const DRAIN_MS = 5_000;

function history(hasFaults = false) {
  const world = { nowMs: 0, events: { count: () => {} } };
  const checks = new Activities(world, { hasFaults, drainMs: DRAIN_MS, workerDrainMs: DRAIN_MS });
  const processOf = (id: string) => ({ id, clock: { isKilled: false, isPaused: false } });
  const on = (process: Activity["process"], fields: Partial<Activity> = {}): Activity => ({
    process,
    keys: ["kv/b"],
    signal: AbortSignal.abort(),
    startMs: world.nowMs,
    ...fields,
  });
  return { world, checks, on, a: processOf("a"), b: processOf("b") };
}

test("only a drain of its own node that has run out lets an operation run twice", () => {
  const { a, b, checks, on, world } = history();
  checks.drain("a");
  checks.handler(on(a), 1, false);
  checks.handler(on(a), 2, false);
  checks.handler(on(b), 3, false);
  world.nowMs = DRAIN_MS - 1;
  expect(() => checks.handler(on(b), 1, false)).toThrow("property 40");
  world.nowMs = DRAIN_MS;
  checks.handler(on(b), 2, false);
  expect(() => checks.handler(on(a), 3, false)).toThrow("property 40");
});

test("workers may overlap only after the first has had its time to stop", () => {
  const { a, b, checks, on, world } = history();
  checks.worker(on(a, { stoppingMs: 0 }));
  expect(() => checks.worker(on(b))).toThrow("property 41");
  world.nowMs = DRAIN_MS;
  checks.worker(on(b));
});

test("the successor must wait for releasing, which may not be skipped", () => {
  const { a, b, checks, on } = history();
  checks.acquired(on(a, { endMs: 0 }));
  expect(() => checks.acquired(on(b, { endMs: 0 }))).toThrow("property 42: a has not begun");
  checks.releasing(on(b));
  expect(() => checks.acquired(on(a))).toThrow("property 42: b has not finished");
});

test.each([
  { what: "failed", next: undefined, untilMs: DRAIN_MS },
  { what: "is retried", next: "retry", untilMs: DRAIN_MS },
  { what: "follows a split", next: "new range", untilMs: 1_000 + DRAIN_MS },
])("the successor waits $untilMs ms for a flush that $what", ({ next, untilMs }) => {
  const acquireAt = (atMs: number) => () => {
    const { a, b, checks, on, world } = history();
    const first = on(a, { endMs: 0, hasFailed: true });
    checks.acquired(on(a, { endMs: 0 }));
    checks.releasing(first);
    world.nowMs = 1_000;
    if (next) checks.releasing(on(a, next === "retry" ? { signal: first.signal } : {}));
    world.nowMs = atMs;
    checks.acquired(on(b));
  };
  expect(acquireAt(untilMs - 1)).toThrow("property 42: a has not finished");
  expect(acquireAt(untilMs)).not.toThrow();
});

test("only a pause excuses two live signals", () => {
  const { a, b, checks, on } = history(true);
  const live = () => ({ signal: new AbortController().signal });
  checks.acquired(on(a, live()));
  expect(() => checks.handler(on(b, live()), 1, false)).toThrow("property 43");
  a.clock.isPaused = true;
  checks.acquired(on(b, live()));
});

test("no fault excuses two serial handlers for one key in one process", () => {
  const { a, checks, on } = history(true);
  checks.handler(on(a), 1, true);
  checks.handler(on(a, { keys: ["kv/g"] }), 2, true);
  expect(() => checks.handler(on(a), 3, true)).toThrow("property 44");
});
