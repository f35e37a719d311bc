// The planner offers no copy to a node without room, and operators are told why (law 52).
import { expect, test } from "vitest";
import { MIB, REFUSED_COPIES_MAX } from "../../../../src/common/base/room.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import type { MoverWorld } from "../world.ts";
import { abortedCount, addNode, diskOf, NOTICED_MS, problemsIn } from "./disks.ts";
import { RESERVE, startOnDisks, writeMib } from "./disks.ts";

const REMEDY = "free or add disk space, or start another storage node with a mover";

/** A range of 4 MiB has lost its copy on "b", and only "c" could take one. */
async function afterLoss(diskBytes: number, more: KeyspaceOptions = {}): Promise<MoverWorld> {
  const world = await startOnDisks("ab", { replicas: 2, repairAfterMs: 1_000, ...more });
  await writeMib(world, 4);
  await addNode(world, "c", diskBytes);
  await world.kill("b");
  await world.pass(30_000);
  return world;
}

async function explanation(world: MoverWorld): Promise<string> {
  const { rangeId } = await world.rangeOf();
  const { message, reason } = await world.cadastre.client.ownership.explainRange({ rangeId });
  return `${reason}: ${message}`;
}

test("a repair is not tried on a node without room, and starts when room appears", async () => {
  const world = await afterLoss(RESERVE);
  expect(await abortedCount(world)).toBe(0);
  const lack = "c has no room for a copy (it has 64 MiB free and a reserve of 64 MiB)";
  expect(await explanation(world)).toMatch(/^noLegalTarget: /);
  expect(await explanation(world)).toContain(`blocked: ${lack}; ${REMEDY}`);
  expect((await problemsIn(world))["copiesMissing kv"]).toContain(`${lack}; ${REMEDY}`);
  const { obstacles } = await world.cadastre.client.moves.canStop({ nodeIds: ["a"] });
  expect(obstacles.map(({ message }) => message)).toEqual([expect.stringContaining(lack)]);
  expect(await world.append("y", "1")).toBe("1");
  diskOf(world, "c").diskBytes += 5 * MIB;
  await world.pass(NOTICED_MS + 1_000);
  expect(await world.members()).toBe("ac");
});

test("a range that a node has refused is offered again only when it fits", async () => {
  const world = await afterLoss(RESERVE + 3 * MIB);
  expect(await explanation(world)).toContain("c has no room for a copy of 4 MiB (it has 67 MiB");
  diskOf(world, "c").diskBytes += MIB - 1;
  await world.pass(30_000);
  expect(await abortedCount(world)).toBe(1);
  diskOf(world, "c").diskBytes++;
  await world.pass(NOTICED_MS + 1_000);
  expect(await world.members()).toBe("ac");
});

test("a refused range may have shrunk, so it is offered again after ten minutes", async () => {
  const world = await afterLoss(RESERVE + 3 * MIB);
  await world.pass(540_000);
  expect(await abortedCount(world)).toBe(1);
  await world.pass(60_000);
  expect(await abortedCount(world)).toBe(2);
});

test("a range that is too large for a node does not keep a small one from it", async () => {
  const world = await startOnDisks("ab", { replicas: 2, repairAfterMs: 1_000 });
  await world.split("m");
  await writeMib(world, 4);
  await writeMib(world, 1, "x");
  await addNode(world, "c", RESERVE + 2 * MIB);
  await world.kill("b");
  await world.pass(30_000);
  expect([await world.members("k"), await world.members("x")]).toEqual(["ab", "ac"]);
});

test("a repair goes to the node that has room", async () => {
  const world = await afterLoss(RESERVE + MIB);
  await addNode(world, "d", 1024 * MIB);
  await world.pass(2_000);
  expect(await world.members()).toBe("ad");
});

test("more refused ranges than a node can list cause no endless retries", async () => {
  const partitions = REFUSED_COPIES_MAX + 32;
  const keyspace = { kind: "hash", partitions, replicas: 2, repairAfterMs: 1_000 } as const;
  const world = await startOnDisks("ab", keyspace);
  diskOf(world, "a").sizeBytes = async () => 2 * MIB;
  await addNode(world, "c", RESERVE + MIB);
  await world.kill("b");
  await world.pass(40_000);
  const count = await abortedCount(world);
  expect(count).toBeGreaterThanOrEqual(100);
  world.sent.length = 0;
  await world.pass(20_000);
  expect(world.sent.filter(({ request, to }) => to === "c" && request.kind === "size")).toEqual([]);
  diskOf(world, "c").diskBytes = 1024 * MIB;
  await world.inSync(2);
});

test.each([
  [2, RESERVE / 2 + 4 * MIB, "ac", 0],
  [2, RESERVE / 2 + 4 * MIB - 1, "ab", 1],
  [1, RESERVE / 2 + 4 * MIB, "ab", 0],
])("with minInSync %i and %i bytes free, %s are listed", async (minInSync, bytes, ids, aborted) => {
  const world = await afterLoss(bytes, { minInSync });
  expect([await world.members(), await abortedCount(world)]).toEqual([ids, aborted]);
});

test.each([
  ["a sole copy", "a", "a", 1],
  ["a replica", "ab", "b", 2],
])("a drain of %s that finds no room says so, and goes on later", async (_, ids, id, replicas) => {
  const world = await startOnDisks(ids, { placement: "auto", ...(replicas > 1 && { replicas }) });
  const { ownership } = world.cadastre.client;
  await writeMib(world, 4);
  await addNode(world, "c", RESERVE + MIB);
  await ownership.drainNode({ nodeId: id });
  await world.pass(20_000);
  expect(await problemsIn(world)).toEqual({
    "moveStuck kv":
      `${id} cannot be drained, because c has no room for a copy of 4 MiB ` +
      `(it has 65 MiB free and a reserve of 64 MiB); ${REMEDY}`,
  });
  const counts = { rangesMovable: 0, rangesWithoutTarget: 1 };
  expect(await ownership.describeNode({ nodeId: id })).toMatchObject(counts);
  expect(await abortedCount(world)).toBe(1);
  diskOf(world, "c").diskBytes += 3 * MIB;
  await world.pass(NOTICED_MS + 2_000);
  expect(await world.members()).toContain("c");
  expect(await problemsIn(world)).toEqual({});
});

test("balancing passes over a node without room, until it has some", async () => {
  const world = await startOnDisks("a", { kind: "hash", partitions: 4, placement: "auto" });
  await addNode(world, "b", RESERVE);
  await world.pass(90_000);
  expect([world.node("b").ranges().length, await abortedCount(world)]).toEqual([0, 0]);
  expect(await explanation(world)).toContain("balancing waits because b is short of disk space");
  diskOf(world, "b").diskBytes += MIB;
  await world.until(() => world.node("b").ranges().length === 2);
});

test("a node's disk is low from one byte below its reserve, and the node warns once", async () => {
  const world = await startOnDisks("a");
  const warnings: string[] = [];
  world.node("a").on("warning", ({ message }) => void warnings.push(message));
  const problemsAt = async (diskBytes: number): Promise<Record<string, string>> => {
    diskOf(world, "a").diskBytes = diskBytes;
    await world.pass(2 * NOTICED_MS);
    return problemsIn(world);
  };
  for (let round = 0; round < 2; round++) {
    expect(await problemsAt(RESERVE)).toEqual({});
    expect(await problemsAt(RESERVE - 1)).toEqual({
      "diskLow a": expect.stringContaining("it has 64 MiB free and a reserve of 64 MiB") as string,
    });
  }
  expect(warnings).toEqual([expect.stringContaining("the store's disk is low")]);
  await world.kill("a");
  await world.pass(30_000);
  expect(await problemsIn(world)).not.toHaveProperty(["diskLow a"]);
});
