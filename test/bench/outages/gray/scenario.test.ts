// How `gray-failures` counts the time without a write.
import { expect, test } from "vitest";
import { outageMs } from "./scenario.ts";

test.each([
  ["steady writes", [10_900, 11_800, 12_700, 13_600, 14_500], 0],
  ["no write", [], 5_000],
  ["writes only before and after", [9_000, 16_000], 5_000],
  ["gaps at the start and at the end", [11_500, 12_000, 12_500], 4_000],
])("%s", (_name, acknowledgedMs, expectedMs) => {
  expect(outageMs(acknowledgedMs, 10_000, 15_000)).toBe(expectedMs);
});
