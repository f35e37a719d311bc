import { expect, test, vi } from "vitest";
import { fromFrame, REPLY } from "../../../src/library/replication/messages.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld, SILENCE, textOf } from "./world.ts";

const THREE = { replicas: 3 };

test("a write is acknowledged only when every in-sync copy has it", async () => {
  const world = await MoverWorld.start("abc", THREE);
  world.fault = ({ deliver, to }) =>
    to === "c" ? world.pass(100).then(() => deliver()) : undefined;
  await world.append("apple", "1");
  expect(["a", "b", "c"].map((id) => world.contents(id))).toEqual(Array(3).fill({ apple: "1" }));
});

test("the owner goes on without a silent copy only after the entry that removes it", async () => {
  const world = await MoverWorld.start("abc", THREE);
  world.fault = ({ to }) => (to === "c" ? SILENCE : undefined);
  const { moves } = world.cadastre.client;
  const reportCopies = moves.reportCopies.bind(moves);
  const delayed = world.pass(2_000);
  vi.spyOn(moves, "reportCopies").mockImplementation((...args) =>
    delayed.then(() => reportCopies(...args)),
  );
  const write = world.appendAt(await world.claim({ nodeId: "a" }), "1");
  const read = world.read("apple", { attemptMs: 5_000 });
  expect(await Promise.race([write, read, world.pass(1_900)])).toBeUndefined();
  expect([await write, await read]).toMatchObject([{ value: "1" }, { value: "1" }]);
  const { replicas } = await world.rangeOf();
  expect(replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId)).toEqual(["a", "b"]);
  world.fault = () => undefined;
  await world.inSync(3);
  expect([world.contents("c"), world.resetsOf("c")]).toEqual([{ apple: "1" }, 1]);
});

test("a replica takes over under load, and the lost copy is rebuilt on a spare node", async () => {
  const world = await MoverWorld.start("abc", THREE);
  await world.start("d");
  await world.fill(10);
  const load = world.load(["apple", "zebra"]);
  await world.pass(300);
  await world.kill("a");
  await world.inSync(3);
  await load.stop();
  expect(Object.keys(world.contents("d"))).toHaveLength(12);
  expect([world.contents("b"), world.contents("c")]).toEqual(Array(2).fill(world.contents("d")));
});

test.each(["b", "c"])(
  "a write that only %s got from the dead owner is applied once, and the copies agree",
  async (lucky) => {
    const world = await MoverWorld.start("abc", THREE);
    await world.append("apple", "1");
    world.fault = ({ from, to }) => (from === "a" && to !== lucky ? SILENCE : undefined);
    const retried = world.append("apple", "2");
    void world.appendAt(await world.claim({ nodeId: "a", key: "abandoned" }), "?");
    await world.until(() => Object.values(world.contents(lucky)).join() === "?,12");
    await world.kill("a");
    expect(await retried).toBe("12");
    await world.inSync(2);
    expect(world.contents("b")).toEqual(world.contents("c"));
    expect(world.resetsOf("b") + world.resetsOf("c")).toBe(2);
  },
);

test("a former owner's unreplicated write and its receipt are gone before it counts", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  world.fault = ({ from }) => (from === "a" ? SILENCE : undefined);
  void world.appendAt(await world.claim({ nodeId: "a", operationId: "lost" }), "2");
  await world.pass(20);
  await world.kill("a");
  expect(await world.read("apple")).toEqual({ nodeId: "b", value: "1" });
  world.fault = () => undefined;
  await world.start("a");
  await world.inSync(2);
  expect(world.contents("a")).toEqual({ apple: "1" });
  await world.kill("b");
  await world.append("apple", "2", { operationId: "lost" });
  expect(world.contents("a")).toEqual({ apple: "12" });
});

test("copies need no fresh snapshot after a swap of roles, or a restart of any node", async () => {
  const world = await MoverWorld.start("abc", THREE);
  const load = world.load(["apple"]);
  await world.pass(100);
  await world.move("b");
  for (const id of "bc") {
    await world.kill(id);
    await world.start(id);
    await world.pass(1_000);
  }
  await load.stop();
  await world.inSync(3);
  expect(["a", "b", "c"].map((id) => world.resetsOf(id))).toEqual([0, 1, 1]);
  expect([world.contents("a"), world.contents("c")]).toEqual(Array(2).fill(world.contents("b")));
});

test("replicated ranges split and merge under load, and then fail over", async () => {
  const world = await MoverWorld.start("abc", THREE);
  const load = world.load(["apple", "melon", "zebra"]);
  await world.split("f");
  await world.split("t");
  // The middle range gets a later epoch, and positions that differ from its neighbours'.
  await world.move("b", "melon");
  await world.move("a", "melon");
  await world.mergeFirstTwo();
  await world.mergeFirstTwo();
  await world.pass(500);
  expect(["a", "b", "c"].map((id) => world.resetsOf(id))).toEqual([0, 1, 1]);
  await world.kill("a");
  await world.inSync(2);
  await load.stop();
  expect(world.contents("b")).toEqual(world.contents("c"));
});

test("after a merge, the half that is ahead is not taken back through old values", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, splitAt: ["m"] });
  for (const mark of "123") await world.append("zebra", mark);
  await world.mergeFirstTwo();
  await world.append("apple", "1");
  const changes = world.sent.flatMap(({ request }) =>
    "changes" in request ? request.changes : [],
  );
  const values = changes.flatMap(({ entries }) => entries.map(({ value }) => textOf(value)));
  expect(values).toEqual(["1", "12", "123", "1"]);
});

test("a range check compares the map with what the nodes hold", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  const { moves } = world.cadastre.client;
  const findings = async (): Promise<string[]> => {
    await moves.startCheck({});
    await world.pass(1_100);
    const { nodes } = await moves.getCheck({});
    expect(nodes.map(({ state }) => state)).toEqual(["reported", "reported"]);
    return nodes.flatMap((node) => node.findings.map(({ kind, nodeId }) => `${nodeId} ${kind}`));
  };
  expect(await findings()).toEqual([]);
  world.fault = () => SILENCE;
  await world.kill("b");
  world.stores.delete("b");
  await world.start("b");
  await world.pass(200);
  expect(await findings()).toEqual(["b rightWithoutData"]);
});

test("a split that the owner refuses leaves the copies as they were", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.kill("a");
  await world.start("a", { decideBounds: () => ({ kind: "refused", why: "no" }) });
  await world.append("apple", "1");
  await world.pass(200);
  const range = await world.rangeOf();
  await world.askSplit("m");
  await world.pass(500);
  await world.append("zebra", "2");
  expect(await world.ranges()).toMatchObject([{ replicas: range.replicas }]);
  expect(world.contents("b")).toEqual({ apple: "1", zebra: "2" });
});

test("frames from before a split, a merge or a change of owner are all refused", async () => {
  const world = await MoverWorld.start("abc", THREE);
  await world.split("m");
  await world.append("zebra", "old");
  const old = world.sent.filter(({ request }) => request.kind !== "heartbeat");
  await world.mergeFirstTwo();
  await world.move("b");
  await world.split("m");
  await world.append("zebra", "new");
  for (const { deliver } of old) expect(fromFrame(REPLY, await deliver()).kind).toBe("refused");
  expect(new Set(old.map(({ request }) => request.kind)).size).toBe(3);
  expect(["a", "b", "c"].map((id) => world.contents(id))).toEqual(
    Array(3).fill({ zebra: "oldnew" }),
  );
});

test("a replica answers reads while it is recent enough, and the owner otherwise", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  const read = (): Promise<unknown> => world.read("apple", { maxStalenessMs: 300 });
  await world.readers("apple", { maxStalenessMs: 300 });
  await world.pass(1_500);
  expect(await read()).toMatchObject({ value: "1" });
  expect(await world.readers("apple", { maxStalenessMs: 300 })).toBe("ab");
  world.fault = () => SILENCE;
  await world.pass(310);
  expect(await world.readers("apple", { maxStalenessMs: 300 })).toBe("a");
  expect(await read()).toEqual({ nodeId: "a", value: "1" });
  await world.append("apple", "2");
  expect(await read()).toEqual({ nodeId: "a", value: "12" });
  const write = await world.claim({ nodeId: "b", maxStalenessMs: 60_000 });
  expect((await world.appendAt(write, "3")).ok).toBe(false);
});

test("a replica that has lost its store does not serve the range when it is granted", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  await Promise.all([world.kill("a"), world.kill("b")]);
  world.stores.delete("b");
  const warnings: string[] = [];
  (await world.start("b")).on("warning", ({ message }) => warnings.push(message));
  await expect(world.read("apple", { deadlineMs: 8_000 })).rejects.toThrow("no owner served it");
  expect(there(warnings[0])).toMatch(/store is empty/);
  expect(there(warnings[1])).toMatch(/cannot serve a range.*an in-sync replica takes it over/);
});

test("the owner's turn shows no write that a member lacks, and leaves the read to it", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  await world.append("apple", "1");
  await world.readers("apple", { maxStalenessMs: 60_000 });
  await world.pass(1_500);
  world.fault = () => SILENCE;
  const write = world.appendAt(await world.claim({ nodeId: "a" }), "2");
  await world.pass(10);
  const startMs = world.clock.nowMs();
  const read = () => world.read("apple", { maxStalenessMs: 60_000 });
  const reads = await Promise.all(Array.from({ length: 20 }, read));
  expect(new Set(reads.map(({ nodeId, value }) => nodeId + value))).toEqual(new Set(["b1"]));
  expect(world.clock.nowMs() - startMs).toBeLessThan(600);
  expect((await write).ok).toBe(false);
});
