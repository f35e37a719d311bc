// The percentages of a block's owners, which add up to 100.
import { expect, test } from "vitest";
import { percentages } from "../../../src/common/base/text/percentages.ts";
import { ownersText } from "../../../src/directory/console/model/shares.tsx";
import type { Bucket } from "../../../src/directory/console/records.tsx";

function bucketOf(counts: readonly number[], unownedCount = 0): Bucket {
  const sampledCount = counts.reduce((sum, count) => sum + count, unownedCount);
  const owners = counts.map((rangeCount, at) => ({ nodeId: `n${at + 1}`, rangeCount }));
  return { rangeCount: String(sampledCount), sampledCount, unownedCount, owners, firstRangeId: "" };
}

test.each<[number[], number, string]>([
  [[1], 0, "n1"],
  [[1, 1, 1], 0, "n1 34%, n2 33%, n3 33%"],
  [[1, 1, 1, 5], 0, "n1 13%, n2 13%, n3 12%, n4 62%"],
  [[1, 1, 1, 1, 2, 2], 2, "n1 10%, n2 10%, n3 10%, n4 10%, unowned 20%, and 2 more 40%"],
])("owners of %j ranges, beside %i unowned, are shown as %s", (counts, unownedCount, text) => {
  expect(ownersText(bucketOf(counts, unownedCount))).toBe(text);
});

test("a part of nothing is never rounded up", () => {
  expect(percentages([0, 1, 2])).toEqual([0, 33, 67]);
  expect(percentages([0, 0])).toEqual([0, 0]);
});
