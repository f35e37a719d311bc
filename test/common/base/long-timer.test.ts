// Delays beyond setTimeout's range, on the timers of clients, storage nodes and servers.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { processTimers } from "../../../src/library/client/grpc/index.ts";
import { systemTimers } from "../../../src/directory/server/transport/system.ts";

const DAY_MS = 86_400_000;

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

const TIMERS = [processTimers, systemTimers];

test.each([5, 2 ** 31 - 1, 2 ** 31, 100 * DAY_MS])("a timer of %d ms fires on time, once", (ms) => {
  const run = vi.fn<() => void>();
  for (const timers of TIMERS) timers.after(ms, run);
  vi.advanceTimersByTime(ms - 1);
  expect(run).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(run).toHaveBeenCalledTimes(TIMERS.length);
  expect(vi.getTimerCount()).toBe(0);
});

test("a timer of Infinity never fires, and can be cancelled at any time", () => {
  const run = vi.fn<() => void>();
  const cancels = TIMERS.map((timers) => timers.after(Infinity, run));
  vi.advanceTimersByTime(1_000 * DAY_MS);
  for (const cancel of cancels) cancel();
  expect(run).not.toHaveBeenCalled();
  expect(vi.getTimerCount()).toBe(0);
});
