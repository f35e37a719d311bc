// The table of operations levels off, however its ids are reused.
import { expect, test } from "vitest";
import { Operations } from "../../../../src/library/node/operations.ts";
import { collectGarbage } from "../../../kit/collect-garbage.ts";

test.each([0, 110_000])("reused ids take no more memory, after %i other writes", (others) => {
  const operations = new Operations({}, { nowMs: () => 0 });
  const terms = { isFromRoutes: false, mayRepeat: true };
  const heapAfter = (count: number, ids: number) => {
    for (let n = 0; n < count; n++) {
      const begun = operations.beginProxied({ name: `${n % ids}`, caller: undefined }, terms);
      operations.endProxied(begun.ok ? begun.value : expect.unreachable(), true);
    }
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  heapAfter(others, Infinity);
  const before = heapAfter(200_000, 10_000);
  expect(heapAfter(400_000, 10_000) - before).toBeLessThan(10_000_000);
});
