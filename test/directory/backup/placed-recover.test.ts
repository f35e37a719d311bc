// Recovery while some groups still have a quorum, on virtual time.
import { expect, test } from "vitest";
import type { FenceRecord, NewStore } from "../../../src/directory/backup/data-dir.ts";
import { BackupError } from "../../../src/directory/backup/errors.ts";
import { REVISION_INDEX_LIMIT, type ServerId } from "../../../src/common/base/brands.ts";
import type { RecoverRequest, RecoveryPlan } from "../../../src/common/wire/api.ts";
import { SHARD, VirtualCluster } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { RECOVERY } from "./disaster.ts";
import { status } from "./operator.ts";
import { backupOf, CALL, diskOf, restore, servedEpochs, untilServed } from "./support.ts";

const LEASE_MS = 10_000;

/** Shard 1 has keyspace "map" on servers 5 to 7. Shard 2 has "kv" on 1 to 3, served by node a. */
class Scene {
  readonly stores: NewStore[] = [];
  readonly fences = new Map<number, FenceRecord>();
  beforeFence = async (_server: number): Promise<unknown> => undefined;
  isDiskFull = false;
  readonly cluster = new VirtualCluster({
    count: 7,
    shards: 2,
    tracksLinks: true,
    backupPortsOf: (id) => ({
      wallNowMs: () => 0,
      onDiverged() {},
      fenceStore: {
        stored: this.fences.get(id),
        write: (record) => this.beforeFence(id).then(() => void this.fences.set(id, record)),
      },
      replaceStore: async (store) => {
        if (this.isDiskFull) throw new BackupError("the disk is full", "make room");
        this.stores.push(store);
      },
    }),
  });
  readonly placed = new VirtualNodes(this.cluster);

  static async start(): Promise<Scene> {
    const scene = new Scene();
    const { cluster, placed } = scene;
    await cluster.create("map", 1);
    await placed.create({ leaseMs: LEASE_MS });
    for (const [group, first] of [
      [1, 5],
      [2, 1],
    ] as const) {
      await cluster.settled();
      await cluster.move(group, [first, first + 1, first + 2]);
    }
    await cluster.settled();
    await placed.join("a");
    await placed.until({ a: 12 }, 60_000);
    return scene;
  }

  async lose(...ids: number[]): Promise<void> {
    for (const id of ids) this.cluster.crash(id as ServerId);
    await this.placed.pass(3_000);
  }

  ask(id: number, more: Partial<RecoverRequest> = {}): Promise<RecoveryPlan> {
    return this.cluster.answer(this.cluster.at(id).cluster.recover({ ...RECOVERY, ...more }, CALL));
  }

  /** No old server hears from the new one, so only the fences can stop them. */
  async startRecovered(): Promise<void> {
    const { image, serverId } = there(this.stores.at(-1));
    this.cluster.crash(serverId);
    this.fences.delete(serverId);
    this.cluster.startFrom(serverId, await diskOf(image, serverId, [serverId]));
    this.cluster.cutOff(serverId);
  }

  async expectService(generation = 1): Promise<void> {
    const { placed } = this;
    await untilServed(placed, 12, generation);
    const { keyspaces } = await placed.run(placed.client.keyspaces.listKeyspaces({}));
    expect(keyspaces.map(({ name, rangeCount }) => `${name}:${rangeCount}`)).toEqual([
      "kv:12",
      "map:4",
    ]);
  }
}

test.each([
  ["a dead shard, at its last holder", [6, 7], 5],
  ["a dead shard, at a server without a replica", [6, 7], 4],
  ["a dead root, beside shards that work", [3, 4, 6, 7], 5],
])("%s: old leases end before any new grant", async (_, lost, asked) => {
  const scene = await Scene.start();
  const { cluster, placed } = scene;
  await scene.lose(...lost);
  expect(await scene.ask(asked, { apply: false })).toMatchObject({ lostIds: lost });
  expect(scene.fences.size).toBe(0);
  await scene.ask(asked);
  // Even after restarts, and with the lost servers back, shard 2 renews nothing.
  cluster.restartAll();
  for (const id of lost) cluster.restart(id as ServerId);
  const fencedAtMs = cluster.clock.nowMs();
  await cluster.until(() => servedEpochs(placed).length === 0, LEASE_MS);
  const servedForMs = cluster.clock.nowMs() - fencedAtMs;
  await scene.lose(...lost);
  await scene.startRecovered();
  const { waitMs } = await status(placed);
  expect(servedForMs).toBeGreaterThan(1_000);
  expect(waitMs).toBeGreaterThan(servedForMs);
  await scene.expectService();
});

test.each([
  ["their shard", [2, 3], false],
  ["the root too, after the node has restarted", [2, 3, 4, 5], true],
])("lost servers that return as a quorum of %s do not affect a node", async (_, lost, isNew) => {
  const scene = await Scene.start();
  const { cluster, placed } = scene;
  await scene.lose(...lost);
  await scene.ask(1);
  await scene.startRecovered();
  await scene.expectService();
  if (isNew) await placed.kill("a").then(() => placed.join("a"));
  await scene.expectService();
  for (const id of lost) cluster.restart(id as ServerId);
  cluster.cutOff(1 as ServerId);
  await placed.pass(5_000);
  await scene.lose(1);
  for (let second = 0; second < 15; second++) {
    await placed.pass(1_000);
    expect(servedEpochs(placed).filter((epoch) => epoch < REVISION_INDEX_LIMIT)).toEqual([]);
  }
  cluster.restart(1 as ServerId);
  cluster.cutOff(1 as ServerId);
  await scene.expectService();
});

test("a cluster that works without its fenced servers is not recovered", async () => {
  const scene = await Scene.start();
  await scene.lose(2, 3, 6, 7);
  scene.beforeFence = async (id) => id === 5 && Promise.reject(new Error("read-only"));
  await expect(scene.ask(4)).rejects.toThrow("server 5 could not be fenced");
  scene.beforeFence = async () => {};
  for (const id of [2, 3, 6, 7]) scene.cluster.restart(id as ServerId);
  await scene.placed.pass(2 * LEASE_MS);
  await scene.placed.until({ a: 12 });
  for (const id of [2, 4]) await expect(scene.ask(id)).rejects.toThrow("servers (1, 4); replace");
  expect([...scene.fences.keys()]).toEqual([1, 4]);
  // A silent server may have finished, and then only a later generation gets the nodes back.
  await scene.lose(4);
  expect(await scene.ask(2, { generation: 2 })).toMatchObject({ lostIds: [4] });
});

test("slow servers that wake up during the fence only cost a second run", async () => {
  const scene = await Scene.start();
  const { cluster } = scene;
  const child = await cluster.split("map", "m");
  const slow = [6, 7] as ServerId[];
  for (const id of slow) cluster.freeze(id);
  scene.beforeFence = async (id) => id === 5 && slow.forEach((one) => cluster.thaw(one));
  await expect(scene.ask(4)).rejects.toThrow("came or went");
  cluster.restartAll();
  await scene.placed.pass(2_000);
  const { lostIds, sources } = await scene.ask(4);
  expect([lostIds, sources.map(({ group }) => group)]).toEqual([[], [0, 1, 2, child]]);
  await scene.startRecovered();
  await scene.expectService();
});

test("a change that is acknowledged just before the fence is kept", async () => {
  const scene = await Scene.start();
  await scene.lose(6, 7);
  const { directory, ownership } = scene.placed.client;
  scene.beforeFence = async (id) => id === 1 && ownership.updateNode({ nodeId: "a", capacity: 77 });
  await scene.ask(4);
  await scene.startRecovered();
  const { nodes } = await scene.placed.run(directory.listNodes({}));
  expect(nodes).toMatchObject([{ capacity: 77 }]);
});

test("an election, or a shard that only the asked server cannot reach, is no lost quorum", async () => {
  const scene = await Scene.start();
  const { cluster } = scene;
  const leader = await cluster.leader(SHARD);
  cluster.crash(leader);
  await expect(scene.ask(4)).rejects.toThrow("there is nothing to recover");
  cluster.restart(leader);
  for (const id of [6, 7]) cluster.network.cut(4 as ServerId, id as ServerId);
  await scene.placed.pass(5_000);
  await expect(scene.ask(4)).rejects.toThrow("group 1 has a quorum");
  expect(scene.fences.size).toBe(0);
});

test("without a surviving replica nothing is stopped, and a backup brings the shard back", async () => {
  const scene = await Scene.start();
  const backup = await backupOf(scene.cluster);
  await scene.lose(5, 6, 7);
  await expect(scene.ask(4)).rejects.toThrow(/a copy of group 1; .* restore a backup/);
  expect(scene.fences.size).toBe(0);
  await restore(scene.cluster, backup, { ownersStopped: true });
  await scene.expectService();
});

test.each([0, 150, 400])(
  "a shard that dies %i ms into a split or a move comes back",
  async (ms) => {
    for (const isSplit of [true, false]) {
      const scene = await Scene.start();
      const { cluster } = scene;
      for (const id of cluster.ids) cluster.setSyncMs(id, 20);
      await (isSplit ? cluster.beginSplit("map", "m") : cluster.move(1, [4, 6, 7]));
      await scene.placed.pass(ms);
      await scene.lose(6, 7);
      await scene.ask(1);
      await scene.startRecovered();
      await scene.expectService();
    }
  },
);

test("an interrupted recovery is run again, after restarts and on any survivor", async () => {
  const scene = await Scene.start();
  await scene.lose(6, 7);
  scene.beforeFence = async (id) => id === 3 && Promise.reject(new Error("read-only"));
  await expect(scene.ask(4)).rejects.toThrow("server 3 could not be fenced");
  scene.beforeFence = async () => {};
  scene.isDiskFull = true;
  await expect(scene.ask(4)).rejects.toThrow("the disk is full");
  scene.isDiskFull = false;
  scene.cluster.restartAll();
  await scene.placed.pass(2_000);
  expect(await scene.ask(4, { apply: false })).toMatchObject({ generation: 1 });
  expect(await scene.ask(1, { apply: false })).toMatchObject({ generation: 2 });
  await scene.lose(4);
  await expect(scene.ask(1)).rejects.toThrow("may have finished it");
  await scene.ask(1, { generation: 2 });
  await scene.startRecovered();
  await scene.expectService(2);
});

test("of two recoveries at once, only one finishes", async () => {
  const scene = await Scene.start();
  const { cluster } = scene;
  await scene.lose(6, 7);
  const both = [2, 4].map((id) => cluster.at(id).cluster.recover(RECOVERY, CALL));
  await cluster.result(Promise.all(both));
  expect(scene.stores).toHaveLength(1);
  const loser = scene.stores[0]?.serverId === 2 ? 4 : 2;
  await expect(scene.ask(loser)).rejects.toThrow("part of another recovery");
});
