import { expect, test } from "vitest";
import { Floors } from "./floors.ts";

test("a floor is the largest revision of what had been answered by then, whatever came last", () => {
  const floors = new Floors([
    { endedAt: 5, revision: 40 },
    { endedAt: 2, revision: 30 },
    { endedAt: 3, revision: 20 },
    { endedAt: Infinity, revision: 90 },
  ]);
  expect([0, 1.9, 2, 3, 4.9, 5, 1e9].map((time) => floors.at(time))).toEqual([
    0, 0, 30, 30, 30, 40, 40,
  ]);
});
