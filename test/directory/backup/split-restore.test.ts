// Restores of a cluster whose shards split before or after the backup, on virtual time.
import { expect, test, vi } from "vitest";
import {
  type Epoch,
  generationOf,
  type GroupId,
  REVISION_INDEX_LIMIT,
} from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { LEASE_MS, VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import {
  expected,
  give,
  grantRequest,
  localOnA,
  makeAutomatic,
  owners,
  splitShard,
  status,
  STOPPED,
} from "./operator.ts";
import { backupOf, CALL, imageIn, ONE, restore, servedEpochs, untilServed } from "./support.ts";
import { HOLD_MS_MAX } from "../../../src/common/base/time/lease-timing.ts";

const CHILD = 2 as GroupId;

/** Starts a split whose new group hears nothing. */
async function stuckSplit(placed: VirtualNodes, child = CHILD): Promise<void> {
  for (const id of placed.cluster.ids) placed.cluster.stall(id, child);
  const key = there((await placed.ranges())[6]).descriptor.span.startKey;
  await placed.run(placed.client.keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
}

test("a server takes no backup while its replica of the parent is behind a split", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const { cluster } = placed;
  await stuckSplit(placed);
  await placed.pass(500);
  const leader = await cluster.leader(SHARD);
  const behind = there(cluster.ids.find((id) => id !== leader));
  const reading = cluster.core(behind).services.cluster.readBackup({ backupId: "", page: 0 }, CALL);
  await placed.pass(100);
  cluster.stall(behind, SHARD);
  for (const id of cluster.ids) cluster.unstall(id, CHILD);
  await expect(cluster.answer(reading)).rejects.toThrow("shard 1 is still following a split");
  cluster.unstall(behind, SHARD);
  expect((await imageIn(await backupOf(cluster, behind))).shards).toHaveLength(2);
});

test("shards with a gap in their ids are restored, and ranges and old requests are found", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  await stuckSplit(placed);
  await placed.run(placed.client.keyspaces.abandonShardSplit({ group: CHILD }));
  const seenRevision = there((await placed.ranges())[0]).descriptor.descriptorRevision;
  expect([await splitShard(placed, 4), await splitShard(placed, 8)]).toEqual([3, 4]);
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await untilServed(placed, 12, 1);
  const { directory, ownership } = new VirtualNodes({}, placed).client;
  const { rangeId } = await expected(placed, 11);
  expect((await placed.run(directory.getRange({ rangeId }))).header.group).toBe(4);
  const requestId = { clientId: "old", sequence: 1, seenRevision, acknowledgedBelow: 0 };
  const grant = await grantRequest(placed, "a", 11);
  expect((await placed.error(ownership.grant({ ...grant, requestId }))).reason).toBe("EXPIRED_ID");
  expect((await placed.run(ownership.grant(grant))).header.group).toBe(4);
});

test.each(["before", "after"])(
  "running nodes and route caches follow a backup from %s a split, and then a new split",
  async (when) => {
    const placed = await VirtualNodes.with(["a"]);
    const node = there(placed.nodes.get("a"));
    const routes = await placed.run(placed.client.routes({ keyspace: "kv" }));
    const early = await backupOf(placed.cluster);
    await splitShard(placed, 6);
    await restore(
      placed.cluster,
      when === "before" ? early : await backupOf(placed.cluster),
      STOPPED,
    );
    await untilServed(placed, 12, 1);
    await placed.pass(2 * LEASE_MS);
    placed.events.length = 0;
    const group = await splitShard(placed, 9);
    await placed.pass(3 * LEASE_MS);
    expect([group, placed.events]).toEqual([1_001, []]);
    expect(node.seat.holds().filter((hold) => hold.group === group)).toHaveLength(3);
    expect(node.seat.holds()).toHaveLength(12);
    for (let at = 0; at < 40; at++) {
      const key = `k${at}`;
      const { descriptorRevision, epoch } = there(routes.peek(key)).descriptor;
      expect(generationOf(descriptorRevision)).toBe(1);
      const admitted = node.seat.guard({ keyspace: "kv", key, epoch });
      expect(admitted.ok).toBe(true);
      if (admitted.ok) admitted.value.finish();
    }
    await placed.run(node.seat.release("all"));
  },
);

test.each(["before", "after"])(
  "local data that moved in the new shard waits for its node (backup from %s the split)",
  async (when) => {
    const placed = await localOnA();
    const halves = { group: SHARD, range: await expected(placed), splitKey: utf8ToBytes("m") };
    await placed.run(placed.client.ownership.splitRange({ ...halves, atOnce: true }));
    const early = await backupOf(placed.cluster);
    await splitShard(placed, 1);
    const backup = when === "before" ? early : await backupOf(placed.cluster);
    await give(placed, 1, "b");
    await placed.kill("b");
    await restore(placed.cluster, backup, STOPPED);
    await placed.pass(2_000);
    await makeAutomatic(placed);
    await placed.pass(15_000);
    expect(await owners(placed)).toEqual([":-", "m:-"]);
    await placed.join("b");
    await untilServed(placed, 2, 1);
    expect(await owners(placed)).toEqual([":a", "m:b"]);
  },
);

test("epochs that a new shard issued after the restore are not taken for foreign ones", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await untilServed(placed, 12, 1);
  await splitShard(placed, 8);
  await splitShard(placed, 4);
  await give(placed, 11, "a");
  await placed.kill("a");
  await placed.pass(HOLD_MS_MAX + 15_000);
  await placed.run(placed.client.ownership.removeNode({ nodeId: "a" }));
  await placed.pass(1_000);
  await placed.join("a");
  await untilServed(placed, 12, 1);
  expect((await status(placed)).conflict).toBe("");
});

test("a report of epochs needs only the shards of its keys", async () => {
  const placed = await VirtualNodes.with(["a"]);
  const { cluster } = placed;
  await splitShard(placed, 6);
  await restore(cluster, await backupOf(cluster), STOPPED);
  await untilServed(placed, 12, 1);
  const ranges = await placed.ranges();
  const silences = cluster.ids.map((id) =>
    vi
      .spyOn(there(cluster.core(id).groups.shards.get(CHILD)).access, "read")
      .mockResolvedValue({ kind: "unavailable", reason: "noLeader" }),
  );
  const report = (at: number, keyspace = "kv") => {
    const { epoch, owner, span } = there(ranges[at]).descriptor;
    const marks = [{ keyspace, span, epoch }];
    const request = { owner: there(owner), group: SHARD, marks, isLast: true };
    return placed.client.ownership.reportEpochs(request);
  };
  await placed.run(report(0));
  // Only the silent shard can tell whether it has issued these epochs.
  await placed.error(report(11));
  await placed.error(report(11, "deleted"));
  for (const silence of silences) silence.mockRestore();
  expect((await status(placed)).conflict).toBe("");
});

test.each([0, 11])("a used generation shows in the mark of range %i alone", async (at) => {
  const placed = new VirtualNodes();
  await placed.join("a");
  await placed.create({ placement: "manual" });
  await splitShard(placed, 6);
  const backup = await backupOf(placed.cluster);
  await restore(placed.cluster, backup, STOPPED);
  await placed.pass(10_000);
  await give(placed, at, "a");
  expect(servedEpochs(placed)).toHaveLength(1);
  await placed.kill("a");
  await restore(placed.cluster, backup, STOPPED);
  const again = new VirtualNodes({}, placed);
  await again.join("a");
  await again.pass(8_000);
  const { restoreBlocks } = again.cluster.core(ONE).safetyMetrics();
  expect(restoreBlocks.map(({ blocks }) => blocks.generation)).toEqual([true, true]);
});

test("a used generation that is reported during a split blocks the new shard too", async () => {
  const placed = await VirtualNodes.with([]);
  const { cluster } = placed;
  await restore(cluster, await backupOf(cluster), STOPPED);
  const child = 1_001 as GroupId;
  await stuckSplit(placed, child);
  await placed.pass(500);
  const foreignEpoch = (2 * REVISION_INDEX_LIMIT) as Epoch;
  const command = {
    kind: "reportEpochs",
    nodeId: "x",
    dataUuid: "",
    marks: [],
    foreignEpoch,
    isLast: true,
  } as const;
  const { access } = there(cluster.core(ONE).groups.shards.get(SHARD));
  await cluster.result(access.submit({ requestId: undefined, command }, 2_000));
  for (const id of cluster.ids) cluster.unstall(id, child);
  await placed.pass(8_000);
  const { restoreBlocks } = cluster.core(ONE).safetyMetrics();
  expect(restoreBlocks.map(({ blocks }) => blocks.generation)).toEqual([true, true]);
});

test("a deletion that only one shard had finished ends, and the name can be used again", async () => {
  const placed = new VirtualNodes();
  await placed.join("a");
  await placed.create({ placement: "manual", leaseMs: 60_000 });
  await splitShard(placed, 6);
  await give(placed, 11, "a");
  await placed.run(
    placed.client.keyspaces.deleteKeyspace({ keyspace: "kv", keyspaceId: 1, force: true }),
  );
  const backup = await backupOf(placed.cluster);
  expect((await imageIn(backup)).shards.map(({ state }) => state.keyspaces.size)).toEqual([0, 1]);
  await restore(placed.cluster, backup, STOPPED);
  await placed.pass(5_000);
  await placed.create();
  await untilServed(placed, 12, 1);
});
