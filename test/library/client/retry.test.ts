// The retry helper keeps to its delays, ends with its signal, and leaves no timer behind.
import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { DELAYS, Retry, type Round } from "../../../src/library/client/retry.ts";
import { Waker } from "../../../src/library/client/wait.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

test("an attempt is repeated with doubling delays until it has a result, even false", async () => {
  const timers = new VirtualClock();
  const [startMs, times]: [number, number[]] = [timers.nowMs(), []];
  const result = new Retry(DELAYS.lasting, { timers, prng: Prng.fromSeed(1) }).until(() =>
    times.push(timers.nowMs() - startMs) === 7 ? false : undefined,
  );
  await timers.advance(20_000);
  expect(await result).toBe(false);
  expect(times).toEqual([0, 250, 750, 1_750, 3_750, 7_750, 11_750]);
});

test("an error of the attempt ends the loop", async () => {
  const retry = new Retry(DELAYS.urgent, { timers: new VirtualClock() });
  await expect(retry.until(() => Promise.reject(new Error("broken")))).rejects.toThrow("broken");
});

test("the signal ends a delay at once, and no attempt starts after it", async () => {
  const [timers, stop] = [new VirtualClock(), new AbortController()];
  const retry = new Retry(DELAYS.patient, { timers }, stop.signal);
  let attempts = 0;
  const result = retry.until(() => void attempts++);
  await timers.advance(1_500);
  stop.abort();
  expect(await result).toBeUndefined();
  await retry.until(() => void attempts++);
  expect([attempts, await retry.wait(), timers.pendingCount]).toEqual([2, false, 0]);
});

test("a delay keeps to the floor and the cap that the caller gives", async () => {
  const timers = new VirtualClock();
  const [startMs, retry] = [timers.nowMs(), new Retry(DELAYS.urgent, { timers })];
  const waits = [retry.wait(700), retry.wait(7), retry.wait(700, 30)];
  const ends = Promise.all(waits.map((wait) => wait.then(() => timers.nowMs() - startMs)));
  await timers.advance(1_000);
  expect(await ends).toEqual([700, 100, 30]);
  expect(retry.failures).toBe(3);
});

test("calls to the directory are spread by jitter", () => {
  const context = { timers: new VirtualClock(), prng: Prng.fromSeed(1) };
  const delays = Array.from({ length: 20 }, () => new Retry(DELAYS.directory, context).nextMs());
  expect(new Set(delays).size).toBe(20);
  expect(delays.filter((ms) => ms < 25 || ms > 50)).toEqual([]);
});

test("a background loop rests until it is woken, and a success resets its delays", async () => {
  const [timers, stop, waker] = [new VirtualClock(), new AbortController(), new Waker()];
  const [startMs, times]: [number, number[]] = [timers.nowMs(), []];
  const rounds: Round[] = ["idle", "failed", "failed", "done", "failed"];
  const loop = new Retry(DELAYS.lasting, { timers }, stop.signal, waker).whenWoken(() => {
    times.push(timers.nowMs() - startMs);
    return rounds.shift() ?? "idle";
  });
  await timers.advance(10_000);
  waker.wake();
  await timers.advance(300);
  waker.wake();
  await timers.advance(10_000);
  expect(times).toEqual([0, 10_000, 10_250, 10_300, 10_300, 10_550]);
  stop.abort();
  await loop;
  expect(timers.pendingCount).toBe(0);
});
