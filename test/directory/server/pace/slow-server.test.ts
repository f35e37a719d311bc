/** One server that is much slower than its peers costs no more than its death (law 43). */

import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { handOverAll } from "../../../../src/directory/server/features/cluster/slow-leader.ts";
import { FORGIVEN_MS, Probation } from "../../../../src/directory/server/peers/pace/pace-gauge.ts";
import { listRequest, others } from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { type Delay, slowCluster } from "./slow-cluster.ts";

async function started(count = 3) {
  const slow = await slowCluster({ count });
  const leader = await slow.cluster.leader(SHARD);
  const [follower, third] = others(slow.cluster, leader) as [ServerId, ServerId];
  return { ...slow, leader, follower, third };
}

test.each<[Delay, string]>([
  [{ syncMs: 200 }, "disk"],
  [{ syncMs: 2_000 }, "disk"],
  [{ syncMs: 1e9 }, "disk"],
  [{ roundTripMs: 120 }, "links"],
  [{ roundTripMs: 500 }, "links"],
  [{ stepMs: 200 }, "pauses"],
  [{ stepMs: 500 }, "pauses"],
])("a leader with %o gives up its groups, and gets none while it is slow", async (delay, cause) => {
  const { cluster, delays, leader, follower, work, write, leads, blamed } = await started();
  delays.set(leader, delay);
  await work(5_500, follower);
  expect(leads(leader)).toBe(0);
  expect(cluster.core(leader).pace.slowness?.cause).toBe(cause);
  // Spreading would give the slow server one of the two groups that its peer leads.
  const heir = await cluster.leader(SHARD);
  const ofRoot = await cluster.leader(ROOT);
  const request = { group: ROOT, toServerId: heir };
  await cluster.result(cluster.at(ofRoot).cluster.transferLeader(request, WAIT));
  await work(12_000, follower);
  expect([leads(leader), blamed()]).toEqual([0, [leader]]);
  expect(await cluster.result(write(follower))).toBeLessThan(50);
});

test.each<Delay>([{ syncMs: 60 }, { roundTripMs: 60 }])("%o is harmless", async (delay) => {
  const { delays, leader, follower, work, terms, blamed } = await started();
  const before = terms(follower);
  delays.set(leader, delay);
  await work(8_000, follower);
  expect([terms(follower), blamed()]).toEqual([before, []]);
});

test("a single slow sync is not held against the leader", async () => {
  const { delays, leader, follower, work, blamed } = await started();
  delays.set(leader, { syncMs: 1_000 });
  await work(500, follower);
  delays.delete(leader);
  await work(5_000, follower);
  expect(blamed()).toEqual([]);
});

test("a disk is not compared with those of peers that have not written", async () => {
  const { cluster, delays, leader, blamed } = await started();
  await cluster.clock.advance(1_000);
  for (const id of cluster.ids) delays.set(id, { syncMs: 2_000 });
  for (const id of others(cluster, leader)) cluster.stall(id, SHARD);
  const { access } = cluster.core(leader).groups.shards.get(SHARD) ?? {};
  void access?.submit({ requestId: undefined, command: { kind: "expire" } }, 1_000);
  await cluster.clock.advance(5_000);
  expect(cluster.core(leader).pace.report().syncMs).toBeGreaterThanOrEqual(2_000);
  expect(blamed()).toEqual([]);
});

test("a slow leader stays where the group cannot commit without it", async () => {
  const { cluster, delays, leader, follower, third, work } = await started();
  cluster.crash(third);
  delays.set(leader, { syncMs: 800 });
  await work(8_000, follower);
  expect(await cluster.leader(SHARD)).toBe(leader);
});

test("a leader whose ticks are late under load holds no election", async () => {
  const { delays, leader, follower, work, terms, blamed } = await started();
  const before = terms(follower);
  delays.set(leader, { stepMs: 300 });
  await work(6_000, leader, 10);
  expect([terms(follower), blamed()]).toEqual([before, []]);
});

test("a slow follower disturbs nobody, sends readers away, and loses the election", async () => {
  const { cluster, delays, leader, follower, third, work, terms, write } = await started(5);
  const before = terms(third);
  delays.set(follower, { syncMs: 5_000 });
  await work(4_000, third);
  expect(await cluster.result(write(third))).toBeLessThan(50);
  const startMs = cluster.clock.nowMs();
  const read = cluster.at(follower).directory.listRanges(listRequest(), WAIT);
  expect(await cluster.result(read)).toMatchObject({ error: { reason: "TRANSIENT" } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(600);
  expect(terms(third)).toBeLessThanOrEqual(before + 1);
  cluster.crash(leader);
  expect(await cluster.leader(SHARD)).not.toBe(follower);
});

test("a server that is cut off does not hold its clients until their deadline", async () => {
  const { cluster, follower, write } = await started();
  cluster.cutOff(follower);
  await cluster.clock.advance(5_000);
  const startMs = cluster.clock.nowMs();
  const read = cluster.at(follower).directory.listRanges(listRequest(), WAIT);
  expect(await cluster.result(read)).toMatchObject({ error: { reason: "TRANSIENT" } });
  expect(await cluster.result(write(follower))).toBe(Infinity);
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(2_200);
});

test("a server that has recovered is offered groups again after its probation", async () => {
  const { cluster, delays, leader, follower, work } = await started();
  delays.set(leader, { syncMs: 500 });
  await work(4_000, follower);
  delays.delete(leader);
  await work(25_000, follower, 2_500);
  expect(cluster.core(leader).pace.slowness).toBeUndefined();
  expect(cluster.core(follower).pace.wantsNoGroups(leader)).toBe(true);
  await work(10_000, follower, 2_500);
  expect(cluster.core(follower).pace.wantsNoGroups(leader)).toBe(false);
});

test("each probation is twice as long as the one before, up to a bound, until it is forgiven", () => {
  const probation = new Probation(1);
  let nowMs = 0;
  const next = (): number => {
    const beganMs = nowMs;
    probation.begin(nowMs);
    while (probation.isRunning(nowMs)) nowMs += 1_000;
    return (nowMs - beganMs) / 1_000;
  };
  expect(Array.from({ length: 8 }, next)).toEqual([0, 30, 60, 120, 240, 480, 960, 960]);
  nowMs += FORGIVEN_MS;
  expect(next()).toBe(0);
});

test.each([0, 1])("a leader that stops passes over slow follower %i", async (at) => {
  const { cluster, delays, leader, follower, third, work } = await started();
  const [slow, sound] = at === 0 ? [follower, third] : [third, follower];
  delays.set(slow, { syncMs: 300 });
  await work(8_000, leader);
  await cluster.clock.advance(1_000);
  const { groups, pace } = cluster.core(leader);
  await cluster.result(handOverAll(groups, pace));
  expect(await cluster.leader(SHARD)).toBe(sound);
});
