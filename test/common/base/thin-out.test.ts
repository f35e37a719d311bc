import { expect, test } from "vitest";
import { thinOut } from "../../../src/common/base/collections/thin-out.ts";

test("a map with a hundred live entries stays below twice that, and loses no live one", () => {
  const map = new Map<number, number>();
  let [looks, largest] = [0, 0];
  for (let key = 0; key < 5_000; key++) {
    thinOut(map, (old) => ++looks > 0 && old >= 50 && old < key - 50);
    largest = Math.max(largest, map.set(key, key).size);
  }
  expect([...map.keys()].filter((key) => key < 50 || key >= 4_950)).toHaveLength(100);
  expect(largest).toBeLessThanOrEqual(201);
  expect(looks).toBeLessThanOrEqual(2 * 5_000);
});
