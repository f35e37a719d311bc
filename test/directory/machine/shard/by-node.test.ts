/** What concerns one node is found by its name: the same as a walk through all maps gives. */

import { expect, test } from "vitest";
import { rangesOfNode } from "../../../../src/directory/machine/shard/ranges/ranges.ts";
import { NODES } from "./random/random-commands.ts";
import { RandomRun } from "./random/random-run.ts";

test("the ranges of a node are all that name it as owner, successor or intended owner", () => {
  const seen = { owner: 0, successor: 0, intended: 0 };
  for (let seed = 1; seed <= 10; seed++) {
    const run = new RandomRun(seed);
    for (let entry = 0; entry < 150; entry++) {
      run.step();
      const { state } = run.shard.machine;
      const all = [...state.keyspaces.values()].flatMap(({ ranges }) => [...ranges.values()]);
      for (const nodeId of NODES) {
        const named = all.filter(({ record: { intendedNodeId, owner, successor } }) => {
          if (owner?.nodeId === nodeId) seen.owner++;
          if (successor?.nodeId === nodeId) seen.successor++;
          if (intendedNodeId === nodeId) seen.intended++;
          return [owner?.nodeId, successor?.nodeId, intendedNodeId].includes(nodeId);
        });
        const found = rangesOfNode(state, nodeId).flatMap((set) => [...set.values()]);
        expect(found.map(({ record }) => record)).toEqual(named.map(({ record }) => record));
      }
    }
  }
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(0);
});
