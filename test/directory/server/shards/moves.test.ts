/** Placing shards on some of the servers, and moving them, in virtual time. */

import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { ROOT, SHARD, VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

async function seven(shards = 1, seed = 0): Promise<VirtualCluster> {
  const cluster = new VirtualCluster({ count: 7, shards, seed });
  await cluster.settled();
  return cluster;
}

test("seven servers share seven shards and their leaders", async () => {
  const cluster = await seven(7);
  const { shards } = await cluster.answer(cluster.at().keyspaces.listShards({}, WAIT));
  expect(shards.map(({ serverIds }) => serverIds)).toEqual(
    shards.map(({ group }) => cluster.holders(group)),
  );
  for (const id of cluster.ids) {
    expect(shards.filter(({ serverIds }) => serverIds.includes(id))).toHaveLength(3);
    expect(shards.filter(({ leaderServerId }) => leaderServerId === id).length).toBeLessThan(3);
  }
});

test.each([
  [5, 0, 5],
  [5, 3, 3],
  [9, 5, 5],
])("%i servers, shardReplicas %i: %i hold the shard", async (count, shardReplicas, held) => {
  const cluster = new VirtualCluster({ count, shardReplicas });
  await cluster.clock.advance(6_000);
  expect(cluster.holders(1)).toHaveLength(held);
});

test("a shard moves away and back, and splits onto other servers, and no lease ends", async () => {
  const cluster = await seven();
  const placed = await VirtualNodes.with(["a", "b"], {}, cluster);
  for (const to of [
    [5, 6, 7],
    [1, 2, 3],
    [2, 3, 4, 5, 6],
    [1, 2, 3],
  ]) {
    expect(await cluster.move(1, to)).toMatchObject({ ok: true });
    await cluster.settled();
    expect(cluster.holders(1)).toEqual(to);
  }
  const key = there((await placed.ranges())[6]).descriptor.span.startKey;
  await cluster.answer(
    cluster.at(7).keyspaces.splitShard({ keyspace: "kv", key, enable: true }, WAIT),
  );
  await placed.pass(8_000);
  expect([cluster.holders(1), cluster.holders(2)]).toEqual([
    [1, 2, 3],
    [4, 5, 6],
  ]);
  expect(placed.events).toEqual([]);
  await placed.kill("b");
  await placed.until({ a: 12 });
});

test.each([1, 2, 3, 4])(
  "moves resume after crashes and changes of their goal, seed %i",
  async (seed) => {
    const cluster = await seven(1, seed);
    const prng = Prng.fromSeed(seed);
    await cluster.create("users");
    for (let round = 0; round < 5; round++) {
      const to = new Set<ServerId>();
      while (to.size < 3) to.add(prng.pick(cluster.ids));
      expect(await cluster.move(1, [...to])).toMatchObject({ ok: true });
      await cluster.clock.advance(prng.nextInteger(0, 350));
      if (round % 2 === 1) continue;
      const victims = round === 2 ? cluster.ids : [await cluster.leader(SHARD)];
      for (const id of victims) cluster.crash(id);
      await cluster.clock.advance(prng.nextInteger(0, 2_500));
      for (const id of victims) cluster.restart(id);
      await cluster.settled();
      expect(new Set(cluster.holders(1))).toEqual(to);
      expect([...to].map((id) => cluster.rangeCount(id, SHARD))).toEqual([4, 4, 4]);
    }
  },
);

test("a server that was down while its shard left deletes its replica", async () => {
  const cluster = await seven();
  cluster.crash(3 as ServerId);
  await cluster.move(1, [4, 5, 6]);
  await cluster.settled();
  cluster.restart(3 as ServerId);
  expect(cluster.holders(1)).toEqual([3, 4, 5, 6]);
  await cluster.until(() => cluster.holders(1).length === 3);
  expect(cluster.entries(1 as ServerId, SHARD)).toEqual([]);
});

test("bad moves are refused with the reason", async () => {
  const cluster = await seven();
  const why = async (group: number, to: number[]): Promise<string> => {
    const answer = await cluster.move(group, to);
    return answer.ok ? "accepted" : answer.error.message;
  };
  await cluster.create("users");
  expect(await why(1, [1, 2])).toContain("three or five");
  expect(await why(1, [1, 2, 2])).toContain("different");
  expect(await why(1, [1, 2, 8])).toContain("server 8 is not a voter");
  expect(await why(9, [1, 2, 3])).toContain("no metadata shard 9");
  await cluster.beginSplit("users", "m");
  for (const group of [1, 2]) expect(await why(group, [5, 6, 7])).toContain("is being split");
  await cluster.until(() => cluster.root.split === undefined);
  await cluster.settled();
  for (const id of [5, 6]) cluster.crash(id as ServerId);
  expect(await why(1, [1, 5, 6])).toContain("quorum of servers 1, 5, 6 needs 2");
  expect(await why(2, [1, 2, 3])).toContain("quorum of servers 4, 5, 6 needs 2");
  expect(await why(1, [1, 2, 6])).toContain("server 6 is unreachable");
  expect(await why(1, [1, 2, 7])).toBe("accepted");
  await expect(cluster.beginSplit("users", "g")).rejects.toThrow("is moving");
});

test("shards leave a server that is taken out of the root, even one that leads them", async () => {
  const cluster = await seven(2);
  const root = await cluster.leader(ROOT);
  const serverId = there(
    [await cluster.leader(SHARD), await cluster.leader(2 as GroupId)].find((id) => id !== root),
  );
  const change = { addServerIds: [], promoteServerIds: [], removeServerIds: [serverId] };
  await cluster.answer(
    cluster
      .at(root)
      .cluster.changeMembers({ group: ROOT, ...change, asOf: 0, dryRun: false }, WAIT),
  );
  await cluster.settled();
  await cluster.answer(cluster.at(7).cluster.removeServer({ serverId }, WAIT));
  expect([...cluster.holders(1), ...cluster.holders(2)]).toContain(7);
});
