// A node accepts a new copy only if the reserve of its disk stays free (law 52).
import { expect, test } from "vitest";
import { MIB } from "../../../../src/common/base/room.ts";
import {
  type Frame,
  fromFrame,
  REPLY,
  REQUEST,
  toFrame,
} from "../../../../src/library/replication/messages.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { type MoverWorld, SILENCE } from "../world.ts";
import { addNode, diskOf, DiskStore, NOTICED_MS, problemsIn } from "./disks.ts";
import { RESERVE, startOnDisks, writeMib } from "./disks.ts";

/** Node "a" has 4 MiB, and "b" has so much above its reserve. */
async function withRoom(roomBytes: number): Promise<MoverWorld> {
  const world = await startOnDisks("a");
  await writeMib(world, 4);
  await addNode(world, "b", RESERVE + roomBytes);
  return world;
}

function hideSizes(world: MoverWorld): void {
  world.fault = ({ deliver, request }) =>
    request.kind === "size" ? deliver(toFrame(REQUEST, { ...request, bytes: 0 })) : undefined;
}

test("a copy that leaves exactly the reserve is accepted", async () => {
  const world = await withRoom(4 * MIB);
  await world.move("b");
  expect(diskOf(world, "b").leastFreeBytes).toBe(RESERVE);
});

test("a copy that is one byte too large is refused at once, before its first page", async () => {
  const world = await withRoom(4 * MIB - 1);
  const startMs = world.clock.nowMs();
  const { reason } = await world.reached(await world.startMove("b"), "aborted");
  expect(reason).toContain(
    "the copy on b failed: no room for the copy: it needs 4 MiB, and the node can take 4 MiB",
  );
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
  expect(world.keysSentTo("b")).toEqual([]);
  diskOf(world, "b").diskBytes++;
  await world.move("b");
});

test.each([
  [8 * MIB, ["done", "done"]],
  [8 * MIB - 1, ["done", "aborted"]],
])("with room for %i bytes, two copies of 4 MiB at once end as %j", async (roomBytes, ends) => {
  const world = await withRoom(roomBytes);
  await world.split("m");
  await writeMib(world, 4, "x");
  const first = await world.startMove("b", { key: "k", maxBytesPerSecond: MIB, settleMs: 100 });
  await world.pass(500);
  const second = await world.startMove("b", { key: "x", settleMs: 100 });
  await world.reached(second, ...ends.slice(1));
  await world.reached(first, "done");
  const hasSentSecond = world.keysSentTo("b").some((key) => key.startsWith("x"));
  expect(hasSentSecond).toBe(ends[1] === "done");
});

test("a copy ends when another user fills the disk, and what it has brought is freed", async () => {
  const world = await withRoom(100 * MIB);
  const move = await world.startMove("b", { maxBytesPerSecond: MIB });
  await world.until(async () => (await diskOf(world, "b").usedBytes()) >= MIB);
  diskOf(world, "b").diskBytes = RESERVE + 3 * MIB;
  expect((await world.reached(move, "aborted")).reason).toContain("no room for the copy");
  expect(await diskOf(world, "b").usedBytes()).toBe(0);
  diskOf(world, "b").diskBytes = RESERVE + 100 * MIB;
  await world.move("b");
  expect(await diskOf(world, "b").usedBytes()).toBe(4 * MIB);
});

test("a range of unknown size is accepted if it fits", async () => {
  const world = await withRoom(4 * MIB);
  hideSizes(world);
  await world.move("b");
});

test("a range of unknown size stops at the reserve, and is not copied in vain again", async () => {
  const world = await withRoom(4 * MIB - 1);
  hideSizes(world);
  await world.reached(await world.startMove("b"), "aborted");
  expect(world.keysSentTo("b")).not.toEqual([]);
  expect(diskOf(world, "b").leastFreeBytes).toBeGreaterThanOrEqual(RESERVE);
  expect(await diskOf(world, "b").usedBytes()).toBe(0);
  await world.pass(3_000);
  world.sent.length = 0;
  await world.reached(await world.startMove("b"), "aborted");
  expect(world.keysSentTo("b")).toEqual([]);
});

test.each([
  ["is freed if the node is short of room", RESERVE, false],
  ["stays for the next move if there is room", 1024 * MIB, true],
])("the part of a repair whose owner has died %s", async (_, diskBytes, isKept) => {
  const world = await startOnDisks("ac", { replicas: 2, repairAfterMs: 1_000 });
  await writeMib(world, 4);
  world.fault = ({ to }) => (to === "b" && world.keysSentTo("b").length > 8 ? SILENCE : undefined);
  await world.kill("c");
  await addNode(world, "b", 1024 * MIB);
  await world.until(async () => (await diskOf(world, "b").usedBytes()) > 0);
  await world.kill("a");
  // A page that is still under way would find the disk full, and end the copy at once.
  await world.pass(100);
  diskOf(world, "b").diskBytes = diskBytes;
  await world.pass(20_000);
  expect(await diskOf(world, "b").usedBytes()).toBeGreaterThan(0);
  await world.pass(15_000);
  expect((await diskOf(world, "b").usedBytes()) > 0).toBe(isKept);
});

test("a node without room stays an in-sync copy, catches up, and takes over", async () => {
  const world = await startOnDisks("ab", { replicas: 2, minInSync: 2 });
  await writeMib(world, 4);
  const empty = Object.assign(new DiskStore(), { diskBytes: 8 * MIB });
  await world.kill("b");
  await world.startFrom("b", empty);
  await world.until(async () => (await empty.usedBytes()) === 4 * MIB);
  expect(await world.append("y", "1")).toBe("1");
  await world.pass(NOTICED_MS);
  expect(await problemsIn(world)).toHaveProperty(["diskLow b"]);
  expect(await world.members()).toBe("ab");
  await world.grant(world.node("b"));
  expect(await world.append("y", "2")).toBe("12");
});

test.each([
  [2, "ab"],
  [2.25, "a"],
])("a full node that has missed %d MiB of a copy of 4 MiB leaves %s in sync", async (mib, ids) => {
  const world = await startOnDisks("ab", { replicas: 2 });
  await writeMib(world, 4);
  diskOf(world, "b").diskBytes = 8 * MIB;
  await world.kill("b");
  await writeMib(world, mib, "x");
  expect(await world.members()).toBe("a");
  // The planner must know that the node is full before it can offer it the copy.
  world.fault = () => SILENCE;
  await world.start("b");
  await world.pass(NOTICED_MS);
  await world.cadastre.client.moves.listMoves({}).then(async ({ moves }) => {
    const open = moves.filter(({ step }) => step !== "done" && step !== "aborted");
    for (const { moveId } of open) await world.cadastre.client.moves.abortMove({ moveId });
  });
  world.fault = () => undefined;
  await world.pass(20_000);
  expect(await world.members()).toBe(ids);
  expect(await diskOf(world, "b").usedBytes()).toBeGreaterThanOrEqual(4 * MIB);
});

test.each<[string, () => unknown]>([
  ["throws", () => decodeURIComponent("%")],
  ["rejects", () => Promise.reject(new Error("no statfs"))],
  ["hangs", () => SILENCE],
  ["is negative", async () => -1],
  ["is NaN", async () => Number.NaN],
  ["is infinite", async () => Infinity],
  ["is a text", async () => "5"],
  ["is undefined", async () => undefined],
])("a node whose freeBytes %s accepts copies and has no problem", async (_, freeBytes) => {
  const world = await startOnDisks("a");
  await writeMib(world, 4);
  world.stores.set("b", Object.assign(new MemoryStore(), { freeBytes }));
  const warnings: unknown[] = [];
  (await world.start("b")).on("warning", (warning) => void warnings.push(warning));
  await world.pass(NOTICED_MS);
  const startMs = world.clock.nowMs();
  await world.reached(await world.startMove("b"), "cutover", "settle");
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
  expect(await world.append("y", "1")).toBe("1");
  expect([await problemsIn(world), warnings]).toEqual([{}, []]);
});

test("a node that states no free space is never told a size", async () => {
  const world = await startOnDisks("a");
  await writeMib(world, 1);
  await world.start("b");
  await world.pass(NOTICED_MS);
  await world.move("b");
  expect(world.sent.filter(({ request }) => request.kind === "size")).toEqual([]);
});

test("a move ends at once if the receiver says in its field that it has no room", async () => {
  const changed = (sent: Frame) => ({
    ...sent,
    ...toFrame(REPLY, { kind: "refused", why: "full" }),
  });
  const world = await withRoom(4 * MIB - 1);
  world.fault = async ({ deliver }) => {
    const reply = await deliver();
    return fromFrame(REPLY, reply).kind === "refused" ? changed(reply) : reply;
  };
  const startMs = world.clock.nowMs();
  const { reason } = await world.reached(await world.startMove("b"), "aborted");
  expect(reason).toContain("no room for the copy");
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
});
