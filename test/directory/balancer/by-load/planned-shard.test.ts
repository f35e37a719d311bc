// Balancing by load where only a few of the ranges are tracked.
import { expect, test } from "vitest";
import { LOAD_TUNING } from "../../../../src/directory/balancer/view/load/picture.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { sum } from "./load-model.ts";
import { PlannedShard, type PlannedShardOptions } from "./planned-shard.ts";

const TRACKED_MAX = 200;

/** Each node starts with 1,000 ranges, and the requests arrive at random. */
function fleetWith(
  demand: PlannedShardOptions["demand"],
  more: Partial<PlannedShardOptions> = {},
): PlannedShard {
  const prng = Prng.fromSeed(1);
  const draw = (expected: number): number => {
    let count = -1;
    for (let left = expected; left >= 0; left += Math.log(prng.nextFraction())) count++;
    return count;
  };
  return new PlannedShard({
    rangeCount: 4_000,
    nodeCount: 4,
    trackedMax: TRACKED_MAX,
    demand,
    draw,
    ...more,
  });
}

test.each<[string, PlannedShardOptions["demand"], Partial<PlannedShardOptions>]>([
  ["lukewarm ranges", (range) => (range < 1_000 ? 3 : 2), {}],
  ["rarely used ranges", (range) => (range < 1_000 ? 0.3 : 0.2), {}],
  ["warm ranges among idle ones", (range) => (range < 200 ? 20 : 0), {}],
  [
    "ranges that release 0.2.0 omits",
    (range) => (range < 1_000 ? 3 : 2),
    { isOld: (id) => id < "n2" },
  ],
])("a node that is hot from %s is relieved, and no range moves twice", (_, demand, more) => {
  const fleet = fleetWith(demand, more);
  fleet.run(180);
  expect(fleet.imbalance()).toBeLessThan(LOAD_TUNING.startAbove);
  const moved = new Set(fleet.steps.map(({ rangeId }) => rangeId));
  fleet.run(120);
  expect(fleet.steps).toHaveLength(moved.size);
  const tracked = sum(fleet.loads.accountsOf(1).map(({ windows }) => windows.size));
  expect(tracked).toBeLessThanOrEqual(TRACKED_MAX);
});

test("a hot spot is followed through 24,000 ranges", () => {
  const demand = (range: number, second: number): number =>
    Math.floor(range / 20) === (second < 80 ? 0 : 700) ? 1_000 : 1;
  const fleet = fleetWith(demand, { rangeCount: 24_000, draw: Math.round });
  fleet.run(70);
  expect([fleet.imbalance(), fleet.steps.length]).toEqual([expect.closeTo(1, 1), 15]);
  fleet.run(20);
  expect(fleet.imbalance()).toBeGreaterThan(2);
  fleet.run(70);
  expect(fleet.imbalance()).toBeLessThan(LOAD_TUNING.startAbove);
  expect(fleet.steps.length).toBeLessThan(60);
});

test("a spike over many ranges moves nothing", () => {
  const fleet = fleetWith((range, second) =>
    range < 1_000 && second > 60 && second < 100 ? 9 : 1,
  );
  fleet.run(170);
  expect(fleet.steps).toEqual([]);
});

test("a hot spot that moves on every 15 seconds is not chased", () => {
  const fleet = fleetWith((range, second) => (range === Math.floor(second / 15) ? 600 : 1), {
    draw: Math.round,
  });
  fleet.run(100);
  expect(fleet.steps).toEqual([]);
});

test("the search for cold neighbours reaches the end of the map", () => {
  const fleet = fleetWith((range) => (range < 50 ? 1_000 : 0), { nodeCount: 1, draw: Math.round });
  fleet.run(1);
  fleet.second += LOAD_TUNING.mergeAfterMs / 1_000;
  fleet.run(70);
  const merges = fleet.steps.filter(({ kind }) => kind === "merge");
  const places = merges.map(({ rangeId }) => fleet.rangeIds.indexOf(rangeId));
  expect(Math.min(...places)).toBe(50);
  expect(Math.max(...places)).toBeGreaterThan(3_000);
});
