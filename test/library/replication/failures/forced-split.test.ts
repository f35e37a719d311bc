// A split that does not ask the owner meets a write to both halves. Whatever fails next, the halves
// show all of the write or none of it.
import { expect, test, vi } from "vitest";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { Request } from "../../../../src/library/replication/messages.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { ReplicatedRange } from "../../../../src/library/replication/owner/replicated-range.ts";
import { MoverWorld, SILENCE } from "../world.ts";

const KEYS = ["apple", "zebra"];
const SAFE = { replicas: 3, minInSync: 2 };

/** One operation on both keys, whose handler first waits for `gate`. */
async function writeBoth(world: MoverWorld, id: string, gate?: Promise<unknown>) {
  const claims = KEYS.map(async (key) =>
    world.claim({ nodeId: id, key, epoch: (await world.rangeOf(key)).epoch }),
  );
  return world.node(id).runAll(await Promise.all(claims), async (contexts) => {
    await gate;
    return world.write(id, contexts, "1");
  });
}

async function values(world: MoverWorld): Promise<string[]> {
  return Promise.all(KEYS.map(async (key) => (await world.read(key)).value));
}

function isOnlyFor(key: string, request: Request): boolean {
  if (request.kind === "bundle") {
    return request.batches.some((batch) => isOnlyFor(key, { kind: "batch", ...batch }));
  }
  if (request.kind !== "open" && request.kind !== "batch") return false;
  return key === "apple" ? request.span.endKey !== undefined : request.span.startKey.length > 0;
}

const carriesData = ({ kind }: Request): boolean => kind === "batch" || kind === "bundle";

test.each(KEYS)("a handler that writes after the split loses nothing of %s", async (key) => {
  const world = await MoverWorld.start("abc", SAFE);
  const { open, opened } = latch();
  void writeBoth(world, "a", opened);
  await world.pass(20);
  world.fault = ({ request }) => (isOnlyFor(key, request) ? SILENCE : undefined);
  await world.split("m", true);
  await world.pass(200);
  open();
  await world.pass(100);
  await world.kill("a");
  world.fault = () => undefined;
  expect(await values(world)).toEqual(["1", "1"]);
});

test.each(KEYS)("a write whose first batch was lost is sent again with %s", async (key) => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  world.fault = ({ request }) => (carriesData(request) ? SILENCE : undefined);
  void writeBoth(world, "a");
  await world.pass(20);
  await world.split("m", true);
  await world.pass(50);
  world.fault = ({ request }) => (isOnlyFor(key, request) ? SILENCE : undefined);
  await world.pass(1_000);
  expect(world.contents("b")).toEqual({ apple: "1", zebra: "1" });
});

test.each(["b", "c"])("halves that fail over apart keep a write that only %s has", async (id) => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("earlier", "1");
  world.fault = ({ request, to }) => (to !== id && carriesData(request) ? SILENCE : undefined);
  void writeBoth(world, "a");
  await world.pass(20);
  await world.kill("a");
  world.fault = () => undefined;
  await world.split("m", true);
  const { ownership } = world.cadastre.client;
  for (const [key, nodeId] of Object.entries({ apple: "b", zebra: "c" })) {
    const range = await world.rangeOf(key);
    const { group } = range;
    const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
    await ownership.grant({ group, items, onlyUnowned: false, nowWhy: "its owner is dead" });
  }
  expect(await values(world)).toEqual(["1", "1"]);
});

test("the parts serve while the split waits for a write, and can move after it", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  const { open, opened } = latch();
  const run = writeBoth(world, "a", opened);
  await world.pass(20);
  const load = world.load(["b", "n", "u"]);
  await world.split("m", true);
  await world.split("t", true);
  await world.pass(2_000);
  open();
  expect(await run).toEqual({ ok: true, value: "1" });
  expect((await load.stop()).slowestMs).toBeLessThan(250);
  await world.move("b", "zebra");
  expect(await world.read("zebra")).toEqual({ nodeId: "b", value: "1" });
  expect(await world.read("apple")).toEqual({ nodeId: "a", value: "1" });
});

test.each(["merge", "failed replica", "forced grant", "hanging handler"])(
  "every part goes on serving after a %s during the wait",
  async (what) => {
    const world = await MoverWorld.start("abc", SAFE);
    void writeBoth(world, "a", SILENCE);
    await world.pass(20);
    await world.split("m", true);
    await world.split("t", true);
    await world.pass(50);
    const [first, second] = await world.ranges();
    const { ownership } = world.cadastre.client;
    if (first === undefined || second === undefined) throw new Error("the range was not split");
    const { group } = first;
    if (what === "failed replica") await world.kill("c");
    else if (what === "hanging handler") await world.pass(31_000);
    else if (what === "merge") {
      const sides = { left: expectedOf(first), right: expectedOf(second) };
      await ownership.mergeRanges({ group, ...sides, atOnce: true });
    } else {
      const items = [{ ...expectedOf(second), nodeId: "b", incarnation: undefined }];
      await ownership.grant({ group, items, onlyUnowned: false, nowWhy: "a test" });
    }
    for (const key of ["b", "n", "u"]) expect(await world.append(key, "1")).toBe("1");
    expect(world.contents("b")).toEqual({ b: "1", n: "1", u: "1" });
  },
);

test("a node that stops during the wait does not begin to replicate the parts", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  void writeBoth(world, "a", SILENCE);
  await world.pass(20);
  await world.split("m", true);
  await world.pass(50);
  const start = vi.spyOn(ReplicatedRange.prototype, "start");
  await world.kill("a");
  await world.pass(200);
  expect(start).not.toHaveBeenCalled();
  start.mockRestore();
});

test("a repeat whose keys a split has parted is not told that nothing was done", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  expect(await writeBoth(world, "a")).toEqual({ ok: true, value: "1" });
  await world.split("m");
  expect(await writeBoth(world, "a")).toEqual({ ok: true, value: "1" });
  for (const key of KEYS) await world.move("b", key);
  expect(await writeBoth(world, "b")).toMatchObject({ error: { reason: "EXPIRED_ID" } });
  expect(await values(world)).toEqual(["1", "1"]);
});
