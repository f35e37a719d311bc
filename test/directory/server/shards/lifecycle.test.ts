/** Replicas that are created and deleted while their servers run (law 30). */

import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";

const THIRD = 3 as ServerId;
const TIGHT = { checkpointBytesMin: 1, logTrailingBytes: 0, snapshotBytesPerSecond: 1e9 };

test.each([{}, { storage: TIGHT }])(
  "a server that missed a split catches up, and all restart: %j",
  async (options) => {
    const cluster = new VirtualCluster(options);
    await cluster.create("users");
    cluster.crash(THIRD);
    await cluster.clock.advance(3_000);
    const child = await cluster.split("users", "m");
    for (const name of ["a", "b", "c", "d", "e", "f"]) await cluster.create(name);
    cluster.restart(THIRD);
    await cluster.until(() => cluster.rangeCount(THIRD, child) === 2);
    cluster.restartAll();
    await cluster.clock.advance(4_000);
    expect(cluster.ids.map((id) => cluster.rangeCount(id, child))).toEqual([2, 2, 2]);
  },
);

test("an abandoned child is deleted, and a replay of the root does not bring it back", async () => {
  const cluster = new VirtualCluster();
  await cluster.create("users");
  const group = await cluster.beginSplit("users", "m");
  await cluster.until(() => cluster.holders(group).length === 3);
  await cluster.answer(cluster.at().keyspaces.abandonShardSplit({ group }, WAIT));
  await cluster.clock.advance(500);
  cluster.restartAll();
  for (let ms = 0; ms < 3_000; ms++) {
    expect(cluster.holders(group)).toEqual([]);
    await cluster.clock.advance(1);
  }
  await cluster.split("users", "m");
  expect([...cluster.core(THIRD).groups.shards.keys()]).toEqual([1, 3]);
});
