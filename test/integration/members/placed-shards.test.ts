// Shards on some of the servers, with real stores, handshakes and verbs.
import { expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { Verbs } from "../../kit/processes/verbs.ts";

test("a shard leaves a server, splits, comes back, and follows a replacement", async () => {
  const cluster = await RealCluster.start(3, { shardReplicas: 3 });
  const verbs = new Verbs(BINARY, cluster.endpoints.slice(0, 1));
  const restartFirst = async (): Promise<void> => {
    await cluster.kill(1);
    await cluster.startServer(1);
    await cluster.waitReady([1]);
  };
  await verbs.must("keyspace create kv --placement manual --split-at m");
  await verbs.must(`cluster add ${(await cluster.join()).grpc} --voter`);
  await verbs.must("shard move --group 1 --to 2,3,4 --wait");
  // Its peers remember what it acknowledged in the log that it has deleted.
  await restartFirst();
  const watch = verbs.spawn("watch --keyspace kv --full -o json");
  await watch.says("rangeId");
  await verbs.must("shard split --keyspace kv --at m --yes --wait");
  await verbs.must("shard move --group 1 --to 1,2,4 --wait");
  await restartFirst();

  const { grpc } = await cluster.join();
  await verbs.must(`cluster replace 4 ${grpc}`);
  await cluster.waitReady([1, 2, 3, 5]);
  const { shards } = JSON.parse(await verbs.must("shard list -o json")) as {
    shards: { servers: number[] }[];
  };
  expect(shards).toMatchObject([
    { ranges: 1, pinned: true },
    { ranges: 1, pinned: false },
  ]);
  expect(shards.flatMap(({ servers }) => servers)).not.toContain(4);
}, 240_000);
