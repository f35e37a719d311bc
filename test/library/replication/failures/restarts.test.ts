// Law 38: a restarted copy may have lost writes, so it is compared before it counts.
import { expect, onTestFinished, test, vi } from "vitest";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { there } from "../../../kit/there.ts";
import { MoverWorld, SILENCE, textOf } from "../world.ts";

const SAFE = { replicas: 3, minInSync: 2 };

async function killAll(world: MoverWorld): Promise<void> {
  await Promise.all([...world.nodes.keys()].map((id) => world.kill(id)));
}

async function expectEverywhere(world: MoverWorld, contents: object): Promise<void> {
  await world.pass(3_000);
  await world.inSync(world.nodes.size);
  for (const id of world.nodes.keys()) expect(world.contents(id), id).toEqual(contents);
}

test.each(
  ["a", "b"].flatMap((id) =>
    ["old", "empty"].flatMap((state) => [1, 2].map((minInSync) => ({ id, state, minInSync }))),
  ),
)(
  "after a power cut, $id starts first with an $state store and loses nothing (minimum $minInSync)",
  async ({ id, minInSync, state }) => {
    const world = await MoverWorld.start("abc", { replicas: 3, minInSync });
    await world.append("apple", "1");
    const image = state === "old" ? world.imageOf(id) : new MemoryStore();
    await world.append("apple", "2");
    await killAll(world);
    await world.startFrom(id, image);
    world.node(id).on("warning", () => {});
    await expect(world.read("apple", { deadlineMs: 15_000 })).rejects.toThrow("no owner served it");
    for (const other of "abc".replace(id, "")) await world.start(other);
    expect(await world.append("apple", "3")).toBe("123");
    await expectEverywhere(world, { apple: "123" });
  },
);

test("a rolled-back log that has grown again does not pass for the lost one", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  const image = world.imageOf("a");
  await world.append("apple", "2");
  await killAll(world);
  await world.startFrom("a", image);
  for (let count = 0; count < 10; count++) image.write({ namespace: "other", entries: [] });
  await world.kill("a");
  for (const id of "abc") await world.start(id);
  expect((await world.read("apple")).value).toBe("12");
});

test("an unacknowledged write of a later epoch does not outrank an acknowledged one", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  // "2" stays on a alone. Then b takes over, and "3" stays on b alone.
  world.fault = () => SILENCE;
  void world.appendAt(await world.claim({ nodeId: "a", operationId: "two" }), "2");
  await world.until(() => world.contents("a")["apple"] === "12");
  await world.grant(world.node("b"), "test");
  void world.appendAt(await world.claim({ nodeId: "b", operationId: "three" }), "3");
  await world.until(() => world.contents("b")["apple"] === "13");
  const image = world.imageOf("b");
  await world.grant(world.node("a"), "test");
  world.fault = () => undefined;
  // The retry is acknowledged from its receipt, so a writes nothing under its new epoch.
  expect(await world.append("apple", "2", { operationId: "two" })).toBe("12");
  await world.inSync(3);
  await killAll(world);
  await world.startFrom("b", image);
  for (const id of "ca") await world.start(id);
  expect((await world.read("apple")).value).toBe("12");
});

test("an owner does not keep giving way to a copy whose node has forgotten its epoch", async () => {
  const open = vi.spyOn(MemoryNodeData.prototype, "open");
  onTestFinished(() => open.mockRestore());
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2, placement: "auto" });
  const directories = open.mock.contexts[0] as MemoryNodeData;
  await world.append("apple", "1");
  // "2" stays on a alone, so a is ahead.
  world.fault = () => SILENCE;
  void world.appendAt(await world.claim({ nodeId: "a", operationId: "two" }), "2");
  await world.until(() => world.contents("a")["apple"] === "12");
  const { epoch } = await world.rangeOf("apple");
  await killAll(world);
  directories.replace("image", directories, "a");
  const image = world.imageOf("a");
  // a accepts another epoch, and then its disk goes back to the time before that.
  await world.start("a");
  await world.until(async () => (await world.rangeOf("apple")).epoch > epoch);
  await world.pass(200);
  await world.kill("a");
  directories.replace("a", directories, "image");
  world.fault = () => undefined;
  await world.startFrom("a", image);
  world.node("a").on("warning", () => {});
  await world.start("b");

  expect(await world.append("apple", "3", { deadlineMs: 30_000 })).toBe("13");
  await expectEverywhere(world, { apple: "13" });
  expect(await world.findings()).toEqual(["a keptCopy"]);
});

test("with a minimum of 2 a restarted owner waits until its fellows are removed", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  await killAll(world);
  await world.start("a");
  await expect(world.read("apple", { deadlineMs: 45_000 })).rejects.toThrow("waits to compare");
  for (const nodeId of "bc") await world.cadastre.client.ownership.removeNode({ nodeId });
  expect((await world.read("apple")).value).toBe("1");
});

/** With a minimum of 1, a serves its old image after 30 s, while b has "12" and is down. */
async function servingOldImage(): Promise<MoverWorld> {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  const image = world.imageOf("a");
  await world.append("apple", "2");
  await killAll(world);
  await world.startFrom("a", image);
  await world.pass(32_000);
  return world;
}

test("an owner that stopped waiting gives way to newer data if it has not written", async () => {
  const world = await servingOldImage();
  await world.start("b");
  await expectEverywhere(world, { apple: "12" });
});

test.each(["overwritten", "deleted"])(
  "a copy with writes that the owner lacks is kept before it is %s",
  async (fate) => {
    const world = await servingOldImage();
    expect(await world.append("apple", "3")).toBe("13");
    if (fate === "deleted") {
      await world.start("c");
      await world.inSync(2);
      await world.move("c");
    }
    const warnings: string[] = [];
    (await world.start("b")).on("warning", ({ message }) => warnings.push(message));
    await world.until(
      () => world.contents("b")["apple"] === (fate === "deleted" ? undefined : "13"),
    );
    const namespace = there(/#kept:[^,]+/.exec(warnings.join())?.[0]);
    expect([...world.store("b").entries(namespace)].map(({ value }) => textOf(value))).toEqual([
      "12",
    ]);
    expect(await world.findings()).toEqual(["b keptCopy"]);
    await world.store("b").drop({ namespace, span: WHOLE_SPAN });
    expect(await world.findings()).toEqual([]);
  },
);

test.each(["bc", "cb"])(
  "after an accepted loss, the retired copy with the last write wins (%s)",
  async (order) => {
    const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 1 });
    const cut = new Set<string>();
    world.fault = ({ to }) => (cut.has(to) ? SILENCE : undefined);
    await world.append("apple", "1");
    for (const id of order) {
      cut.add(id);
      await world.append("apple", id);
    }
    await world.kill("a");
    cut.clear();
    await world.pass(15_000);
    await world.cadastre.client.ownership.removeNode({ nodeId: "a", acceptDataLoss: true });
    expect((await world.read("apple")).value).toBe(`1${order[0]}`);
  },
);

test("copies that are each ahead on one side of a merge are compared side by side", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2, splitAt: ["m"] });
  for (const key of ["apple", "zebra"]) await world.append(key, "1");
  world.fault = ({ request }) =>
    "span" in request && request.span.endKey ? Promise.reject(new Error("reset")) : undefined;
  void world.appendAt(await world.claim({ nodeId: "a" }), "?");
  await world.pass(20);
  const image = world.imageOf("a");
  await world.append("zebra", "2");
  world.fault = () => SILENCE;
  await world.mergeFirstTwo();
  await killAll(world);
  world.fault = () => undefined;
  await world.startFrom("a", image);
  await world.start("b");
  expect((await world.read("zebra")).value).toBe("12");
  expect(await world.ranges()).toHaveLength(2);
});

test("a replica that is rolled back while its range is idle gets the differing keys only", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.fill(20);
  const image = world.imageOf("c");
  await world.append("big7", "new");
  await world.move("b");
  await killAll(world);
  world.sent.length = 0;
  for (const id of "ab") await world.start(id);
  await world.startFrom("c", image);
  await expectEverywhere(world, world.contents("b"));
  expect([world.keysSentTo("c"), world.resetsOf("c")]).toEqual([["big7"], 0]);
});

test("a copy whose deletion was ordered is served if it has become the last one", async () => {
  const world = await MoverWorld.start("ab");
  await world.append("apple", "1");
  const move = await world.startMove("b", { settleMs: 500 });
  await world.reached(move, "settle");
  await world.kill("a");
  await world.reached(move, "cleanup");
  await world.kill("b");
  await world.pass(15_000);
  await world.cadastre.client.ownership.removeNode({ nodeId: "b", acceptDataLoss: true });
  await world.grant(await world.start("a"));
  await world.pass(15_000);
  expect(await world.read("apple")).toEqual({ nodeId: "a", value: "1" });
  expect(await world.findings()).toEqual([]);
});

test("a deleted copy that an old image brings back is deleted again, and never served", async () => {
  const world = await MoverWorld.start("ab");
  await world.append("apple", "1");
  const image = world.imageOf("a");
  await world.move("b");
  await world.append("apple", "2");
  await world.kill("a");
  await world.startFrom("a", image);
  await world.until(() => world.contents("a")["apple"] === undefined);
  await world.pass(2_000);
  expect(await world.findings()).toEqual([]);
  await world.cadastre.client.moves.acceptStore({ nodeId: "a" });
  await world.move("a");
  expect(await world.read("apple")).toEqual({ nodeId: "a", value: "12" });
});
