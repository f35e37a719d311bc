// Restores and recoveries of local data on nodes with movers (law 38), on virtual time.
import { expect, test } from "vitest";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type Claim, type KeyspaceOptions, namespaceOf, receiptOf } from "../../../src/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { expected, give, makeAutomatic, owners, splitShard, status, STOPPED } from "./operator.ts";
import { backupOf, diskOf, imageIn, nextOf, restore } from "./support.ts";

const KEY = utf8ToBytes("x");
const HALVES = { splitAt: ["m"] };

class Site extends VirtualNodes {
  readonly stores = new Map<string, MemoryStore>();

  async start(ids: string): Promise<this> {
    for (const id of ids) {
      const mover = this.stores.get(id) ?? new MemoryStore();
      this.stores.set(id, mover);
      await this.join(id, { mover });
    }
    await this.pass(3_000);
    return this;
  }

  async stop(): Promise<void> {
    for (const id of this.nodes.keys()) await this.kill(id);
  }

  async make(options: KeyspaceOptions = {}): Promise<void> {
    await this.create({ data: "local", kind: "range", partitions: undefined, ...options });
    await this.pass(10_000);
  }

  async delete(keyspace = "kv"): Promise<void> {
    const { keyspaces } = await this.run(this.client.keyspaces.listKeyspaces({}));
    const { keyspaceId } = there(keyspaces.find(({ name }) => name === keyspace));
    await this.run(this.client.keyspaces.deleteKeyspace({ keyspace, keyspaceId, force: true }));
    await this.pass(8_000);
  }

  /** The source keeps its copy. */
  async move(toNodeId: string, at = 0): Promise<void> {
    const request = { ...(await expected(this, at)), toNodeId, settleMs: 600_000 };
    await this.run(this.client.moves.startMove(request));
    await this.pass(5_000);
  }

  /** Appends to the one key of these tests, and returns its value. */
  async append(mark: string): Promise<string> {
    await this.pass(5_000);
    const routes = await this.run(new VirtualNodes({}, this).cadastre.routes("kv"));
    const send = ({ claim, nodeId }: { claim: Claim; nodeId: string }) =>
      there(this.nodes.get(nodeId)).run({ ...claim, operationId: mark }, (context) => {
        const [store, namespace] = [there(this.stores.get(nodeId)), namespaceOf(context)];
        const text = `${bytesToUtf8(store.get(namespace, KEY) ?? Uint8Array.of())}${mark}`;
        const entries = [{ key: KEY, value: utf8ToBytes(text) }];
        store.write({ namespace, entries, receipt: receiptOf(context, text) });
        return text;
      });
    return (await this.run(routes.withOwner("x", send))).value;
  }

  keepers(): string[] {
    return [...this.stores].filter(([, store]) => store.get("kv", KEY)).map(([id]) => id);
  }
}

/** The backup names node a, which has "1". Node b has "12". All nodes are stopped. */
async function movedSinceBackup(): Promise<{ site: Site; backup: Uint8Array }> {
  const site = await new Site().start("ab");
  await site.make({ placement: "manual" });
  await give(site, 0, "a");
  await site.append("1");
  const backup = await backupOf(site.cluster);
  await site.move("b");
  await site.append("2");
  await site.stop();
  return { site, backup };
}

test("a replica beats the emptied owner that the backup names, in every shard", async () => {
  const site = await new Site().start("a");
  await site.make({ replicas: 2, ...HALVES });
  await site.start("b");
  await site.append("1");
  await splitShard(site, 1);
  const backup = await backupOf(site.cluster);
  await site.append("2");
  const ownerId = there((await site.ranges())[1]?.descriptor.owner).nodeId;
  await site.stop();
  site.stores.delete(ownerId);
  await restore(site.cluster, backup, STOPPED);
  await site.start("ab");
  expect(await site.append("3")).toBe("123");
  await site.cluster.until(() => site.keepers().length === 2, 60_000);
});

test.each(["before", "after"])("a losing copy reported %s the grant is deleted", async (when) => {
  const { backup, site } = await movedSinceBackup();
  await restore(site.cluster, backup, { ...STOPPED, acceptDataLoss: when === "after" });
  await site.start(when === "after" ? "b" : "ab");
  await makeAutomatic(site);
  expect(await site.append("3")).toBe("123");
  if (when === "after") await site.start("a");
  await site.pass(10_000);
  expect(site.keepers()).toEqual(["b"]);
});

test("a better copy that is reported after the grant is not deleted", async () => {
  const { backup, site } = await movedSinceBackup();
  await restore(site.cluster, backup, { ...STOPPED, acceptDataLoss: true });
  await makeAutomatic(await site.start("a"));
  expect(await site.append("3")).toBe("13");
  await site.start("b");
  await site.pass(10_000);
  expect(site.keepers()).toEqual(["a", "b"]);
});

test("a copy that is known to be stale is served only after an accepted loss", async () => {
  const { backup, site } = await movedSinceBackup();
  site.stores.delete("b");
  await restore(site.cluster, backup, STOPPED);
  await makeAutomatic(await site.start("ab"));
  await site.pass(20_000);
  expect(await owners(site)).toEqual([":-"]);
  await site.run(site.client.cluster.resumeGrants({ ...STOPPED, acceptDataLoss: true }));
  expect(await site.append("3")).toBe("13");
});

test("the next best copy takes the place of a winner that is removed", async () => {
  const { backup, site } = await movedSinceBackup();
  await restore(site.cluster, backup, STOPPED);
  await site.start("ab");
  await site.kill("b");
  await site.pass(20_000);
  await site.run(site.client.ownership.removeNode({ nodeId: "b", acceptDataLoss: true }));
  await makeAutomatic(site);
  expect(await site.append("3")).toBe("13");
});

test("a deleted keyspace whose name was used again comes back on the operator's word", async () => {
  const site = await new Site().start("a");
  await site.make();
  await site.append("1");
  const backup = await backupOf((await site.start("b")).cluster);
  await site.delete();
  await site.make({ placement: "manual" });
  await give(site, 0, "b");
  expect(await site.append("2")).toBe("2");
  await restore(site.cluster, backup, STOPPED);
  await site.pass(20_000);
  expect(await owners(site)).toEqual([":-"]);
  const overruling = { ...STOPPED, acceptDataLoss: false, overruledNodeIds: ["b"] };
  await site.run(site.client.cluster.resumeGrants(overruling));
  expect(await site.append("3")).toBe("13");
});

test.each(
  ["nothing", "other", "kv"].flatMap((deleted) =>
    ["before", "after"].map((when) => [when, deleted]),
  ),
)("a lost keyspace created %s the reports has its data (deleted: %s)", async (when, deleted) => {
  const site = await new Site().start("ab");
  if (deleted !== "nothing") await site.create({ data: "local" }, deleted);
  await site.pass(5_000);
  if (deleted !== "nothing") await site.delete(deleted);
  const backup = await backupOf(site.cluster);
  await site.make({ placement: "manual", splitAt: ["f", "m"] });
  for (const [at, id] of ["a", "a", "b"].entries()) await give(site, at, id);
  await site.append("1");
  await site.stop();
  await restore(site.cluster, backup, STOPPED);
  await site.start(when === "before" ? "a" : "ab");
  expect((await status(site)).awaitedNodeIds).toEqual([]);
  await site.make({ splitAt: ["f"] });
  if (when === "before") await site.start("b");
  expect(await site.append("2")).toBe("12");
  expect(await owners(site)).toEqual([":a", "f:a", "m:b"]);
  expect((await imageIn(await backupOf(site.cluster))).shards).toHaveLength(1);
});

test.each(["before the backup", "after the restore"])(
  "a keyspace that was deleted %s stays deleted",
  async (when) => {
    const site = await new Site().start("a");
    let backup = await backupOf(site.cluster);
    await site.make(HALVES);
    await site.append("1");
    if (when === "before the backup") {
      await splitShard(site, 1);
      await site.delete();
      backup = await backupOf(site.cluster);
    }
    await restore(site.cluster, backup, STOPPED);
    await site.pass(5_000);
    await site.make();
    if (when === "after the restore") {
      await site.delete();
      await site.make();
    }
    expect(await site.append("2")).toBe("2");
  },
);

test.each(["before", "after"])(
  "a shard made %s the reports finds a lost keyspace",
  async (when) => {
    const site = await new Site().start("ab");
    await site.create({ partitions: 2 }, "other");
    const backup = await backupOf(site.cluster);
    await site.make({ placement: "manual" });
    await give(site, 0, "b");
    await site.append("1");
    await site.stop();
    await restore(site.cluster, backup, STOPPED);
    await site.start(when === "before" ? "a" : "ab");
    const { ranges } = await site.run(site.client.directory.listRanges({ keyspace: "other" }));
    const split = {
      keyspace: "other",
      key: there(ranges[1]).descriptor.span.startKey,
      enable: true,
    };
    const { group } = await site.run(site.client.keyspaces.splitShard(split));
    await site.pass(10_000);
    await site.create({}, "filler");
    await site.make();
    if (when === "before") await site.start("b");
    expect((await site.ranges())[0]?.descriptor.group).toBe(group);
    expect(await site.append("2")).toBe("12");
  },
);

test.each(["root", "shard"])("a recovery keeps a keyspace that the %s missed", async (behind) => {
  const site = await new Site().start("a");
  const { cluster } = site;
  await site.create({}, "other");
  await site.delete("other");
  const early = await imageIn(await backupOf(cluster));
  await site.make();
  await site.append("1");
  const late = await imageIn(await backupOf(cluster));
  const image = behind === "root" ? { ...late, root: early.root } : { ...early, root: late.root };
  beginGeneration(image, nextOf(image, STOPPED));
  for (const id of cluster.ids) cluster.crash(id);
  for (const id of cluster.ids) cluster.startFrom(id, await diskOf(image, id, cluster.ids));
  await site.pass(5_000);
  await site.make();
  expect(await site.append("2")).toBe("12");
});

test("a changed number of replicas holds in every shard, and after a restore", async () => {
  const site = await new Site().start("abc");
  await site.make(HALVES);
  await splitShard(site, 1);
  await site.append("1");
  const copiesAfter = async (replicas: number): Promise<number[]> => {
    const change = replicas === 1 ? { replicas, minInSync: 1 } : { replicas };
    await site.run(site.client.keyspaces.updateKeyspace({ keyspace: "kv", ...change }));
    await site.pass(60_000);
    return (await site.ranges()).map(({ descriptor }) => descriptor.replicas.length);
  };
  expect(await copiesAfter(3)).toEqual([3, 3]);
  const backup = await backupOf(site.cluster);
  await site.append("2");
  await site.stop();
  await restore(site.cluster, backup, STOPPED);
  await site.start("abc");
  const { keyspaces } = await site.run(site.client.keyspaces.listKeyspaces({}));
  expect(keyspaces).toMatchObject([{ replicas: 3, minInSync: 2, replicasUpdated: true }]);
  expect(await copiesAfter(1)).toEqual([1, 1]);
  expect(await site.append("3")).toBe("123");
  expect(site.keepers()).toHaveLength(1);
});
