/** A cluster whose disks or links are all slow is slower, and nothing else (law 43). */

import { describe, expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { LINEARIZABLE, listRequest, others } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { type Delay, type SlowCluster, slowCluster } from "./slow-cluster.ts";

/** A node has 6.2 s from the time at which a renewal is due until its lease lapses. */
const OUTAGE_MS_MAX = 6_200;

const DELAYS: Delay[] = [
  { syncMs: 200 },
  { syncMs: 500 },
  { roundTripMs: 500 },
  { syncMs: 250, roundTripMs: 250 },
  { syncMs: 500, roundTripMs: 500 },
];

async function slowAlike(delay: Delay, seed: number, count = 3) {
  const slow: SlowCluster = await slowCluster({ seed, count });
  const leader = await slow.cluster.leader(SHARD);
  const [follower] = others(slow.cluster, leader) as [ServerId];
  for (const id of slow.cluster.ids) slow.delays.set(id, delay);
  return { ...slow, leader, follower };
}

describe.each(DELAYS)("with %o everywhere", (delay) => {
  test("nobody is blamed or deposed, and a follower stays current", async () => {
    const { cluster, leader, follower, work, terms, blamed } = await slowAlike(delay, 1);
    const before = terms(leader);
    await work(8_000, follower);
    expect([terms(leader), blamed()]).toEqual([before, []]);
    const { currentAtMs = 0 } = cluster.core(follower).groups.root.replica;
    expect(cluster.clock.nowMs() - currentAtMs).toBeLessThan(4_000);
    const request = listRequest({ read: LINEARIZABLE });
    await cluster.answer(cluster.at(follower).directory.listRanges(request, WAIT));
  });

  test.each([1, 2, 3, 4, 5, 6])("a dead leader is replaced in time (seed %i)", async (seed) => {
    // With both slow at once, law 43 promises this up to a thirtieth of the lease.
    const promised = delay.syncMs && delay.roundTripMs ? { syncMs: 333, roundTripMs: 333 } : delay;
    const slow = await slowAlike(promised, seed, seed > 4 ? 5 : 3);
    const { cluster, leader, follower } = slow;
    await slow.work(3_000, follower, 1_500);
    if (seed % 2 === 0) cluster.crash(leader);
    else cluster.freeze(leader);
    const diedMs = cluster.clock.nowMs();
    const accessAt = (id: ServerId) => cluster.core(id).groups.shards.get(SHARD)?.access;
    await cluster.until(() => (accessAt(follower)?.leaderServerId ?? leader) !== leader);
    expect(await cluster.result(slow.write(follower))).toBeLessThan(Infinity);
    expect(cluster.clock.nowMs() - diedMs).toBeLessThan(OUTAGE_MS_MAX);
    expect(slow.blamed()).toEqual([]);
  });

  test("an operator's transfer succeeds", async () => {
    const { cluster, leader, follower, work } = await slowAlike(delay, 1);
    await work(3_000, follower);
    const request = { group: SHARD, toServerId: follower };
    const moving = cluster.at(leader).cluster.transferLeader(request, WAIT);
    expect((await cluster.answer(moving)).leaderServerId).toBe(follower);
  });
});
