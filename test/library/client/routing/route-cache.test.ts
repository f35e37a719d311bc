// What a cache does unasked: its watch, addresses, refreshes, and the map that it leaves behind.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import { positionOf } from "../../../../src/common/keys/position.ts";
import { errorOf, refusal, snapshotFrame, span, token } from "../support.ts";
import {
  coldBench,
  LEFT,
  MemoryStore,
  MOVED,
  REFUSED_CONNECTION,
  RIGHT,
  RoutingBench,
  said,
  warmBench,
} from "./routing-bench.ts";

const A = utf8ToBytes("a");
const X = utf8ToBytes("x");

async function saved(watch = false): Promise<{ world: RoutingBench; store: MemoryStore }> {
  const [world, store] = [new RoutingBench(), new MemoryStore()];
  await (await world.warm({ store, watch })).close();
  return { world, store };
}

test("a watch fills the cache before it opens, and follows grants and merges", async () => {
  const { cache, world } = await coldBench({ watch: true });
  const before = cache.peek(A);
  world.commit({ ...MOVED, end: "" });
  await world.clock.advance(50);
  expect(cache.peek(X)?.descriptor).toEqual(world.ranges[0]?.descriptor);
  expect(before).toMatchObject({ nodeId: "n1", addresses: ["n1:1"], descriptor: { epoch: 10 } });
  expect(cache.stats()).toMatchObject({ ranges: 1, lookups: 0, watchAgeMs: 30 });
});

test("a watch that is refused after each snapshot is not begun again at once", async () => {
  const world = new RoutingBench();
  for (const address of ["d:1", "d:2"]) {
    world.network.watches.set(address, async function* () {
      await world.after(10);
      yield ok(snapshotFrame(10, world.ranges));
      yield failed(refusal("INTERNAL"));
    });
  }
  await world.open({ watch: true });
  await world.clock.advance(5_000);
  expect(world.network.callsOf("watch").length).toBe(1);
  expect(world.events).toMatchObject([{ kind: "watchRefused" }]);
});

test("what lies outside a watched span is looked up", async () => {
  const { cache, world } = await warmBench({ watch: span("a", "c") });
  world.commit({ ...RIGHT, epoch: 11, node: "n3" });
  world.nodes = ({ nodeId }) => (nodeId === "n2" ? REFUSED_CONNECTION : undefined);
  expect(await world.ask(cache, "x")).toMatchObject({ value: "n3" });
});

test.each([true, false])("a new address is an event of its own; watching: %s", async (watch) => {
  const { cache, world } = await warmBench({ watch });
  const before = cache.peek(A)?.descriptor;
  world.addresses.set("n1", ["new:1"]);
  world.commit();
  world.nodes = ({ address }) => (address === "n1:1" ? REFUSED_CONNECTION : undefined);
  expect(await world.ask(cache)).toMatchObject({ route: { addresses: ["new:1"] } });
  expect(cache.peek(A)?.descriptor).toEqual(before);
  expect(world.events).toEqual([
    { kind: "addressChanged", nodeId: "n1", before: ["n1:1"], addresses: ["new:1"] },
  ]);
});

test("keys of a hash keyspace are routed by their positions", async () => {
  const world = new RoutingBench();
  world.hashFunction = "xxh64";
  // XXH64 of "a" is d24e..., which as a signed token is the position 524e..., from "R" to "S".
  world.commit({ ...MOVED, end: "S" }, { ...LEFT, id: "r3", start: "S" });
  const cache = await world.open();
  await world.ask(cache);
  expect(world.sent).toMatchObject([{ nodeId: "n2", position: positionOf("xxh64", A) }]);
  expect(cache.peek(A)?.nodeId).toBe("n2");
});

test("a string stands for its UTF-8 bytes as a key", async () => {
  const { cache } = await coldBench({ watch: true });
  expect([cache.peek("apple")?.nodeId, cache.peek("éclair")?.nodeId]).toEqual(["n1", "n2"]);
  const routed = await cache.withOwner("éclair", ({ position }) => Promise.resolve(ok(position)));
  expect(routed).toMatchObject({ nodeId: "n2", value: utf8ToBytes("éclair") });
});

test("periodic refreshes find what no request has met, and not all at once", async () => {
  const world = new RoutingBench();
  const caches = [];
  for (let one = 0; one < 20; one++) caches.push(await world.warm({ refreshEveryMs: 10_000 }));
  world.commit(MOVED);
  await world.clock.advance(12_600);
  expect(new Set(caches.map((cache) => cache.peek(A)?.nodeId))).toEqual(new Set(["n2"]));
  const times = world.lookups.map(({ atMs }) => atMs);
  expect(times).toHaveLength(20);
  expect(Math.max(...times) - Math.min(...times)).toBeGreaterThan(2_500);
});

test("a cache that was given one server goes on at the others", async () => {
  const { cache, world } = await coldBench();
  await world.clock.advance(10);
  world.network.handlers.delete("d:1");
  expect(await world.ask(cache)).toMatchObject({ value: "n1" });
});

test("a saved map routes without the directory, and its watch resumes when that is back", async () => {
  const { store, world } = await saved(true);
  world.isUp = false;
  const cache = await world.open({ store, watch: true });
  expect(await world.ask(cache)).toMatchObject({ value: "n1", tookMs: 1 });
  await world.clock.advance(30_000);
  world.commit(MOVED);
  world.isUp = true;
  await world.clock.advance(2_000);
  expect(cache.peek(A)?.nodeId).toBe("n2");
  expect(world.network.callsOf("watch")).toMatchObject([
    { request: { resumeToken: token("t10") } },
  ]);
});

test.each([{ clusterId: "other", revision: 50 }, { revision: 4 }, { revision: 2 ** 44 }])(
  "a saved map is dropped before a directory with %o, whose epochs are lower",
  async (other) => {
    const { store } = await saved();
    const world = new RoutingBench();
    world.commit({ ...MOVED, epoch: 3, end: "" });
    Object.assign(world, other);
    const cache = await world.open({ store, watch: true });
    await world.clock.advance(100);
    expect(cache.peek(A)).toMatchObject({ nodeId: "n2", epoch: 3 });
    expect(world.events).toMatchObject([{ kind: "mapDropped" }]);
  },
);

test("a saved map is dropped before a directory that has no such keyspace", async () => {
  const { store } = await saved();
  const world = new RoutingBench();
  world.keyspace = "other";
  const cache = await world.open({ store });
  await world.clock.advance(5_000);
  expect(cache.peek(A)).toBeUndefined();
  expect(world.events).toMatchObject([{ kind: "mapDropped" }]);
});

test("an epoch of a saved map that was never granted does not fail the request", async () => {
  const { store, world } = await saved();
  world.commit({ ...MOVED, epoch: 3 });
  world.clusterId = "other";
  world.nodes = ({ epoch }) => (epoch === 10 ? said("INVALID", { field: "epoch" }) : undefined);
  expect(await world.ask(await world.open({ store }))).toMatchObject({ value: "n2" });
});

test("a saved map that is damaged, or of another keyspace, is not used", async () => {
  const { store, world } = await saved();
  const other = world.open({ store, keyspace: "other" });
  expect(await errorOf(other)).toMatchObject({ reason: "NOT_FOUND" });
  store.bytes = store.bytes?.slice(0, -1);
  expect((await world.open({ store })).peek(A)).toBeUndefined();
  expect(world.events).toMatchObject([{ kind: "mapDropped" }, { kind: "mapDropped" }]);
});

test("a map that could not be saved is said so, and saved later", async () => {
  const [world, disk] = [new RoutingBench(), new MemoryStore()];
  const save: MemoryStore["save"] = (parts) =>
    world.events.length === 0 ? Promise.reject(new Error("ENOSPC")) : disk.save(parts);
  await world.warm({ store: { load: () => disk.load(), save } });
  await world.clock.advance(40_000);
  expect(world.events).toMatchObject([{ kind: "mapNotSaved" }]);
  expect(disk.bytes).toBeDefined();
});

test("closing ends operations, and leaves no timer", async () => {
  const { cache, world } = await warmBench({
    watch: true,
    refreshEveryMs: 5_000,
    store: new MemoryStore(),
  });
  world.nodes = () => "hangs";
  const ended = world.begin(cache);
  await world.clock.advance(10);
  await cache.close();
  expect(await ended).toMatchObject({ advice: "repeat" });
  expect(world.clock.pendingCount).toBe(0);
});
