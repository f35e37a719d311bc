// A node that is much slower than its peers (law 43), and the cases in which it is still needed.
// The simulation's profile `--slow-nodes` judges the latency under each kind of fault.
import { expect, test } from "vitest";
import type { Change } from "../../../../src/library/replication/range-mover.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { MoverWorld } from "../world.ts";

const NOTICED_MS = 25_000;

class SlowStore extends MemoryStore {
  sync: (() => Promise<unknown>) | undefined;

  override async apply(changes: readonly Change[]): Promise<void> {
    await this.sync?.();
    return super.apply(changes);
  }
}

function start(ids: string, minInSync: number): Promise<MoverWorld> {
  return MoverWorld.start(ids, { replicas: ids.length, minInSync }, undefined, SlowStore);
}

function slowDown(world: MoverWorld, id: string, ms = 150): void {
  (world.store(id) as SlowStore).sync = () => world.pass(ms);
}

async function problems(world: MoverWorld): Promise<string[]> {
  const verdict = await world.cadastre.client.directory.getVerdict({});
  return verdict.problems.map(({ kind, subject }) => `${kind} ${subject}`);
}

test("a slow copy leaves the in-sync set only when a request waits for it", async () => {
  const world = await start("abc", 2);
  slowDown(world, "c");
  await world.pass(NOTICED_MS);
  expect(await problems(world)).toContain("storeFails c");
  const [first] = (await world.cadastre.client.directory.getVerdict({})).problems;
  expect(first?.summary).toBe("node c is much slower than its peers");
  expect(first?.cause).toContain("its store takes 150 ms, against 0 ms on its peers");
  expect(await world.members()).toBe("abc");
  await world.append("k", "1");
  await world.pass(500);
  expect(await world.members()).toBe("ab");
});

test("a slow owner hands over, and stays a member if the minimum needs it", async () => {
  const world = await start("ab", 2);
  const load = world.load(["k"], 500);
  slowDown(world, "a");
  await world.pass(NOTICED_MS);
  await load.stop();
  expect((await world.read("k")).nodeId).toBe("b");
  expect(await world.members()).toBe("ab");
  expect(await problems(world)).toContain("storeFails a");
  expect(await problems(world)).not.toContain("writesRefused kv");
});

test("a slow node gets its copy back when writes are refused without it", async () => {
  const world = await start("abc", 2);
  slowDown(world, "c");
  await world.pass(NOTICED_MS);
  await world.append("k", "1");
  await world.until(async () => (await world.members()) === "ab");
  await world.kill("b");
  expect(await world.append("k", "2", { deadlineMs: 15_000 })).toBe("12");
  expect(await world.members()).toBe("ac");
  expect(await problems(world)).toContain("storeFails c");
});

test("a slow member takes over when no other is left", async () => {
  const world = await start("ab", 1);
  await world.append("k", "1");
  slowDown(world, "b");
  await world.pass(NOTICED_MS);
  expect(await problems(world)).toContain("storeFails b");
  await world.kill("a");
  expect(await world.read("k", { deadlineMs: 25_000 })).toEqual({ nodeId: "b", value: "1" });
  expect(await problems(world)).toContain("storeFails b");
});

test("an owner whose store fails hands over to a slow member", async () => {
  const world = await start("ab", 1);
  await world.append("k", "1");
  slowDown(world, "b");
  await world.pass(NOTICED_MS);
  expect(await problems(world)).toContain("storeFails b");
  (world.store("a") as SlowStore).sync = () => Promise.reject(new Error("no space left"));
  await world.pass(10_000);
  expect(await world.read("k")).toEqual({ nodeId: "b", value: "1" });
});

test("writes of 28 s are a problem without a gap, until they are quick again", async () => {
  const world = await start("abc", 2);
  slowDown(world, "c", 28_000);
  await world.until(async () => (await problems(world)).includes("storeFails c"));
  for (let second = 0; second < 60; second += 2) {
    await world.pass(2_000);
    expect(await problems(world), `after ${second} s`).toContain("storeFails c");
  }
  slowDown(world, "c", 0);
  await world.pass(75_000);
  expect(await problems(world)).not.toContain("storeFails c");
});

test("a slow spell of a few seconds blames nobody", async () => {
  const world = await start("abc", 2);
  slowDown(world, "c", 1_000);
  await world.pass(9_000);
  slowDown(world, "c", 0);
  await world.pass(15_000);
  expect(await problems(world)).toEqual([]);
});

test("a replica in a distant region keeps its copy", async () => {
  const world = await start("abc", 2);
  for (const id of "abc") {
    await world.kill(id);
    await world.start(id, { copyTimeoutMs: 2_000 });
  }
  await world.pass(10_000);
  world.fault = ({ deliver, from, to }) =>
    from === "c" || to === "c" ? world.pass(320).then(() => deliver()) : undefined;
  const load = world.load(["k"], 500);
  await world.pass(2 * NOTICED_MS);
  await load.stop();
  expect(await world.members()).toBe("abc");
  expect(await problems(world)).toEqual([]);
});
