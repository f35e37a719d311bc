/** A node that the planner has barred gets no ranges back from its restart. */

import { expect, test } from "vitest";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { restore, snapshotOf } from "../../snapshots.ts";
import { GROUP, onlyRange, ShardHarness } from "../harness.ts";

/** Node a owns the one range of each of two keyspaces. */
function owning(nodeIds: readonly string[]): ShardHarness {
  const shard = new ShardHarness();
  shard.open("a");
  shard.open("b");
  for (const name of ["auto", "manual"]) shard.grant(onlyRange(shard, shard.keyspace(name)), "a");
  shard.apply({ kind: "barInheritance", nodeIds, keyspaceIds: [1] });
  return shard;
}

function owners(shard: ShardHarness) {
  return [1, 2].map((id) => shard.ranges(id)[0]?.owner?.nodeId);
}

const RESTARTS = {
  proven: (shard: ShardHarness) => void shard.open("a", 2, 1),
  unproven(shard: ShardHarness) {
    shard.open("a", 2);
    shard.advance(10_000);
    shard.open("a", 2);
  },
};

test.each(Object.entries(RESTARTS))("a %s restart skips only what is barred", (_, restart) => {
  const shards = [["a"], ["b"], []].map(owning);
  shards.forEach(restart);
  expect(shards.map(owners)).toEqual([
    [undefined, "a"],
    ["a", "a"],
    ["a", "a"],
  ]);
});

test("a bar shortens no lease, and a recorded successor still gets its range", () => {
  const shard = owning(["a"]);
  shard.handOver(onlyRange(shard, 1), "b");
  expect(owners(shard)).toEqual(["a", "a"]);
  RESTARTS.proven(shard);
  expect(owners(shard)).toEqual(["b", "a"]);
});

test("a bar is in the snapshot until it is lifted", () => {
  const [barred, free] = [owning(["a"]), owning([])];
  const loaded = new ShardMachine(GROUP);
  expect(restore(loaded, snapshotOf(barred.machine)).ok).toBe(true);
  expect(loaded.digest()).toBe(barred.machine.digest());
  expect(loaded.digest()).not.toBe(free.machine.digest());
  barred.apply({ kind: "barInheritance", nodeIds: [], keyspaceIds: [1] });
  free.apply({ kind: "expire" });
  expect(barred.machine.digest()).toBe(free.machine.digest());
});
