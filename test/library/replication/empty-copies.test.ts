// The copies of empty ranges cost a few log entries, and no range with data passes for empty.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { MOVE_LIMITS } from "../../../src/directory/machine/shard/moves/records.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { MoverWorld, SILENCE } from "./world.ts";

const SAFE = { data: "local", replicas: 3, minInSync: 2 } as const;
const KEYS = Array.from({ length: 30 }, (_, at) => `k${10 + at}`);
const SPLIT = { kind: "range", splitAt: KEYS.slice(1), data: "local", replicas: 2 } as const;

async function entryCount(world: MoverWorld): Promise<number> {
  const { groups } = await world.cadastre.client.cluster.getStatus({});
  return groups.reduce((sum, { appliedIndex }) => sum + appliedIndex, 0);
}

async function copyingCount(world: MoverWorld): Promise<number> {
  const { moves } = await world.cadastre.client.moves.listMoves({ unfinishedOnly: true });
  return moves.length;
}

function preloaded(value: string): MemoryStore {
  const store = new MemoryStore();
  const entries = KEYS.map((key) => ({ key: utf8ToBytes(key), value: utf8ToBytes(value) }));
  store.write({ namespace: "kv", entries });
  return store;
}

/** Node a owns every range, and no other node has started. */
async function alone(store = new MemoryStore()): Promise<MoverWorld> {
  const world = new MoverWorld();
  world.cluster.transfers.intercept = (delivery) => world.fault(delivery) ?? delivery.deliver();
  await world.keyspace(SPLIT);
  await world.startFrom("a", store);
  await world.grant(world.node("a"));
  await world.pass(200);
  return world;
}

/** Lets b answer heartbeats and nothing else, so that its copies start and do not end. */
function holdUp(world: MoverWorld): void {
  world.fault = ({ request }) => (request.kind === "heartbeat" ? undefined : SILENCE);
}

test.each([256, 1_000])("%i new ranges get their copies with few entries", async (partitions) => {
  const world = new MoverWorld();
  await world.cadastre.ensureKeyspace("other", { data: "local" });
  for (const id of "abc") await world.start(id, { keyspaces: "all" });
  await world.pass(5_000);
  const [before, startMs] = [await entryCount(world), world.clock.nowMs()];
  await world.keyspace({ ...SAFE, partitions, placement: "auto" });
  await world.until(async () =>
    (await world.ranges()).every(({ replicas }) => replicas.filter((one) => one.inSync).length > 1),
  );
  expect(world.clock.nowMs() - startMs).toBeLessThan(300);
  await world.inSync(3);
  expect((await entryCount(world)) - before).toBeLessThan(50);
});

test("the copy of an empty range is not in sync before its node has answered", async () => {
  const world = await alone();
  holdUp(world);
  await world.start("b");
  await world.pass(2_000);
  expect([await copyingCount(world), await world.members("k20")]).toEqual([KEYS.length, "a"]);
});

test.each([
  ["were preloaded", () => alone(preloaded("old"))],
  [
    "were written",
    async () => {
      const world = await alone();
      for (const key of KEYS) await world.append(key, "old");
      await world.pass(1_100);
      return world;
    },
  ],
])("ranges that %s take their turns", async (_name, start) => {
  const world = await start();
  holdUp(world);
  await world.start("b");
  await world.pass(2_000);
  expect(await copyingCount(world)).toBe(MOVE_LIMITS.node);
  world.fault = () => undefined;
  await world.inSync(2);
  expect(Object.values(world.contents("b"))).toEqual(KEYS.map(() => "old"));
});

test("what a new copy's store had before is not kept", async () => {
  const world = await alone();
  await world.startFrom("b", preloaded("stale"));
  await world.inSync(2);
  expect(world.contents("b")).toEqual({});
});

test.each([
  ["a small write is copied at once", 10, []],
  ["large writes send the ranges back to take their turns", 100_000, ["aborted"]],
])("after the report, %s", async (_name, size, endings) => {
  const world = await alone();
  holdUp(world);
  await world.start("b");
  await world.until(async () => (await copyingCount(world)) === KEYS.length);
  for (const key of KEYS) await world.append(key, "x".repeat(size));
  world.fault = () => undefined;
  await world.inSync(2);
  expect(world.contents("b")).toEqual(world.contents("a"));
  const { moves } = await world.cadastre.client.moves.listMoves({});
  expect(moves.map(({ step }) => step).filter((step) => step !== "done")).toEqual(endings);
});
