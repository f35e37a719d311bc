// The count of a range's moves that could not converge.
import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import { Backoffs } from "../../src/directory/balancer/observe/backoffs.ts";

test("the delay doubles up to ten minutes, outlasts the list of moves, and ends with a success", () => {
  const backoffs = new Backoffs();
  const range = { rangeId: "r", ...WHOLE_SPAN };
  let moveId = 0;
  const delayAfter = (step: string, reason: string): number | undefined => {
    const move = { ...range, moveId: ++moveId, step, reason, untilMs: 0 };
    const shard = { timeMs: 0, moves: { finished: new Map([[moveId, move]]), active: new Map() } };
    for (let looks = 0; looks < 2; looks++) backoffs.observe(shard as never);
    return backoffs.of(range as never)?.retryAtMs;
  };
  const outrun = () => delayAfter("aborted", "the copy on b failed: it cannot converge, because");
  expect(delayAfter("aborted", "b lost its session")).toBeUndefined();
  const seconds = Array.from({ length: 10 }, () => (outrun() ?? 0) / 1_000);
  expect(seconds).toEqual([4, 8, 16, 32, 64, 128, 256, 512, 600, 600]);
  expect([delayAfter("done", ""), outrun()]).toEqual([0, 4_000]);
  backoffs.observe({
    timeMs: 3_600_000,
    moves: { finished: new Map(), active: new Map() },
  } as never);
  expect([...backoffs.rangeIds()]).toEqual([]);
});
