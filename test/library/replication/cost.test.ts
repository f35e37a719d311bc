// What replication costs: frames, syncs and bytes.
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { ReplicationParticipant } from "../../../src/library/replication/owner/participant.ts";
import { Tail } from "../../../src/library/replication/store/tail.ts";
import { MoverWorld, SILENCE } from "./world.ts";

const SAFE = { replicas: 3, minInSync: 2 };
const KEYS = Array.from({ length: 20 }, (_, at) => `k${10 + at}`);
const MANY = { ...SAFE, splitAt: KEYS.slice(1) };

function comparisons(world: MoverWorld): number {
  return world.sent.filter(({ request }) => request.kind === "compare").length;
}

test("idle ranges share one heartbeat a second, which keeps their copies readable", async () => {
  const world = await MoverWorld.start("abc", MANY);
  await world.append("k15", "1");
  world.sent.length = 0;
  await world.pass(10_000);
  expect(world.sent.map(({ request }) => request.kind)).toEqual(Array(20).fill("heartbeat"));
  expect(await world.readers("k15", { maxStalenessMs: 2_100 })).toBe("abc");
});

test("a probe of the store does not list the node's ranges for each keyspace", async () => {
  const world = await MoverWorld.start("abc", MANY);
  await world.append("k15", "1");
  await world.pass(2_000);
  const all = vi.spyOn(ReplicationParticipant.prototype, "all");
  const checkpoint = vi.spyOn(Tail.prototype, "checkpoint");
  await world.pass(11_000);
  expect(checkpoint).toHaveBeenCalled();
  expect(all).not.toHaveBeenCalled();
  vi.restoreAllMocks();
});

test("heartbeats stop vouching for a copy that was removed", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, splitAt: ["m"] });
  await world.pass(2_500);
  world.fault = ({ request }) => (request.kind === "heartbeat" ? undefined : SILENCE);
  await world.append("apple", "1");
  await world.pass(3_000);
  const readers = ["apple", "zebra"].map((key) => world.readers(key, { maxStalenessMs: 2_100 }));
  expect(await Promise.all(readers)).toEqual(["a", "ab"]);
});

test("concurrent writes to many ranges share a sync at each replica", async () => {
  const world = await MoverWorld.start("abc", MANY);
  await world.read("k10");
  const apply = vi.spyOn(world.store("b"), "apply");
  await Promise.all(KEYS.map((key) => world.append(key, "1")));
  expect(Object.keys(world.contents("b"))).toEqual(KEYS);
  expect(apply.mock.calls.length).toBeLessThanOrEqual(2);
});

test("a burst that overruns the log costs the idle ranges nothing, even across restarts", async () => {
  const world = await MoverWorld.start("abc", MANY, 20_000);
  for (const key of KEYS) await world.append(key, "1");
  await world.fill(100);
  await world.pass(5_100);
  world.sent.length = 0;
  for (const id of "ba") {
    await world.kill(id);
    await world.start(id);
    await world.pass(2_000);
  }
  await world.append("k20", "2");
  expect([world.keysSentTo("b"), comparisons(world), await world.members("k20")]).toEqual([
    ["k20"],
    0,
    "abc",
  ]);
});

test("a bulk copy that hangs does not delay live writes to the same node", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, splitAt: ["m"] });
  await world.start("c");
  await world.fill(20);
  await world.pass(200);
  await world.reached(await world.startMove("c", { key: "zebra", fromNodeId: "b" }), "settle");
  const store = world.store("c");
  const apply = store.apply.bind(store);
  const spy = vi.spyOn(store, "apply").mockImplementation(async (changes) => {
    if (changes.some(({ entries }) => entries.length >= 20)) await world.pass(3_000);
    return apply(changes);
  });
  const load = world.load(["zebra"]);
  await world.reached(await world.startMove("c", { fromNodeId: "b" }), "settle");
  expect((await load.stop()).slowestMs).toBeLessThan(10);
  expect(spy.mock.calls.length).toBeGreaterThan(50);
});

test.each(["b", "c"])(
  "a failover with a write that only %s has sends that key, and scans nothing",
  async (lucky) => {
    const world = await MoverWorld.start("abc", SAFE);
    await world.fill(20);
    world.fault = ({ from, to }) => (from === "a" && to !== lucky ? SILENCE : undefined);
    void world.appendAt(await world.claim({ nodeId: "a" }), "?");
    await world.pass(20);
    await world.kill("a");
    world.sent.length = 0;
    await world.grant(world.node("b"), "a is dead");
    await world.read("apple");
    expect([world.keysSentTo("c"), comparisons(world), world.resetsOf("c")]).toEqual([
      ["apple"],
      0,
      0,
    ]);
    await world.move("c");
    // If the write was taken back, its receipt must have gone with it.
    await world.appendAt(await world.claim({ nodeId: "c" }), "?");
    expect(world.contents("c")["apple"]).toBe("?");
  },
);

test("nobody waits for a node that has left, and it gets only what it missed", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.start("d");
  await world.fill(20);
  await world.node("c").leave();
  const startMs = world.clock.nowMs();
  await world.append("apple", "1");
  expect(world.clock.nowMs() - startMs).toBeLessThan(120);
  world.sent.length = 0;
  await world.pass(15_000);
  await world.start("c");
  await world.inSync(3);
  expect([world.keysSentTo("c"), world.keysSentTo("d")]).toEqual([["apple"], []]);
});

test.each([
  ["changed", "big3", "rot"],
  ["missing", "big3", undefined],
  ["extra", "ghost", "1"],
])(
  "a data check under load passes, and then names the copy with a %s key",
  async (_, key, value) => {
    const world = await MoverWorld.start("abc", SAFE);
    await world.fill(10);
    world.fault = ({ deliver }) => world.pass(15).then(() => deliver());
    const load = world.load(["apple", "zebra"], 0);
    expect(await world.findings(true)).toEqual([]);
    const entries = [
      { key: utf8ToBytes(key), value: value === undefined ? value : utf8ToBytes(value) },
    ];
    await world.store("c").apply([{ namespace: "kv", entries }]);
    expect([await world.findings(), await world.findings(true)]).toEqual([[], ["c dataDiffers"]]);
    // The manual's remedy for a cluster without a spare node.
    await world.kill("c");
    world.stores.delete("c");
    await world.start("c");
    await world.pass(3_000);
    expect([await world.members(), await world.findings(true)]).toEqual(["abc", []]);
    await load.stop();
  },
);

test("a data check does not pass a copy that it could not compare", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  world.fault = ({ to }) => (to === "c" ? SILENCE : undefined);
  expect(await world.findings(true)).toEqual(["c dataUnchecked"]);
});

test("a node that returns empty is refilled a few ranges at a time", async () => {
  const world = await MoverWorld.start("abc", MANY);
  for (const key of KEYS) await world.append(key, "1");
  await world.kill("c");
  world.stores.delete("c");
  world.sent.length = 0;
  world.fault = ({ deliver, request }) =>
    request.kind === "reset" ? world.pass(200).then(() => deliver()) : undefined;
  await world.start("c");
  await world.until(() => world.resetsOf("c") > 0);
  await world.pass(100);
  expect(world.resetsOf("c")).toBe(4);
  await world.until(() => Object.keys(world.contents("c")).length === KEYS.length);
});
