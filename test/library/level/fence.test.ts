// The ready store under real nodes: which writes it takes, and which it refuses whole.
import { expect, test, vi } from "vitest";
import {
  type KeyspaceOptions,
  receiptOf,
  type RequestContext,
  type StorageNode,
} from "../../../src/index.ts";
import { GroupCommit } from "../../../src/library/level/group-commit.ts";
import type { LevelStore } from "../../../src/library/level/index.ts";
import { there } from "../../kit/there.ts";
import { LevelWorld } from "./world.ts";
import { ALL, open } from "./stores.ts";

type Write = (store: LevelStore, context: RequestContext) => Promise<unknown>;

const SAFE: KeyspaceOptions = { replicas: 3, minInSync: 2 };
const raw = (keys: string[], value: string) => ({
  namespace: "kv",
  entries: keys.map((key) => ({ key: Buffer.from(key), value: Buffer.from(value) })),
});
const WRITES: Record<string, Write> = {
  put: (store, context) => store.put(context, "late"),
  "put with a copy of the context": (store, context) => store.put({ ...context }, "late"),
  delete: (store, context) => store.delete(context),
  update: (store, context) => store.update(context, () => ({ value: "late" })),
  putAll: (store, context) => store.putAll([[context, "late"]]),
  write: (store, context) =>
    store.write({ ...raw(["apple"], "late"), receipt: receiptOf(context, {}) }),
};

async function contextsAt(world: LevelWorld, id: string): Promise<[Write, RequestContext][]> {
  const pairs: [Write, RequestContext][] = [];
  for (const write of Object.values(WRITES)) {
    const claim = await world.claim({ operationId: `late${pairs.length}` });
    await world.node(id).run(claim, (context) => void pairs.push([write, context]));
  }
  expect(pairs).toHaveLength(Object.keys(WRITES).length);
  return pairs;
}

async function expectEverywhere(world: LevelWorld, wanted: object): Promise<void> {
  for (const id of world.stores.keys()) expect(await world.contents(id), id).toEqual(wanted);
}

test("no write that outlives its handler lands after a hand-over, or after the return", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  const [store, late] = [world.store("a"), await contextsAt(world, "a")];
  for (const id of "ba") {
    await world.move(id, "apple");
    await world.put("apple", `at ${id}`);
    for (const [write, context] of late) {
      await expect(write(store, context)).rejects.toMatchObject({
        refusal: { reason: "UNCERTAIN" },
      });
    }
    if (id === "b") await expect(store.write(raw(["apple"], "late"))).rejects.toThrow("lease");
    await expectEverywhere(world, { apple: `at ${id}` });
  }
});

test("a late write to a range that is still owned reaches the replicas by itself", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  for (const [write, context] of await contextsAt(world, "a")) {
    await world.put("apple", "early");
    await write(world.store("a"), context);
    const own = JSON.stringify(await world.contents("a"));
    expect(own).not.toContain("early");
    await world.until(async () => JSON.stringify(await world.contents("c")) === own);
  }
});

test("the lease is checked when a write's turn comes, not when it is submitted", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  const [write, context] = there((await contextsAt(world, "a"))[0]);
  const spy = vi.spyOn(GroupCommit.prototype, "submit");
  spy.mockImplementationOnce(async function (this: GroupCommit, job) {
    await world.move("b", "apple");
    return this.submit(job);
  });
  await expect(write(world.store("a"), context)).rejects.toThrow("lease");
  spy.mockRestore();
  await expectEverywhere(world, {});
});

test("a hand-over takes along every write that a worker was allowed to make", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  const written: Record<string, string> = {};
  const work = async (name: string): Promise<never> => {
    for (let count = 0; ; count++) {
      await world.store("a").write(raw([name], String(count)));
      written[name] = String(count);
    }
  };
  const workers = ["x", "y", "z"].map((name) => work(name).catch((error: Error) => error.message));
  await world.until(() => Object.keys(written).length === 3);
  await world.move("b", "apple");
  for (const end of await Promise.all(workers)) expect(end).toContain("no lease on the keys");
  await world.put("apple", "1");
  await expectEverywhere(world, { ...written, apple: "1" });
});

test("the writes of acquired and releasing listeners reach every copy", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  await world.put("apple", "1");
  const listen = (node: StorageNode, name: "acquired" | "releasing"): unknown =>
    node.on(name, (): unknown => world.store(node.id).write(raw([name], node.id)));
  listen(world.node("a"), "releasing");
  listen(world.node("b"), "acquired");
  await world.move("b", "apple");
  await world.put("apple", "2");
  await expectEverywhere(world, { acquired: "b", apple: "2", releasing: "a" });
  expect(world.warnings).toEqual([]);
});

test("a store can be loaded before join and between two, and keeps namespaces of its own", async () => {
  const store = await open();
  await store.write(raw(["apple", "zebra"], "1"));
  const world = await LevelWorld.start("a", { splitAt: ["m"] }, store);
  await store.write(raw(["apple", "zebra"], "2"));
  await store.write({ ...raw(["note"], "3"), namespace: "own" });
  await world.node("a").abandon();
  await store.write(raw(["zebra"], "4"));
  expect(await world.contents("a")).toEqual({ apple: "2", zebra: "4" });
  expect((await store.snapshot({ ...ALL, namespace: "own" }, 100)).entries).toHaveLength(1);
});

test.each([
  ["one owner", "a"],
  ["two owners", "b"],
])("a write across a boundary changes nothing, with %s", async (_, id) => {
  const world = await LevelWorld.start("abc", { ...SAFE, splitAt: ["m"] });
  if (id !== "a") await world.move(id, "zebra");
  const [store, both] = [world.store("a"), raw(["apple", "zebra"], "1")];
  const run = async (operationId: string, handler: (context: RequestContext) => unknown) =>
    world.node("a").run(await world.claim({ operationId }), handler);
  const cross = (context: RequestContext) =>
    store.write({ ...both, receipt: receiptOf(context, {}) });
  for (const operationId of ["one", "one"]) {
    expect(await run(operationId, cross)).toMatchObject({ error: { reason: "INVALID" } });
  }
  await expect(store.write(both)).rejects.toThrow("write each range separately");
  await expectEverywhere(world, {});

  // After a write of the same handler, "not applied" would be false.
  const firsts = [(one: RequestContext) => store.put(one, "1"), () => store.write(raw(["b"], "1"))];
  for (const [at, first] of firsts.entries()) {
    const answer = await run(`second${at}`, (one) => first(one).then(() => cross(one)));
    expect(answer).toMatchObject({ error: { reason: "INTERNAL" } });
  }
  await expectEverywhere(world, { apple: "1", b: "1" });
});

test("a late write whose keys a split has parted changes nothing", async () => {
  const world = await LevelWorld.start("abc", SAFE);
  const claims = await Promise.all(["apple", "zebra"].map((key) => world.claim({ key })));
  let late: readonly RequestContext[] = [];
  await world.node("a").runAll(claims, (contexts) => void (late = contexts));
  await world.askSplit("m", true);
  await world.until(() => world.node("a").ranges().length === 2);
  const write = world.store("a").putAll(late.map((context) => [context, "1"]));
  await expect(write).rejects.toThrow("was split");
  await expectEverywhere(world, {});
});

test("without replicas, putAll writes to two ranges of one node", async () => {
  const world = await LevelWorld.start("a", { splitAt: ["m"] });
  const claims = ["apple", "zebra"].map(async (key) =>
    world.claim({ key, epoch: (await world.rangeOf(key)).epoch }),
  );
  const answer = await world
    .node("a")
    .runAll(await Promise.all(claims), (contexts) =>
      world.store("a").putAll(contexts.map((context) => [context, "1"])),
    );
  expect([answer.ok, await world.contents("a")]).toEqual([true, { apple: "1", zebra: "1" }]);
});
