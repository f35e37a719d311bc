import { expect, test } from "vitest";
import { Recent } from "../../../src/common/base/collections/recent.ts";

test("what is asked for again and again stays, and the rest goes", () => {
  const recent = new Recent<number, string>(10);
  for (let key = 0; key < 1_000; key++) {
    recent.set(key, `v${key}`);
    expect(recent.get(0)).toBe("v0");
  }
  const kept = Array.from({ length: 1_000 }, (_, key) => recent.get(key)).filter(Boolean);
  expect(kept.length).toBeLessThanOrEqual(20);
  expect(recent.get(999)).toBe("v999");
  expect(recent.get(500)).toBeUndefined();
});
