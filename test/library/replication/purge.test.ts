// A purge leaves a node as if it had never had the keyspace, and never with a mark that vouches for
// data which is gone (laws 17 and 45).
import { expect, test } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { bytesToUtf8 } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { EpochMemory } from "../../../src/library/fence/index.ts";
import { WRITE_FENCES } from "../../../src/library/node/moving/write-fence.ts";
import { Holdings } from "../../../src/library/replication/holdings/holdings.ts";
import { provenEpoch } from "../../../src/library/replication/store/vouching.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld } from "./world.ts";

const LOCAL = { kind: "range", data: "local" } as const;

async function written(epochs: EpochMemory): Promise<MoverWorld> {
  const world = new MoverWorld();
  await world.keyspace(LOCAL);
  await world.grant(await world.start("a", { epochs }));
  await world.append("apple", "1");
  // The tail stores its positions with the next probe.
  await world.pass(6_000);
  return world;
}

async function remove(world: MoverWorld, purgeData: boolean): Promise<void> {
  const { keyspaces } = world.cadastre.client;
  const { keyspaceId } = await keyspaces.deleteKeyspace({ keyspace: "kv", force: true, purgeData });
  await world.until(
    async () => (await keyspaces.deleteKeyspace({ keyspace: "kv", keyspaceId })).deleted,
  );
  await world.pass(2_000);
}

async function traces(world: MoverWorld, epochs: EpochMemory): Promise<unknown> {
  const store = world.store("a");
  const positions = [...store.entries("#positions")].map(({ key }) => bytesToUtf8(key));
  return {
    isMarked: epochs.highWater("kv", WHOLE_SPAN) > 0,
    holdings: (await Holdings.load(store)).all().map(({ role }) => role),
    hasPosition: positions.some((key) => key.includes("kv")),
  };
}

const NOTHING = { isMarked: false, holdings: [], hasPosition: false };

test("a purge leaves no mark, holding or position, and a late write is still refused", async () => {
  const epochs = await new MemoryNodeData().open("a");
  const world = await written(epochs);
  const before = { isMarked: true, holdings: ["owner"], hasPosition: true };
  expect(await traces(world, epochs)).toEqual(before);
  await remove(world, true);
  expect(await traces(world, epochs)).toEqual(NOTHING);
  const late = { namespace: "kv", keys: [Uint8Array.of(1)], writers: [] };
  const fence = there(WRITE_FENCES.get(world.store("a")));
  expect(() => fence.admit(late, Promise.resolve())).toThrow("no lease");
});

test("a node that was down during the purge forgets the keyspace when it returns", async () => {
  const epochs = await new MemoryNodeData().open("a");
  const world = await written(epochs);
  await world.kill("a");
  await remove(world, true);
  await world.start("a", { epochs, keyspaces: "all" });
  await world.pass(2_000);
  expect(await traces(world, epochs)).toEqual(NOTHING);
});

test("the record of the purge stays where the marks cannot be dropped", async () => {
  const epochs = { ...(await new MemoryNodeData().open("a")), dropMarks: undefined as never };
  const world = await written(epochs);
  await remove(world, true);
  expect(await traces(world, epochs)).toMatchObject({ isMarked: true, holdings: ["dropped"] });
});

test("marks stay while they fence the data of an earlier keyspace of the name", async () => {
  const epochs = await new MemoryNodeData().open("a");
  const world = await written(epochs);
  await remove(world, false);
  await world.keyspace(LOCAL);
  await world.grant(world.node("a"));
  await remove(world, true);
  const kept = { isMarked: true, holdings: ["owner", "dropped"] };
  expect(await traces(world, epochs)).toMatchObject(kept);
});

test("after a restore, a later keyspace's marks do not vouch for a purged one", async () => {
  const epochs = await new MemoryNodeData().open("a");
  await epochs.remember([{ keyspace: "kv", span: WHOLE_SPAN, epoch: 30 as Epoch }]);
  const holdings = await Holdings.load(new MemoryStore());
  const descriptor = { keyspace: "kv", span: WHOLE_SPAN, replicas: [] };
  const proven = (): Epoch =>
    provenEpoch({ epochs, holdings, tail: undefined, emptiedEpoch: 0 }, {
      descriptor,
      mustHoldEpoch: 5,
    } as never);
  expect(proven(), "data from before the node had a mover").toBe(30);
  await holdings.write({ ...descriptor, namespace: "kv@20", role: "owner", epoch: 30 });
  expect(proven()).toBe(0);
});

test("nor do those of a later keyspace without local data, also after a restart", async () => {
  const [epochs, store] = [await new MemoryNodeData().open("a"), new MemoryStore()];
  const range = { keyspace: "kv", namespace: "kv", span: WHOLE_SPAN };
  const before = await Holdings.load(store);
  await before.write({ ...range, role: "dropped", epoch: 5 });
  await before.erase(range, []);
  await epochs.remember([{ ...range, epoch: 30 as Epoch }]);
  for (const holdings of [before, await Holdings.load(store)]) {
    const proven = (epoch: number): Epoch =>
      provenEpoch({ epochs, holdings, tail: undefined, emptiedEpoch: 0 }, {
        descriptor: { ...range, epoch, replicas: [] },
        mustHoldEpoch: 5,
      } as never);
    expect(proven(2 ** 44 + 40), "in a later generation").toBe(0);
    expect(proven(40), "without a restore").toBe(30);
  }
});
