// When watches are told of news: at once, or in the next beat when many are being told.
import { expect, test } from "vitest";
import { Beats } from "../../../../src/directory/server/groups/beats.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";

/** Telling all takes so long. */
function world(tellingMs: number): { clock: VirtualClock; beats: Beats; toldAtMs: number[] } {
  const clock = new VirtualClock();
  const beats = new Beats(clock, clock);
  const toldAtMs: number[] = [];
  beats.listen(() => {
    toldAtMs.push(clock.nowMs());
    if (tellingMs > 0) clock.freeze(tellingMs);
  });
  return { clock, beats, toldAtMs };
}

test("as long as telling takes no time, every piece of news is told at once", async () => {
  const { beats, clock, toldAtMs } = world(0);
  for (let at = 0; at < 5; at++) {
    beats.tell();
    await clock.advance(10);
  }
  expect(toldAtMs).toEqual([0, 10, 20, 30, 40]);
});

test("when it takes long, news gather, none is lost, and others have three quarters of the time", async () => {
  const { beats, clock, toldAtMs } = world(10);
  for (let at = 0; at < 100; at++) {
    beats.tell();
    await clock.advance(1);
  }
  await clock.advance(100);
  const gaps = toldAtMs.slice(1).map((atMs, at) => atMs - (toldAtMs[at] ?? 0));
  expect(Math.min(...gaps)).toBeGreaterThanOrEqual(40);
  expect(toldAtMs.at(-1)).toBeGreaterThanOrEqual(clock.nowMs() - 150);
  expect(toldAtMs.length).toBeGreaterThan(2);
});

test("a few quick beats follow each other without a rest, and a stream of them does not", async () => {
  const { beats, clock, toldAtMs } = world(4);
  for (let at = 0; at < 40; at++) {
    beats.tell();
    await clock.advance(1);
  }
  const gaps = toldAtMs.slice(1).map((atMs, at) => atMs - (toldAtMs[at] ?? 0));
  expect(gaps.findIndex((gapMs) => gapMs >= 16)).toBe(8);
});

test("who has stopped listening is not told", () => {
  const { beats, toldAtMs } = world(0);
  let others = 0;
  const stop = beats.listen(() => others++);
  stop();
  beats.tell();
  expect([toldAtMs.length, others]).toEqual([1, 0]);
});
