/** The planner of shard placement, run until it rests. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { planShardMove } from "../../../src/directory/server/features/shards/shard-servers.ts";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";

const ALL = [1, 2, 3, 4, 5, 6, 7, 8, 9] as ServerId[];
const starts = fc.array(fc.subarray(ALL, { minLength: 3, maxLength: 3 }), { maxLength: 20 });

function rest(
  start: readonly (readonly ServerId[])[],
  { eligible = ALL, reachable = ALL, isPinned = false },
): (readonly ServerId[])[] {
  const shards = new Map(
    start.map((serverIds, at) => [(at + 1) as GroupId, { serverIds, isPinned, isMoving: false }]),
  );
  for (let moves = 0; moves < 100; moves++) {
    const move = planShardMove({
      shards,
      splitting: [],
      dead: [],
      eligible,
      reachable,
      replicas: 3,
    });
    if (move === undefined) return [...shards.values()].map(({ serverIds }) => serverIds);
    shards.set(move.group, { ...move, isMoving: false });
  }
  throw new Error("the planner does not rest");
}

test("replica counts end within one of each other", async () => {
  await fc.assert(
    fc.property(starts, (start) => {
      const held = rest(start, {}).flat();
      const counts = ALL.map((id) => held.filter((one) => one === id).length);
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThan(2);
    }),
  );
});

test("a server that is down neither gets nor loses a shard", async () => {
  const onFirst = (servers: readonly number[]): boolean => servers.includes(1);
  await fc.assert(
    fc.property(starts, (start) => {
      expect(rest(start, { reachable: ALL.slice(1) }).map(onFirst)).toEqual(start.map(onFirst));
    }),
  );
});

test("a pinned shard leaves only a server that has left the cluster", () => {
  const start = [ALL.slice(0, 3), ALL.slice(1, 4)];
  expect(rest(start, { eligible: ALL.slice(1), isPinned: true })).toEqual([
    [2, 3, 5],
    [2, 3, 4],
  ]);
});
