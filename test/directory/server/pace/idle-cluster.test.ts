/** What an idle cluster does in virtual time, and that it still notices what it must. */

import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import { clusterWith, join } from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

async function idleCluster(options: VirtualClusterOptions = {}) {
  const counts = { ticks: 0, heartbeats: [0, 0] };
  const counting: typeof createServerCore = (given) => {
    const send: typeof given.transport.send = (to, envelope) => {
      const { group, message } = envelope;
      if (message.kind === "heartbeat")
        counts.heartbeats[group] = (counts.heartbeats[group] ?? 0) + 1;
      given.transport.send(to, envelope);
    };
    const core = createServerCore({ ...given, transport: { send }, spreadsLeaders: () => false });
    const tick = (plannedMs?: number): void => {
      counts.ticks++;
      core.tick(plannedMs);
    };
    return { ...core, tick };
  };
  const cluster = await clusterWith([], { ...options, coreOf: () => counting });
  await cluster.clock.advance(3_000);
  /** For each second: the ticks of a server, and each group's heartbeats to one follower. */
  const rates = async (seconds: number): Promise<{ ticks: number; heartbeats: number[] }> => {
    Object.assign(counts, { ticks: 0, heartbeats: [0, 0] });
    await cluster.clock.advance(1_000 * seconds);
    const heartbeats = counts.heartbeats.map((count) => count / 2 / seconds);
    return { ticks: counts.ticks / 3 / seconds, heartbeats };
  };
  return { cluster, rates };
}

test("an idle server ticks under six times a second, and its groups stay current", async () => {
  const { cluster, rates } = await idleCluster();
  const leader = cluster.core(await cluster.leader(ROOT)).groups.root.replica.core;
  const [term, fromMs] = [leader.term, there(leader.leaderTimeMs)];
  const { heartbeats, ticks } = await rates(20);
  expect(ticks).toBeLessThan(6);
  expect(Math.max(...heartbeats)).toBeLessThan(4);
  expect(leader.term).toBe(term);
  expect(there(leader.leaderTimeMs) - fromMs).toBeGreaterThanOrEqual(19_800);
  for (let looks = 0; looks < 100; looks++) {
    await cluster.clock.advance(30);
    for (const id of cluster.ids) {
      const { groups, vitals } = cluster.core(id);
      expect(groups.root.staleness().confirmedMsAgo).toBeLessThan(1_200);
      expect(vitals.own().pauseMs).toBe(0);
    }
  }
});

test("while a session runs, the root idles, the shard is calm, and no server sleeps", async () => {
  const { cluster, rates } = await idleCluster();
  await join(cluster, await cluster.leader(SHARD), "n1");
  await rates(2);
  const { heartbeats, ticks } = await rates(3);
  expect(ticks).toBe(20);
  expect(heartbeats[ROOT]).toBeLessThan(4);
  expect(heartbeats[SHARD]).toBeGreaterThanOrEqual(4);
  expect(heartbeats[SHARD]).toBeLessThan(8);
});

test.each([0, 60, 120, 180])("a sleeping server keeps a reader's deadline (+%i ms)", async (ms) => {
  const { cluster } = await idleCluster();
  const { clock } = cluster;
  await clock.advance(ms);
  const fromMs = clock.nowMs();
  const level = { kind: "atLeast", revision: 1_000_000 as Revision } as const;
  await cluster.result(cluster.core(1 as ServerId).groups.root.read(level, 20));
  expect(clock.nowMs() - fromMs).toBeLessThanOrEqual(20 + 50);
});

test.each([1, 2, 3])("sleeping followers replace a killed leader at once (%i)", async (seed) => {
  const { cluster } = await idleCluster({ seed });
  cluster.crash(await cluster.leader(ROOT));
  const fromMs = cluster.clock.nowMs();
  await cluster.leader(ROOT);
  expect(cluster.clock.nowMs() - fromMs).toBeLessThanOrEqual(4 * 50 + 10);
});
