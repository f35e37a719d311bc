import { expect, test } from "vitest";
import { keyOfRank, zipf } from "../../../src/cli/demo/load.ts";

test.each([
  [0, [300, 300, 300, 300]],
  // 1 : 1/2 : 1/3 : 1/4 is 12 : 6 : 4 : 3.
  [1, [576, 288, 192, 144]],
])("with a skew of %i, 1,200 even draws fall as %j", (skew, counts) => {
  const rankOf = zipf(4, skew);
  const ranks = Array.from({ length: 1_200 }, (_, at) => rankOf((at + 0.5) / 1_200));
  expect(counts.map((_, rank) => ranks.filter((one) => one === rank).length)).toEqual(counts);
});

test("the most popular keys lie all over the alphabet", () => {
  const starts = Array.from({ length: 676 }, (_, rank) => keyOfRank(rank).slice(0, 2));
  expect(new Set(starts).size).toBe(676);
  expect(new Set(starts.slice(0, 10).map(([letter]) => letter)).size).toBe(10);
});
