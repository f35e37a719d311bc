import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Drain } from "../../../../src/directory/server/features/watch/news.ts";
import { shardFeeds } from "../../../../src/directory/server/features/watch/shard-feed.ts";
import { watchService } from "../../../../src/directory/server/features/watch/stream.ts";
import { clusterWith } from "../../../kit/virtual/calls.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { watchRequest } from "../../../kit/values.ts";
import { pull } from "./watch-table.ts";

test("watches that stall in their snapshots keep a bounded number of records (law 22)", async () => {
  const cluster = await clusterWith(["m"]);
  const { groups } = cluster.core(await cluster.leader(SHARD));
  const watch = watchService({
    ...groups,
    findFeed: shardFeeds(groups),
    startTimeoutMs: 1_000,
    cutOffMs: () => 3_000,
    drain: new Drain(new AbortController().signal),
    frameBytesMax: 1,
    snapshotRecordsMax: 2,
  });
  const from = (key: string) => {
    const span = { startKey: utf8ToBytes(key), endKey: undefined };
    return watch(watchRequest({ span }), {})[Symbol.asyncIterator]();
  };
  const [finishes, leaves] = [from("a"), from("a")];
  for (const sharing of [finishes, leaves]) await pull(cluster, sharing);
  expect(await pull(cluster, from("z"))).toMatchObject({ first: true, last: true });
  expect(await pull(cluster, finishes)).toMatchObject({ last: true });
  await expect(pull(cluster, from("b"))).rejects.toThrow("too many large snapshots");
  await leaves.return?.();
  expect(await pull(cluster, from("b"))).toMatchObject({ first: true, last: false });
});
