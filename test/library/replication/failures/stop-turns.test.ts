// Law 47: a stopping node stays while a range needs it, and a started one knows what it lacks.
import { expect, test } from "vitest";
import { CATCH_UP_MS, CatchUp } from "../../../../src/cli/sidecar/state/catch-up.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import { StorageNode } from "../../../../src/library/join/storage-node.ts";
import { VirtualClock } from "../../../../src/testing/index.ts";
import { MoverWorld, SILENCE } from "../world.ts";

const COPY_MS = 1_500;
const PLENTY = { timeoutMs: 120_000 };

/** One range with copies on the first nodes. The spare ones get its data slowly. */
async function start(members: string, spares: string, keyspace: KeyspaceOptions = {}) {
  const { placement = "auto", ...terms } = keyspace;
  const world = await MoverWorld.start(members, { replicas: 3, minInSync: 2, ...terms });
  await world.fill(20);
  for (const id of spares) await world.start(id);
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", placement });
  await world.pass(500);
  world.sent.length = 0;
  world.fault = ({ deliver, request }) =>
    request.kind === "reset" ? world.pass(COPY_MS).then(deliver) : undefined;
  return world;
}

/** Resolves to how long the node stayed. */
async function stop(world: MoverWorld, id: string, afterMs = 0, options = PLENTY) {
  await world.pass(afterMs);
  const startMs = world.clock.nowMs();
  await world.node(id).leave(options);
  world.nodes.delete(id);
  return world.clock.nowMs() - startMs;
}

async function slowestWriteMs(world: MoverWorld, during: () => Promise<unknown>) {
  const load = world.load(["apple"]);
  await world.pass(200);
  await during();
  await world.pass(2 * COPY_MS);
  return (await load.stop()).slowestMs;
}

const copyCount = (world: MoverWorld) =>
  world.sent.filter((one) => one.request.kind === "reset").length;

test.each([
  ["two replicas", "bc", 0, {}],
  ["the owner and a replica", "ab", 0, {}],
  ["a replica and the owner", "ba", 0, {}],
  ["every copy", "abc", 0, {}],
  ["every copy, the owner last", "cba", 0, {}],
  ["one after the other", "bc", 700, {}],
  ["the owner of a manual range and a replica", "ba", 0, { placement: "manual" }],
] as const)("stopping %s costs no write", async (_, ids, gapMs, keyspace) => {
  const world = await start("abc", "de", keyspace);
  const stops = () => Promise.all(ids.split("").map((id, at) => stop(world, id, at * gapMs)));
  expect(await slowestWriteMs(world, stops)).toBeLessThan(COPY_MS / 2);
});

test("both copies of a range whose minimum is one stay until a third has it", async () => {
  const world = await start("ab", "c", { replicas: 2, minInSync: 1 });
  const stops = () => Promise.all([stop(world, "a"), stop(world, "b")]);
  expect(await slowestWriteMs(world, stops)).toBeLessThan(COPY_MS / 2);
  expect((await world.read("big0")).nodeId).toBe("c");
});

test.each(["bc", "cb"])(
  "of %s, the first to stop goes at once",
  async ([first = "", next = ""]) => {
    const world = await start("abc", "d");
    const [firstMs, nextMs] = await Promise.all([stop(world, first), stop(world, next, 1)]);
    expect(firstMs).toBeLessThan(500);
    expect(nextMs).toBeGreaterThan(COPY_MS);
    expect(await world.members()).toContain("d");
  },
);

test("a node with time stays in place of a later one that has none", async () => {
  const world = await start("abc", "d");
  const stops = () => Promise.all([stop(world, "b"), stop(world, "c", 0, { timeoutMs: 1_000 })]);
  expect(await slowestWriteMs(world, stops)).toBeLessThan(COPY_MS / 2);
});

test("a node goes when its time is up", async () => {
  const world = await start("abc", "d");
  world.fault = ({ to }) => (to === "d" ? SILENCE : undefined);
  await stop(world, "b");
  const stayedMs = await stop(world, "c", 0, { timeoutMs: 10_000 });
  expect(stayedMs).toBeGreaterThan(5_000);
  expect(stayedMs).toBeLessThan(10_000);
});

test.each([
  ["all nodes stop", "abc", "de", "abcde", {}],
  ["no staying node can take a copy", "abc", "", "bc", {}],
  ["the keyspace has no spare copy", "ab", "c", "b", { replicas: 2, minInSync: 2 }],
] as const)("nobody stays if %s", async (_, members, spares, ids, keyspace) => {
  const world = await start(members, spares, keyspace);
  const times = await Promise.all(ids.split("").map((id, at) => stop(world, id, 20 * at)));
  expect(Math.max(...times)).toBeLessThan(700);
  expect(copyCount(world)).toBe(0);
});

test("a rolling restart without a pause copies nothing, and costs no write", async () => {
  const world = await start("abc", "de");
  const restarts = async () => {
    for (const id of "abcde") {
      expect(await stop(world, id)).toBeLessThan(1_000);
      await world.start(id);
    }
  };
  expect(await slowestWriteMs(world, restarts)).toBeLessThan(COPY_MS / 2);
  expect([copyCount(world), await world.members()]).toEqual([0, "abc"]);
});

function catchUp(world: MoverWorld, nodeId: string) {
  const [wait, { clock }] = [new CatchUp(), world];
  const { signal } = new AbortController();
  const { mover } = StorageNode.state(world.node(nodeId));
  const own = { client: world.cadastre.client, nodeId, keyspace: "kv", mover };
  const done = wait.run({ ...own, clock, timers: clock, signal });
  return { wait, done };
}

test("a restarted node is unready until its copies are in sync", async () => {
  const world = await start("abc", "");
  await stop(world, "c");
  await world.append("apple", "1");
  world.fault = ({ to }) => (to === "c" ? SILENCE : undefined);
  await world.start("c");
  const { done, wait } = catchUp(world, "c");
  await world.pass(3_000);
  expect(wait.problem).toBe("1 of its copies is not in sync yet");
  world.fault = () => undefined;
  expect(await done).toBeUndefined();
  expect([wait.problem, await world.members()]).toEqual([undefined, "abc"]);
});

test("so is one that has crashed, while the shard still has its old session", async () => {
  const world = await start("abc", "");
  await world.kill("c");
  await world.append("apple", "1");
  await world.start("c");
  await catchUp(world, "c").done;
  expect([await world.members(), world.contents("c")["apple"]]).toEqual(["abc", "1"]);
});

test("so is one that has lost its store, although the map still lists its copies", async () => {
  const world = await start("abc", "");
  await stop(world, "c");
  world.stores.delete("c");
  await world.start("c");
  await catchUp(world, "c").done;
  expect(world.contents("c")).toEqual(world.contents("a"));
});

test("it is ready after the stated time all the same, and says what it lacks", async () => {
  const [wait, clock] = [new CatchUp(), new VirtualClock()];
  const client = { ownership: { describeNode: async () => ({ copiesBehind: 2 }) } } as never;
  const { signal } = new AbortController();
  const done = wait.run({ client, clock, timers: clock, nodeId: "c", signal } as never);
  await clock.runUntil(2 * CATCH_UP_MS, () => wait.problem === undefined);
  expect([await done, clock.nowMs()]).toEqual(["2 of its copies are not in sync yet", CATCH_UP_MS]);
});

test("a copy that is new to a node does not make it unready", async () => {
  const world = await start("ab", "", { replicas: 2, minInSync: 1 });
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", replicas: 3 });
  await world.start("c");
  await world.until(async () => (await world.rangeOf()).replicas.length === 3);
  await catchUp(world, "c").done;
  expect(await world.members()).toBe("ab");
});

test("the first node of a stopped fleet is ready without the others", async () => {
  const world = await start("abc", "");
  await stop(world, "c");
  await world.append("apple", "1");
  await Promise.all([stop(world, "a"), stop(world, "b")]);
  await world.start("c");
  const startMs = world.clock.nowMs();
  await catchUp(world, "c").done;
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
});
