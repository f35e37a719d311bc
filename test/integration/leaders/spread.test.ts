// With several shards, servers come to lead about as many groups each, and stay so: after a server
// was killed and has come back, it gets its share without anybody's doing.

import { expect, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, until } from "../../kit/processes/waiting.ts";

const GROUPS = [0, 1, 2, 3, 4];
/** Short ticks, so that a settling time of eight election timeouts is less than four seconds. */
const CONFIG = { shards: 4, raft: { tickMs: 20 } };
const SETTLE_MS = 8 * 24 * 20;

async function leaders(cluster: RealCluster): Promise<(number | undefined)[]> {
  return Promise.all(GROUPS.map((group) => cluster.leaderOf(group)));
}

/** How many groups each server leads, most first; undefined while one has no leader. */
async function shares(cluster: RealCluster): Promise<number[] | undefined> {
  const led = await leaders(cluster);
  if (led.includes(undefined)) return undefined;
  return cluster.servers
    .map(({ id }) => led.filter((leader) => leader === id).length)
    .toSorted((a, b) => b - a);
}

test("a server that comes back gets its share of five groups, and then nothing moves", async () => {
  const cluster = await RealCluster.start(3, CONFIG);
  const gone = await cluster.leaderOf(4);
  if (gone === undefined) throw new Error("somebody leads");
  await cluster.kill(gone);
  await until(async () => (await leaders(cluster)).every((id) => id !== undefined && id !== gone));
  await cluster.startServer(gone);
  await cluster.waitReady();
  // Four moves at most, each after a settling time and up to one more for each fuller server.
  await until(async () => (await shares(cluster))?.join() === "2,2,1", 10 * SETTLE_MS);
  const settled = await leaders(cluster);
  await delay(2 * SETTLE_MS);
  expect(await leaders(cluster)).toEqual(settled);
}, 120_000);
