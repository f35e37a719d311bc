// One move between two agents of docs/examples/redis-node, with a real server and real Redis.
// faults.test.ts and operations.test.ts have the slow tests.
import { expect, test } from "vitest";
import { RealCluster } from "../../../kit/processes/cluster.ts";
import { until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { copyRedisExample, endOf, RedisSite } from "./redis-site.ts";

test("a range moves under writes, and the source drops its copy", async () => {
  const site = new RedisSite(await copyRedisExample(), await RealCluster.start(1));
  await site.createKeyspace("--partitions=1");
  await site.start("n1");
  const load = await site.startWrites();
  await site.start("n2");

  // The scan has ended by then, so only the list of changed keys can bring these writes along.
  const hold = site.hold("copy");
  const stepNow = await site.startMove("apple", "n2");
  await until(hold.isReached, WAIT_MS);
  await load.keepsServing();
  hold.release();

  expect(await endOf(stepNow)).toBe("done");
  expect(await site.rangeOf("apple")).toMatchObject({ owner: "n2" });
  expect(await site.keyCount("n1")).toBe(0);
  await load.keepsServing();
  await load.readBack();
}, 120_000);
