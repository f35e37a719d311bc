import { expect, test } from "vitest";
import { largest, smallest } from "../../../src/common/base/collections/extremes.ts";

test("the ends of a million numbers are found", () => {
  const numbers = Array.from({ length: 1_000_000 }, (_, at) => ((at + 500) % 1_000_000) - 7);
  expect([smallest(numbers), largest(numbers)]).toEqual([-7, 999_992]);
});
