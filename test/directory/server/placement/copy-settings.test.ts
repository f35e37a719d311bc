// Law 38 through the services. The nodes hold real leases, and the test speaks for their movers.
import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { minInSyncOf } from "../../../../src/directory/machine/shard/moves/in-sync.ts";
import { ownerOf } from "../../../../src/directory/machine/shard/ranges/ranges.ts";
import type { ShardState } from "../../../../src/directory/machine/shard/state.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

const LOCAL = { data: "local", partitions: 1, replicas: 2 } as const;
const OLD = { protocol: undefined };

class Scene extends VirtualNodes {
  get shard(): ShardState {
    return there(this.cluster.core(1 as ServerId).groups.shards.get(SHARD)).state;
  }

  caller(id: string): Pick<api.CheckInRequest, "owner" | "group"> {
    return { owner: ownerOf(there(this.shard.sessions.get(id))), group: SHARD };
  }

  checkIn(id: string, more: Partial<api.CheckInRequest> = {}): Promise<api.CheckInAnswer> {
    const request = { ...this.caller(id), address: `${id}:2`, deleted: [], protocol: 2, ...more };
    return this.run(this.client.moves.checkIn(request));
  }

  async start(id: string, more: Partial<api.CheckInRequest> = {}): Promise<api.CheckInAnswer> {
    // These nodes have no data, and say so when they are granted a range.
    (await this.join(id)).on("warning", () => {});
    await this.pass(1_000);
    return this.checkIn(id, more);
  }

  async update(settings: api.CopySettings): Promise<api.KeyspaceRecord> {
    const request = { keyspace: "kv", ...settings };
    return (await this.run(this.client.keyspaces.updateKeyspace(request))).keyspace;
  }

  /** As a, about the copy on this node, once the planner has begun it. */
  async report(nodeId: string, event: api.CopyEvent): Promise<api.CopyRef> {
    await this.cluster.until(() => this.shard.moves.copies.get(1)?.has(nodeId) === true, 60_000);
    const { epoch, rangeId, replicas } = there((await this.ranges())[0]).descriptor;
    const copy = {
      rangeId,
      nodeId,
      copyId: there(replicas.find((one) => one.nodeId === nodeId)?.copyId),
    };
    await this.run(
      this.client.moves.reportCopies({ ...this.caller("a"), reports: [{ ...copy, epoch, event }] }),
    );
    return copy;
  }
}

/** One range that a owns, with a copy on b. */
async function replicated(replicas = 2): Promise<{ scene: Scene; copy: api.CopyRef }> {
  const scene = new Scene();
  await scene.start("a");
  await scene.create({ ...LOCAL, replicas });
  await scene.until({ a: 1 });
  await scene.start("b");
  return { scene, copy: await scene.report("b", "caughtUp") };
}

test("each setting changes by itself, and nodes learn of a new minimum", async () => {
  const { scene } = await replicated();
  await expect(scene.update({ minInSync: 3 })).rejects.toThrow("above the replicas of kv (2)");
  await scene.update({ minInSync: 2 });
  const raised = await scene.checkIn("a");
  expect(minInSyncOf(scene.shard, 1)).toBe(2);
  const kept = { minInSync: 2, repairAfterMs: 0, leaseDurationMs: 3_000, placement: "auto" };
  expect(await scene.update({ repairAfterMs: 0 })).toMatchObject(kept);
  expect(await scene.update({ minInSync: 1 })).toMatchObject({ ...kept, minInSync: undefined });
  expect((await scene.checkIn("a")).keyspacesRevision).toBeGreaterThan(
    there(raised.keyspacesRevision),
  );
});

test("a minimum is rejected while an old node serves, and one that comes later is not fed", async () => {
  const { copy, scene } = await replicated();
  await scene.checkIn("b", OLD);
  const text = "with an unsupported replication protocol";
  await expect(scene.update({ minInSync: 2 })).rejects.toThrow(`node b serves kv ${text}`);
  await expect(scene.create({ ...LOCAL, minInSync: 2 }, "new")).rejects.toThrow(text);
  await scene.checkIn("b");
  await scene.join("not-checked-in");
  await scene.update({ minInSync: 2 });
  await scene.checkIn("b", OLD);
  expect((await scene.run(scene.client.moves.getCopy(copy))).holder).toBeUndefined();
});

test("a minimum is rejected while a node without a mover serves", async () => {
  const scene = new Scene();
  await scene.join("a");
  await scene.create(LOCAL);
  await scene.until({ a: 1 });
  await expect(scene.update({ minInSync: 2 })).rejects.toThrow("node a serves kv without a mover");
});

test("a process without a mover never serves the range that it inherits", async () => {
  const { scene } = await replicated();
  await scene.update({ minInSync: 2 });
  await scene.kill("a");
  scene.events.length = 0;
  await scene.join("a");
  await scene.pass(5_000);
  const { epoch } = there((await scene.ranges())[0]).descriptor;
  await scene.pass(5_000);
  expect([scene.events, scene.counts()]).toEqual([[], {}]);
  expect((await scene.ranges())[0]?.descriptor).toMatchObject({ epoch, replicas: { length: 2 } });
});

test("members that all lack the data are each granted the range once", async () => {
  const { scene } = await replicated(3);
  await scene.start("c");
  await scene.report("c", "caughtUp");
  await scene.update({ minInSync: 3 });
  await scene.kill("a");
  await scene.pass(15_000);
  const { epoch, rangeId } = there((await scene.ranges())[0]).descriptor;
  await scene.pass(5_000);
  expect(scene.shard.moves.lost.get(rangeId)).toHaveLength(2);
  expect((await scene.ranges())[0]?.descriptor).toMatchObject({ epoch, owner: undefined });
});

test("nodes that a third does not reach probe each other, and only changes are logged", async () => {
  const scene = new Scene();
  for (const id of ["a", "b", "c"]) await scene.start(id);
  await scene.checkIn("a", { unreachable: ["c", "b", "gone"] });
  await scene.pass(500);
  const recorded = scene.shard.moves.movers.get("a");
  await scene.checkIn("a", { unreachable: ["b", "c", "gone"] });
  await scene.pass(500);
  expect(scene.shard.moves.movers.get("a")).toBe(recorded);
  expect((await scene.checkIn("b")).probes).toEqual([{ nodeId: "c", address: "c:2" }]);
});

test("a deletion names its keeper, and waits while there is none", async () => {
  const { scene } = await replicated();
  await scene.start("c");
  await scene.run(scene.client.ownership.drainNode({ nodeId: "b" }));
  await scene.report("c", "caughtUp");
  await scene.pass(12_000);
  const keeper = { nodeId: "a", address: "a:2" };
  expect((await scene.checkIn("b")).deletions).toMatchObject([{ namespace: "kv", keeper }]);
  for (const id of ["a", "c"]) await scene.kill(id);
  await scene.pass(15_000);
  expect((await scene.checkIn("b")).deletions).toEqual([]);
  expect((await scene.checkIn("b", OLD)).deletions).toHaveLength(1);
});

test.each([true, false])(
  "purgeData %s: an order waits for a node that is down",
  async (purgeData) => {
    const { scene } = await replicated();
    await scene.kill("b");
    await scene.run(
      scene.client.keyspaces.deleteKeyspace({ keyspace: "kv", force: true, purgeData }),
    );
    await scene.pass(15_000);
    expect((await scene.start("b", OLD)).deletions).toEqual([]);
    const { deletions } = await scene.checkIn("b");
    expect(deletions).toMatchObject(purgeData ? [{ namespace: "kv", isPurge: true }] : []);
    await scene.checkIn("b", { deleted: deletions });
    expect((await scene.checkIn("b")).deletions).toEqual([]);
  },
);

test("a data check names the copy that differs, and an owner that cannot compare", async () => {
  const { scene } = await replicated();
  const { moves } = scene.client;
  const { epoch } = there((await scene.ranges())[0]).descriptor;
  const held = { keyspace: "kv", span: WHOLE_SPAN, epoch };
  const check = async (findings?: readonly api.DataFinding[]): Promise<unknown[]> => {
    await scene.run(moves.startCheck({ data: true }));
    const { checkId, checksData } = await scene.checkIn("a", findings ? {} : OLD);
    await scene.run(
      moves.reportHoldings({ ...scene.caller("a"), checkId, holdings: [held], findings }),
    );
    const found = (await scene.run(moves.getCheck({}))).nodes.flatMap((node) => node.findings);
    return [checksData, ...found.map(({ kind, nodeId }) => `${kind} ${nodeId}`)];
  };
  expect(await check([{ ...held, kind: "dataDiffers", nodeId: "b" }])).toEqual([
    true,
    "dataDiffers b",
  ]);
  expect(await check([])).toEqual([true]);
  expect(await check()).toEqual([undefined, "dataUnchecked a"]);
});
