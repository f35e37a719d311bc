// When a leader holds its log time, and for how long (law 51).
import { expect, test } from "vitest";
import { HeldTime } from "../../../../src/directory/server/peers/pace/held-time.ts";
import { OwnDelay } from "../../../../src/directory/server/peers/pace/own-delay.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { HOLD_MS_MAX } from "../../../../src/common/base/time/lease-timing.ts";

const TICK_MS = 50;

function leaderWith(leaseMs = 10_000) {
  const delay = new OwnDelay(0, () => leaseMs);
  const held = new HeldTime(0);
  const appendedAtMs: number[] = [];
  let nowMs = 0;
  /** Appends an entry at each tick, and returns the time for which log time was held. */
  const run = (
    forMs: number,
    { turnMs = TICK_MS, commitMs = 0, queuedMs = 0, leads = true } = {},
  ): number => {
    let heldMs = 0;
    for (const endMs = nowMs + forMs; nowMs < endMs;) {
      const lastIndex = appendedAtMs.push((nowMs += turnMs));
      const appliedIndex = appendedAtMs.findLastIndex((atMs) => nowMs - atMs >= commitMs) + 1;
      const led = leads ? [{ group: SHARD, lastIndex, appliedIndex }] : [];
      const behind = delay.tick(led, { nowMs, plannedMs: TICK_MS, queuedMs });
      if (held.tick(new Set(behind), nowMs, TICK_MS).has(SHARD)) heldMs += turnMs;
    }
    return heldMs;
  };
  return { delay, held, run };
}

test("a leader that is busy or throttled, and still commits promptly, holds nothing", () => {
  expect(leaderWith().run(60_000, { turnMs: 300, commitMs: 1_500 })).toBe(0);
});

test.each([
  { leaseMs: 10_000, commitMs: 2_000, isHeld: false },
  { leaseMs: 10_000, commitMs: 2_100, isHeld: true },
  { leaseMs: 3_000, commitMs: 700, isHeld: true },
  { leaseMs: 1_000, commitMs: 500, isHeld: false },
])("commits that take a fifth of a lease, and half a second, hold time: %j", (given) => {
  expect(leaderWith(given.leaseMs).run(10_000, given) > 0).toBe(given.isHeld);
});

test("renewals that wait for their turn hold time, although turns and commits are quick", () => {
  expect(leaderWith().run(10_000, { queuedMs: 1_999 })).toBe(0);
  expect(leaderWith().run(10_000, { queuedMs: 2_000 })).toBe(10_000);
});

test("after a pause time is held for a short while, and the server is not named", () => {
  const { delay, run } = leaderWith();
  run(1, { turnMs: 30_000 });
  expect(run(3_900)).toBe(3_900);
  expect(delay.lastingWaitMs).toBeUndefined();
  run(100);
  expect(run(10_000)).toBe(0);
});

test("a server that leads no shard with sessions is never behind", () => {
  const { delay, run } = leaderWith();
  expect(run(30_000, { turnMs: 3_000, leads: false })).toBe(0);
  expect(delay.lastingWaitMs).toBeUndefined();
});

test("a leader that stays behind is named, holds time for a minute, and earns it back", () => {
  const { delay, held, run } = leaderWith();
  expect(run(300_000, { commitMs: 3_050 })).toBe(HOLD_MS_MAX);
  expect(held.heldMs).toBe(HOLD_MS_MAX);
  expect(delay).toMatchObject({ lastingWaitMs: 3_000, waitMs: 3_000 });
  run(41_000);
  expect(delay.lastingWaitMs).toBeUndefined();
  expect(run(60_000, { commitMs: 3_050 })).toBeCloseTo(10_000, -3);
});

test("a shard whose commits hang holds no other", () => {
  const delay = new OwnDelay(0, () => 10_000);
  let behind: readonly number[] = [];
  for (let at = 1; at <= 100; at++) {
    const sound = { group: SHARD, lastIndex: at, appliedIndex: at };
    const led = [sound, { ...sound, group: SHARD + 1, appliedIndex: 0 }];
    behind = delay.tick(led, { nowMs: at * TICK_MS, plannedMs: TICK_MS, queuedMs: 0 });
  }
  expect(behind).toEqual([SHARD + 1]);
});
