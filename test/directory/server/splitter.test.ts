/** Automatic and abandoned shard splits, on whole servers in virtual time. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { MoverWorld } from "../../library/replication/world.ts";
import { DataWorld } from "../../sim/data/world.ts";

async function start(splitAboveRanges: number, rangeCount: number) {
  const { cadastre, cluster } = new DataWorld(1, { splitAboveRanges });
  const { keyspaces } = cadastre.client;
  const splitKeys = Array.from({ length: rangeCount - 1 }, (_, at) =>
    utf8ToBytes(`k${10_000 + at}`),
  );
  await cluster.result(
    cadastre.ensureKeyspace("kv", { kind: "range", data: "none", placement: "manual" }),
  );
  await cluster.result(keyspaces.defineRanges({ keyspace: "kv", splitKeys }));
  const sizesLater = async () => {
    await cluster.clock.advance(15_000);
    return (await cluster.result(keyspaces.listShards({}))).shards.map((one) => one.rangeCount);
  };
  return { cluster, keyspaces, sizesLater };
}

test("a large shard splits by itself until all are small enough, but only after the opt-in", async () => {
  const { cluster, keyspaces, sizesLater } = await start(1_500, 5_000);
  expect(await sizesLater()).toEqual([5_000]);
  await cluster.result(keyspaces.enableShards({}));
  expect(await sizesLater()).toEqual([1_250, 1_250, 1_250, 1_250]);
});

test("one split runs at a time; an abandoned one changes nothing, and its id is not reused", async () => {
  const { cluster, keyspaces, sizesLater } = await start(0, 10);
  const split = (key: string) =>
    cluster.result(keyspaces.splitShard({ keyspace: "kv", key: utf8ToBytes(key), enable: true }));
  for (const id of cluster.ids) cluster.stall(id, 2 as never);
  const { group } = await split("k10003");
  await cluster.clock.advance(2_000);
  expect((await split("k10003")).group).toBe(group);
  await expect(split("k10005")).rejects.toThrow("is being split");
  await expect(cluster.result(keyspaces.deleteKeyspace({ keyspace: "kv" }))).rejects.toThrow(
    "is being split",
  );
  await cluster.result(keyspaces.abandonShardSplit({ group }));
  expect(await sizesLater()).toEqual([10]);
  expect((await split("k10003")).group).toBe(group + 1);
  expect(await sizesLater()).toEqual([4, 6]);
});

test("a span with an unsettled move is not split", async () => {
  const world = await MoverWorld.start("ab");
  await world.split("m");
  const { moveId } = await world.startMove("b", { key: "m" });
  const request = { keyspace: "kv", key: utf8ToBytes("m"), enable: true };
  await expect(world.cadastre.client.keyspaces.splitShard(request)).rejects.toThrow(
    `move ${moveId} in the span has not settled`,
  );
});

test("at no moment of a split does a healthy node look silent", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3 });
  const { keyspaces, moves } = world.cadastre.client;
  await world.split("m");
  await keyspaces.splitShard({ keyspace: "kv", key: utf8ToBytes("m"), enable: true });
  const endMs = world.clock.nowMs() + 2_000;
  while (world.clock.nowMs() < endMs) {
    expect((await moves.canStop({ nodeIds: ["b"] })).obstacles).toEqual([]);
    await world.pass(10);
  }
});
