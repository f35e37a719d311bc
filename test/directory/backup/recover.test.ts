// Recovery from a lost quorum on virtual time, with survivors whose logs differ.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";
import { Disaster } from "./disaster.ts";
import { CALL, servedEpochs } from "./support.ts";

test("nothing is recovered while a majority answers, and a plan alone changes nothing", async () => {
  const disaster = new Disaster(5);
  await disaster.begin();
  const [a, b, c] = disaster.placed.cluster.ids as [ServerId, ServerId, ServerId];
  disaster.loseAllBut(a, b, c);
  await expect(disaster.ask(a)).rejects.toThrow("a majority of the servers answers (1, 2, 3)");
  disaster.placed.cluster.crash(c);
  expect(await disaster.ask(a, false)).toMatchObject({ survivorIds: [1, 2], lostIds: [3, 4, 5] });
  expect(disaster.stores).toEqual([]);
});

test("each group comes from the survivor with the best log, and the other ids are removed", async () => {
  const disaster = new Disaster(5);
  const [a, b] = (await disaster.begin()) as [ServerId, ServerId];
  const { cluster } = disaster.placed;
  cluster.stall(a, SHARD);
  cluster.stall(b, ROOT);
  await disaster.placed.create({ placement: "manual" }, "later");
  await disaster.placed.pass(100);
  const highest = Math.max(...servedEpochs(disaster.placed));
  disaster.loseAllBut(a, b);
  expect((await disaster.recover(a)).sources.map(({ serverId }) => serverId)).toEqual([a, b]);
  expect(await disaster.keyspaces()).toEqual(["kv:12", "later:12"]);
  expect(Math.min(...servedEpochs(disaster.placed))).toBeGreaterThan(highest);
  const servers = cluster.core(a).groups.rootState.servers.toValues();
  expect(servers.map(({ isRemoved }) => isRemoved)).toEqual(cluster.ids.map((id) => id !== a));
});

test("an entry that the survivor has, and does not know to be committed, is kept", async () => {
  const disaster = new Disaster(3);
  await disaster.begin();
  const { cluster } = disaster.placed;
  const leader = await cluster.leader(ROOT);
  disaster.loseAllBut(leader);
  const { groups } = cluster.core(leader);
  const command = {
    kind: "drainNode",
    nodeId: "a",
    incarnation: undefined,
    isDraining: true,
  } as const;
  await cluster.result(groups.root.submit({ requestId: undefined, command }, 2_000));
  expect(groups.rootState.nodeProfiles.get("a")?.isDrained).toBeUndefined();
  await disaster.ask(leader);
  expect(disaster.stores[0]?.image.root.state.nodeProfiles.get("a")?.isDrained).toBe(true);
});

test.each([
  ["root", ROOT, ["kv:12", "next:12"]],
  ["shard", SHARD, ["kv:12", "new:1", "next:12"]],
])(
  "a survivor whose %s has missed a creation and a deletion is made consistent",
  async (_, group, wanted) => {
    const disaster = new Disaster(3);
    const survivor = there((await disaster.begin())[0]);
    const { placed } = disaster;
    await placed.create({ placement: "manual" }, "gone");
    await placed.pass(100);
    placed.cluster.stall(survivor, group);
    const { services } = placed.cluster.core(await placed.cluster.leader(ROOT));
    await placed.create({ placement: "manual" }, "new");
    const deletion = { keyspace: "gone", keyspaceId: 2, force: true };
    await placed.cluster.answer(services.keyspaces.deleteKeyspace(deletion, CALL));
    await placed.pass(500);
    disaster.loseAllBut(survivor);
    await disaster.recover(survivor);
    await placed.create({ placement: "manual" }, "next");
    expect(await disaster.keyspaces()).toEqual(wanted);
  },
);

test("a survivor without a replica of a placed shard takes it from another, or says so", async () => {
  const disaster = new Disaster(7);
  await disaster.begin();
  await disaster.placed.pass(2_000);
  const [holder, empty] = [3, 7] as [ServerId, ServerId];
  disaster.loseAllBut(empty);
  await expect(disaster.ask(empty)).rejects.toThrow("no surviving server has a copy of group 1");
  disaster.placed.cluster.restart(holder);
  expect((await disaster.recover(empty)).sources[1]).toMatchObject({ serverId: holder });
});
