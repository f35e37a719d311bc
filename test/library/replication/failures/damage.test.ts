// Stores that report damage, and stores that have been emptied. test/library/level damages real
// files.
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { DataRange, StoreDamage } from "../../../../src/index.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { there } from "../../../kit/there.ts";
import { MoverWorld, textOf } from "../world.ts";

const THREE = { replicas: 3, minInSync: 2 };

class CheckingStore extends MemoryStore {
  found: ReturnType<StoreDamage["in"]>;
  readonly damage: StoreDamage = {
    in: ({ namespace }) => (namespace === "kv" ? this.found : undefined),
    forget: async () => void (this.found = undefined),
  };

  /** Loses a key behind the library's back. */
  async lose(key: string): Promise<void> {
    await this.apply([{ namespace: "kv", entries: [{ key: utf8ToBytes(key), value: undefined }] }]);
    this.found = { isLost: true, what: "a rotten block" };
  }

  override snapshot(range: DataRange, maxBytes: number): ReturnType<MemoryStore["snapshot"]> {
    const isLost = this.damage.in(range)?.isLost;
    return isLost ? Promise.reject(new Error("lost")) : super.snapshot(range, maxBytes);
  }

  override drop(range: DataRange): Promise<void> {
    this.found = undefined;
    return super.drop(range);
  }
}

async function started(ids: string, keyspace = {}) {
  const world = await MoverWorld.start(ids, keyspace, undefined, CheckingStore);
  await world.fill(20);
  await world.append("apple", "red");
  return { world, store: (id: string) => world.store(id) as CheckingStore };
}

async function problems(world: MoverWorld): Promise<string[]> {
  const verdict = await world.cadastre.client.directory.getVerdict({});
  return verdict.problems.map(({ cause, kind }) => `${kind}: ${cause}`);
}

test.each([
  ["owner", "a", true],
  ["owner", "a", false],
  ["replica", "b", true],
  ["replica", "b", false],
])("a damaged %s %s is rebuilt without any request (stopped: %s)", async (_, id, isStopped) => {
  const { store, world } = await started("abc", THREE);
  const sound = world.contents("c");
  if (isStopped) await world.kill(id);
  await store(id).lose("apple");
  const warnings: string[] = [];
  const node = isStopped ? await world.start(id) : world.node(id);
  node.on("warning", (error) => warnings.push(String(error)));
  await world.until(() => world.contents(id)["apple"] === "red");
  await world.inSync(3);
  expect(["a", "b", "c"].map((one) => world.contents(one))).toEqual([sound, sound, sound]);
  expect(warnings.filter((one) => one.includes("is damaged (a rotten block)"))).toHaveLength(1);
  if ((await world.rangeOf()).owner?.nodeId !== id) await world.move(id);
  expect(await world.append("apple", "!")).toBe("red!");
  expect(await world.findings(true)).toEqual([]);
});

test("a damaged replica is sent only the keys that differ", async () => {
  const { store, world } = await started("abc", THREE);
  await store("b").lose("apple");
  world.sent.length = 0;
  await world.until(() => world.contents("b")["apple"] === "red");
  expect(world.keysSentTo("b")).toEqual(["apple"]);
});

test("a damaged replica does not take over", async () => {
  const { store, world } = await started("ab", { replicas: 2 });
  await world.kill("a");
  await store("b").lose("apple");
  await expect(world.read("apple", { deadlineMs: 40_000 })).rejects.toThrow();
  await world.start("a");
  expect(await world.read("apple", { deadlineMs: 40_000 })).toEqual({ nodeId: "a", value: "red" });
});

test("a damaged sole copy is kept, served and reported, and is not copied", async () => {
  const { store, world } = await started("ab", { placement: "manual" });
  await world.kill("a");
  await store("a").lose("apple");
  await world.grant(await world.start("a"));
  expect((await world.read("big3")).value).toHaveLength(1_000);
  await world.until(async () => (await problems(world)).length > 0);
  expect(await problems(world)).toEqual([
    expect.stringMatching(/^storeFails: it has lost data .* rotten/),
  ]);
  expect(await world.findings()).toEqual(["a rightWithoutData"]);
  await world.reached(await world.startMove("b"), "aborted");
  expect(world.contents("b")).toEqual({});
  store("a").found = { isLost: false, what: "an accepted loss" };
  await world.until(async () => (await problems(world)).length === 0);
  await world.move("b");
  expect(world.contents("b")["big3"]).toHaveLength(1_000);
});

test("if both copies are damaged, the one that gives way is kept", async () => {
  const { store, world } = await started("ab", { replicas: 2, placement: "auto" });
  for (const id of "ab") await world.kill(id);
  await store("a").lose("apple");
  await store("b").lose("big1");
  for (const id of "ab") await world.start(id);
  const { nodeId } = await world.read("big2", { deadlineMs: 60_000 });
  store(nodeId).found = { isLost: false, what: "an accepted loss" };
  await world.pass(30_000);
  await world.inSync(2);
  const [other, key] = nodeId === "a" ? ["b", "apple"] : ["a", "big1"];
  expect(await world.findings()).toEqual([`${other} keptCopy`]);
  const holdings = [...store(other).entries("#holdings")].map((one) => textOf(one.key));
  const kept = there(holdings.find((name) => name.startsWith("#kept"))).replace(/\/$/, "");
  expect(store(other).get(kept, utf8ToBytes(key))).toBeDefined();
});

async function restartOn(world: MoverWorld, store: MemoryStore): Promise<string[]> {
  const warnings: string[] = [];
  await world.kill("a");
  world.stores.set("a", store);
  (await world.start("a")).on("warning", (error) => warnings.push(String(error)));
  await world.pass(5_000);
  return warnings;
}

async function reOnboard(world: MoverWorld): Promise<void> {
  const range = await world.rangeOf();
  const items = [{ ...expectedOf(range), nodeId: "a", incarnation: undefined }];
  const request = { group: range.group, items, onlyUnowned: true, reOnboard: true };
  await world.cadastre.client.ownership.grant(request);
}

test("a sole holder whose store is empty serves nothing until the store is back", async () => {
  const world = await MoverWorld.start("a", { placement: "auto" });
  await world.append("apple", "red");
  const [mounted, blank] = [world.store("a"), new MemoryStore()];
  expect((await restartOn(world, blank)).join()).toMatch(/store is empty.*mount/);
  await expect(world.append("apple", "?", { deadlineMs: 20_000 })).rejects.toThrow();
  expect(world.contents("a")).toEqual({});
  await restartOn(world, mounted);
  await reOnboard(world);
  expect(await world.append("apple", "!")).toBe("red!");
  // The mount point now has the store of the first time.
  await restartOn(world, blank);
  await expect(world.read("apple", { deadlineMs: 20_000 })).rejects.toThrow();
  await reOnboard(world);
  expect(await world.append("apple", "new")).toBe("new");
  // The volume lacks that write.
  await restartOn(world, mounted);
  await expect(world.read("apple", { deadlineMs: 20_000 })).rejects.toThrow();
});

test("an emptied store is still known at a later start, until its loss is accepted", async () => {
  const world = await MoverWorld.start("a");
  await world.append("apple", "red");
  await world.node("a").leave();
  const blank = new MemoryStore();
  for (const store of [blank, blank]) await restartOn(world, store);
  await world.ask(world.node("a"));
  await expect(world.read("apple", { deadlineMs: 20_000 })).rejects.toThrow();
  await reOnboard(world);
  expect(await world.append("apple", "new")).toBe("new");
  await restartOn(world, blank);
  expect((await world.read("apple")).value).toBe("new");
});

test("a sound store is asked about its keyspaces, and not about each range", async () => {
  const splitAt = Array.from({ length: 30 }, (_, at) => `k${10 + at}`);
  const { store, world } = await started("abc", { ...THREE, splitAt });
  await world.pass(5_000);
  const asked = vi.spyOn(store("b").damage, "in");
  await world.pass(11_000);
  expect(asked).toHaveBeenCalled();
  expect(asked.mock.calls.length).toBeLessThan(10);
});
