/** Background work for a shard without a quorum holds up no work for another shard (law 41). */

import { describe, expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import type { RootCommand } from "../../../../src/directory/machine/root/commands.ts";
import { replicaOf } from "../../../../src/directory/replica/host.ts";
import { VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

const TERMS = { leaseDurationMs: 6_000, renewIntervalMs: 2_000 };
const FIRST = 1 as ServerId;

async function record(cluster: VirtualCluster, command: RootCommand): Promise<void> {
  const { root } = cluster.core(FIRST).groups;
  const outcome = await cluster.result(root.submit({ requestId: undefined, command }, 5_000));
  expect(outcome.kind === "applied" && outcome.answer.result.kind !== "refused").toBe(true);
}

describe.each(["crash", "deafen"] as const)("after a %s of two holders of shard 1", (fault) => {
  async function start(shardReplicas = 0): Promise<VirtualCluster> {
    const cluster = new VirtualCluster({ count: 5, shards: 3, shardReplicas });
    await cluster.create("lost", 1);
    await cluster.create("kept", 2);
    for (const group of [1, 2, 3])
      expect((await cluster.move(group, group === 1 ? [3, 4, 5] : [1, 2, 3])).ok).toBe(true);
    await cluster.settled();
    for (const id of [4, 5] as ServerId[]) cluster[fault](id);
    await cluster.clock.advance(5_000);
    return cluster;
  }

  test("keyspaces elsewhere are created, updated and deleted, and its own follow later", async () => {
    const cluster = await start();
    const keyspaceId = there(cluster.root.keyspaceIds.get("lost"));
    await expect(cluster.create("waiting", 1)).rejects.toThrow("refused");
    await record(cluster, { kind: "updateKeyspace", keyspaceId, ...TERMS });
    expect(cluster.root.keyspaces.get(keyspaceId)?.updatedRevision).toBeDefined();
    await record(cluster, { kind: "deleteKeyspace", keyspaceId, step: "deleting" });

    const startMs = cluster.clock.nowMs();
    const { state } = there(cluster.core(FIRST).groups.shards.get(2 as GroupId));
    const kept = there(cluster.root.keyspaceIds.get("kept"));
    void cluster.create("new", 2).catch(() => {});
    await record(cluster, { kind: "updateKeyspace", keyspaceId: kept, ...TERMS });
    await cluster.until(() => state.keyspaces.get(kept)?.terms.leaseDurationMs === 6_000);
    await cluster.until(() => state.keyspaces.size === 2);
    await record(cluster, { kind: "deleteKeyspace", keyspaceId: kept, step: "deleting" });
    await cluster.until(() => !cluster.root.keyspaceIds.has("kept"));
    expect(cluster.clock.nowMs() - startMs).toBeLessThan(500);

    cluster[fault === "crash" ? "restart" : "undeafen"](4 as ServerId);
    await cluster.clock.advance(8_000);
    const left = cluster.root.keyspaces
      .toValues()
      .map((one) => `${one.settings.name} ${one.state}`);
    expect(left).toEqual(["waiting ready", "new ready"]);
    expect(cluster.rangeCount(3 as ServerId, 1 as GroupId)).toBe(4);
  });

  test("another shard splits", async () => {
    const cluster = await start();
    expect(cluster.rangeCount(FIRST, await cluster.split("kept", "m"))).toBe(2);
  });

  test("its unfinished move does not stop the placement of another shard", async () => {
    const cluster = await start(3);
    const place = (group: number, serverIds: number[], isPinned: boolean) => {
      const move = { group: group as GroupId, serverIds: serverIds as ServerId[], isPinned };
      return record(cluster, { kind: "placeShard", ...move, asOf: cluster.root.revision });
    };
    await place(1, [1, 2, 3], true);
    await place(2, [1, 2, 3], false);
    await cluster.clock.advance(10_000);
    expect(there(cluster.root.shardPlacements.get(2 as GroupId)).serverIds).not.toEqual([1, 2, 3]);
  });
});

test("a split whose new shard is frozen delays no later split of another shard", async () => {
  const cluster = new VirtualCluster({ count: 3, shards: 2 });
  await cluster.create("a", 1);
  await cluster.create("b", 2);
  const to = await cluster.leader(1 as GroupId);
  const { shards } = cluster.core(await cluster.leader(2 as GroupId)).groups;
  await cluster.result(
    there(shards.get(2 as GroupId)).access.replica.transferLeadership(replicaOf(to)),
  );
  for (const id of cluster.ids) cluster.stall(id, 3 as GroupId);
  const group = await cluster.beginSplit("a", "m");
  await cluster.clock.advance(200);
  await cluster.answer(cluster.at().keyspaces.abandonShardSplit({ group }, WAIT));
  await cluster.beginSplit("b", "m");
  await cluster.clock.advance(500);
  const { handedOn, seal } = there(cluster.core(to).groups.shards.get(2 as GroupId)).state;
  expect((seal ?? handedOn[0])?.group).toBe(4);
});
