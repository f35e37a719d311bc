// Operations through a route cache: hints, shared look-ups, budgets, dead owners, errors.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { failed } from "../../../../src/common/base/result.ts";
import type { RouteCache, Routed, RouteError } from "../../../../src/library/client/index.ts";
import { ATTEMPTS_PER_TURN } from "../../../../src/library/client/routing/turn-quota.ts";
import { record, refusal } from "../support.ts";
import {
  coldBench,
  LEASE_MS,
  LEFT,
  MOVED,
  redirect,
  REFUSED_CONNECTION,
  RIGHT,
  RoutingBench,
  said,
  warmBench,
} from "./routing-bench.ts";

const A = utf8ToBytes("a");
const stale = (currentEpoch: string) => said("STALE_EPOCH", { metadata: { currentEpoch } });

/** So many ranges of n1; answers a key of each. */
function splitInto(world: RoutingBench, count: number, more = {}): string[] {
  const keys = Array.from({ length: count }, (_, at) => (at === 0 ? "" : `k${1_000 + at}`));
  const ranges = keys.map((start, at) => ({ id: `r${at}`, start, end: keys[at + 1] ?? "" }));
  world.commit(...ranges.map((range) => ({ ...LEFT, ...range, ...more })));
  return keys;
}

test("a burst of operations begins over several turns of the event loop", async () => {
  const { cache, world } = await warmBench();
  await world.clock.settle();
  const all = Array.from({ length: 1_000 }, () => world.begin(cache, "a", {}));
  expect(world.sent).toHaveLength(ATTEMPTS_PER_TURN);
  for (const ended of await world.run(Promise.all(all))) {
    expect(ended).toMatchObject({ value: "n1" });
  }
  expect(world.sent).toHaveLength(1_000);
});

test("ten redirects to an older epoch move nothing, and cost no look-up", async () => {
  const { cache, world } = await warmBench();
  world.nodes = () => (world.sent.length <= 10 ? redirect({ ...MOVED, epoch: 7 }) : undefined);
  expect(await world.ask(cache)).toMatchObject({ value: "n1", route: { epoch: 10 } });
  expect([world.sent.length, world.lookups.length]).toEqual([11, 0]);
});

test("a late answer does not bring back the parent of a split, and neighbours stay", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.lookupMs = 900;
  world.nodes = ({ epoch }) => (epoch === 10 ? stale("12") : undefined);
  const ended = world.begin(cache, "h");
  await world.clock.runUntil(Infinity, () => world.lookups.length > 0);
  world.commit({ ...LEFT, end: "g", revision: 11 }, { ...MOVED, id: "r3", start: "g", epoch: 12 });
  await world.clock.advance(1_000);
  expect(await ended).toMatchObject({ value: "n2" });
  const known = ["a", "h", "x"].map((key) => cache.peek(utf8ToBytes(key))?.descriptor);
  expect(new Set(known)).toEqual(new Set(world.ranges.map(({ descriptor }) => descriptor)));
  expect(world.lookups).toHaveLength(1);
});

test("a hint from before a split does not cover the half that is known better", async () => {
  const { cache, world } = await warmBench();
  const half = { ...LEFT, id: "r3", start: "g", epoch: 13, node: "n3" };
  world.commit({ ...MOVED, end: "g", revision: 12 }, half);
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? stale("13") : undefined);
  expect(await world.ask(cache, "h")).toMatchObject({ value: "n3" });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? redirect(MOVED) : undefined);
  await world.ask(cache, "a");
  expect(["a", "h"].map((key) => cache.peek(utf8ToBytes(key))?.nodeId)).toEqual(["n2", "n3"]);
});

test("a hundred callers share a look-up that outlives the first of them", async () => {
  const { cache, world } = await coldBench();
  world.lookupMs = 500;
  const cancel = new AbortController();
  world.clock.after(100, () => cancel.abort());
  const calls = [world.begin(cache, "a", { deadlineMs: 50 })];
  await world.clock.advance(10);
  calls.push(world.begin(cache, "b", { signal: cancel.signal }));
  for (let one = 0; one < 98; one++) calls.push(world.begin(cache, `c${one}`));
  const [hasty, cancelled, ...others] = await world.run(Promise.all(calls));
  expect(hasty).toMatchObject({ advice: "retry", tookMs: 50 });
  expect(cancelled).toMatchObject({ advice: "retry", tookMs: 90 });
  for (const other of others) expect(other).toMatchObject({ value: "n1" });
  expect(world.lookups).toMatchObject([{ keys: [A] }]);
});

test("a shared look-up that has failed is not remembered", async () => {
  const { cache, world } = await coldBench();
  world.isUp = false;
  const both = Promise.all([world.begin(cache), world.begin(cache)]);
  await world.clock.runUntil(Infinity, () => cache.stats().lookups === 2);
  world.isUp = true;
  for (const ended of await world.run(both)) {
    expect(ended).toMatchObject({ value: "n1", failures: [{ nodeId: undefined }] });
    expect(ended.tookMs - ((ended as Routed<string>).failures[0]?.elapsedMs ?? 0)).toBeLessThan(
      100,
    );
  }
});

test("many keys of a stale range cost one key's look-up, and one more for its new half", async () => {
  const { cache, world } = await warmBench();
  world.commit({ ...MOVED, end: "g" }, { ...MOVED, id: "r3", start: "g", node: "n3" });
  world.nodes = ({ epoch }) => (epoch < 11 ? stale("11") : undefined);
  await world.run(Promise.all(["a", "b", "h", "i"].map((key) => world.begin(cache, key))));
  expect(world.sent.slice(4).map(({ nodeId }) => nodeId)).toEqual(["n2", "n2", "n3", "n3"]);
  expect(world.lookups.map(({ keys }) => keys.length)).toEqual([1, 1]);
});

test("a range that has become a thousand is not found out one call at a time", async () => {
  const world = new RoutingBench();
  world.commit({ ...LEFT, end: "" });
  const cache = await world.warm();
  const keys = splitInto(world, 1_000, { epoch: 20, node: "n2" });
  world.nodes = ({ epoch }) => (epoch < 20 ? stale("20") : undefined);
  const all = Promise.all(keys.map((key) => world.begin(cache, key, { deadlineMs: 5_000 })));
  expect((await world.run(all)).filter((ended) => "value" in ended).length).toBe(1_000);
  expect(world.lookups.length).toBeLessThan(20);
});

test("a refresh under way does not do for who has heard of a later revision (law 19)", async () => {
  const { cache, world } = await warmBench({ lookups: "local" });
  world.lookupMs = 100;
  world.nodes = () => said("NOT_OWNER");
  await world.ask(cache, "a", { deadlineMs: 10 });
  world.commit(MOVED);
  world.nodes = ({ epoch }) => (epoch < 11 ? stale("11") : undefined);
  expect(await world.ask(cache, "b")).toMatchObject({ value: "n2", failures: [{}] });
  const levels = [
    { kind: "local", maxStalenessMs: 2_500 },
    { kind: "atLeast", revision: 11 },
  ];
  expect(world.lookups.map(({ read }) => read)).toEqual(levels);
});

test("a floor that a node has made up does not keep a cache from its answer", async () => {
  const { cache, world } = await warmBench({ lookups: "local" });
  world.commit(MOVED);
  world.nodes = ({ epoch }) => (epoch < 11 ? stale("999") : undefined);
  expect(await world.ask(cache)).toMatchObject({ value: "n2" });
});

test.each([true, false])("overload and outage are no stampede; watching: %s", async (watch) => {
  const world = new RoutingBench();
  const caches: RouteCache[] = [];
  for (let one = 0; one < 100; one++) caches.push(await world.warm({ watch }));
  const all = (key = "a") => Promise.all(caches.map((cache) => world.begin(cache, key)));
  const isServed = (ended: readonly object[]): boolean => ended.every((one) => "value" in one);

  world.nodes = () => said("TRANSIENT");
  world.clock.after(5_000, () => (world.nodes = () => undefined));
  expect(isServed(await world.run(all()))).toBe(true);
  expect(world.lookups).toEqual([]);

  world.commit(MOVED);
  world.isUp = false;
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? said("LOST_AUTHORITY") : undefined);
  const waiting = all();
  await world.clock.advance(10_000);
  expect(isServed(await world.run(all("x")))).toBe(true);

  world.isUp = true;
  world.network.calls.length = 0;
  expect(isServed(await world.run(waiting))).toBe(true);
  expect(world.lookups.length).toBeLessThanOrEqual(100);
  const tenths = world.lookups.map(({ atMs }) => Math.floor(atMs / 100));
  for (const tenth of tenths) expect(tenths.filter((one) => one === tenth).length).toBeLessThan(40);

  await world.clock.advance(3_000);
  world.nodes = () => said("INVALID");
  world.sent.length = world.network.calls.length = 0;
  await world.run(all());
  expect([world.sent.length, world.network.calls, world.network.closed]).toEqual([100, [], []]);
});

test("calls to the directory keep to the token bucket", async () => {
  const world = new RoutingBench();
  const keys = splitInto(world, 12);
  const cache = await world.open({ lookupRate: { perSecond: 2, burst: 4 } });
  const startMs = world.clock.nowMs();
  for (const key of keys) await world.ask(cache, key);
  const halves = world.lookups.map(({ atMs }) => Math.round((atMs - startMs) / 500));
  expect(halves).toEqual([0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8]);
});

test("the breaker leaves a failing directory alone, and closes when that is back", async () => {
  const { cache, world } = await coldBench();
  world.isUp = false;
  const waiting = world.begin(cache);
  expect(await world.clock.runUntil(15_000, () => cache.stats().isBreakerOpen)).toBe(true);
  world.network.calls.length = 0;
  world.isUp = true;
  await world.ask(cache, "x", { deadlineMs: 1_400 });
  expect(world.lookups).toEqual([]);
  expect(await world.run(waiting)).toMatchObject({ value: "n1" });
});

test.each([
  [1, "hangs"],
  [2, REFUSED_CONNECTION],
] as const)(
  "a dead owner costs %i look-ups while its lease runs, and one for each range after",
  async (early, silence) => {
    const world = new RoutingBench();
    const keys = splitInto(world, 50);
    const cache = await world.warm();
    world.nodes = ({ nodeId }) => (nodeId === "n1" ? silence : undefined);
    world.clock.after(LEASE_MS, () => splitInto(world, 50, { epoch: 20, node: "n2" }));
    for (const ended of await world.run(Promise.all(keys.map((key) => world.begin(cache, key))))) {
      expect(ended).toMatchObject({ value: "n2" });
      expect(ended.tookMs).toBeLessThan(LEASE_MS + 2_000);
    }
    expect(world.lookups.flatMap((lookup) => lookup.keys)).toHaveLength(early + 50);
    expect(cache.stats().silentNodeIds).toEqual(["n1"]);
  },
);

test("an owner that has left and closed its port costs its callers no wait", async () => {
  const world = new RoutingBench();
  const keys = splitInto(world, 50);
  const cache = await world.warm();
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  splitInto(world, 50, { epoch: 20, node: "n2" });
  for (const ended of await world.run(Promise.all(keys.map((key) => world.begin(cache, key))))) {
    expect(ended).toMatchObject({ value: "n2" });
    expect(ended.tookMs).toBeLessThan(300);
  }
});

test("a cache whose watch is heard does not ask about a dead owner, nor about its empty place", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  world.clock.after(LEASE_MS, () => world.commit({ ...LEFT, node: undefined, revision: 11 }));
  world.clock.after(2 * LEASE_MS, () => world.commit({ ...MOVED, epoch: 12 }));
  expect(await world.ask(cache)).toMatchObject({ value: "n2" });
  expect(world.lookups).toEqual([]);
});

test.each([
  ["progress", REFUSED_CONNECTION],
  ["progress", "hangs"],
  ["silence", REFUSED_CONNECTION],
  ["silence", "hangs"],
] as const)(
  "a watch that is stuck at %s holds nobody at a dead owner (%#)",
  async (how, silence) => {
    const world = new RoutingBench();
    const keys = splitInto(world, 20);
    const cache = await world.warm({ watch: true });
    world.nodes = ({ nodeId }) => (nodeId === "n1" ? silence : undefined);
    world.clock.after(LEASE_MS - 1, () => (world.stuckWatch = how));
    world.clock.after(LEASE_MS, () => splitInto(world, 20, { epoch: 20, node: "n2" }));
    for (const ended of await world.run(Promise.all(keys.map((key) => world.begin(cache, key))))) {
      expect(ended).toMatchObject({ value: "n2" });
      expect(ended.tookMs).toBeLessThan(LEASE_MS + 2_000);
    }
    expect(world.lookups.flatMap((lookup) => lookup.keys)).toHaveLength(20);
  },
);

test.each([
  [false, REFUSED_CONNECTION],
  [false, "hangs"],
  [true, REFUSED_CONNECTION],
  [true, "hangs"],
] as const)(
  "a frozen router holds nobody at a dead owner; watching: %s (%#)",
  async (watch, how) => {
    for (let frozenAtMs = 0; frozenAtMs < LEASE_MS; frozenAtMs += LEASE_MS / 10) {
      const { cache, world } = await warmBench({ watch, lookups: "local" });
      world.nodes = ({ nodeId }) => (nodeId === "n1" ? how : undefined);
      const freeze = { isFrozen: true, stuckWatch: "silence" };
      world.clock.after(frozenAtMs, () => Object.assign(world, freeze));
      world.clock.after(LEASE_MS, () => world.commit(MOVED));
      const ended = await world.ask(cache);
      expect(ended).toMatchObject({ value: "n2" });
      expect(ended.tookMs).toBeLessThan(LEASE_MS + 2_000);
    }
  },
);

test("a router that was slow, and then froze, holds nobody at a dead owner", async () => {
  const { cache, world } = await warmBench({ lookups: "local" });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  world.lookupMs = 750;
  world.clock.after(LEASE_MS, () => {
    Object.assign(world, { isFrozen: true, lookupMs: 1 }).commit(MOVED);
  });
  expect((await world.ask(cache)).tookMs).toBeLessThan(LEASE_MS + 2_000);
});

test.each([
  [800, 800],
  [60_000, 0],
])("a router that asks for %i ms of peace holds look-ups up for %i", async (retryAfterMs, ms) => {
  const { cache, world } = await coldBench({ lookups: "local" });
  const full = failed(refusal("OVERLOADED", { retryAfterMs }));
  world.network.serve(["d:1", "d:2"], () => Promise.resolve(full));
  await world.ask(cache, "a", { deadlineMs: 1_000 });
  const [first = 0, second = Infinity] = world.lookups.map(({ atMs }) => atMs);
  expect(second - first).toBeGreaterThanOrEqual(ms);
  expect(second - first).toBeLessThan(ms + 100);
});

test("routers that are slow are asked once in vain, and not at each look-up", async () => {
  const world = new RoutingBench();
  const keys = splitInto(world, 5);
  const cache = await world.open({ lookups: "local" });
  world.lookupMs = 1_200;
  for (const key of keys) expect(await world.ask(cache, key)).toMatchObject({ value: "n1" });
  expect(world.lookups).toHaveLength(keys.length + 1);
});

test("a watch that is stuck holds nobody at a range that was found without an owner", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  world.stuckWatch = "progress";
  world.clock.after(LEASE_MS, () => world.commit({ id: "r1", end: "m", epoch: 10, revision: 11 }));
  world.clock.after(LEASE_MS + 1_500, () => world.commit({ ...MOVED, epoch: 12 }));
  const ended = await world.ask(cache);
  expect(ended).toMatchObject({ value: "n2" });
  expect(ended.tookMs).toBeLessThan(LEASE_MS + 3_000);
});

test("a cache whose watch falls silent does not wait out the pause that it set beside it", async () => {
  const { cache, world } = await warmBench({ watch: true });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  const grantedMs = LEASE_MS + 1_500;
  world.clock.after(LEASE_MS, () => (world.stuckWatch = "silence"));
  world.clock.after(grantedMs, () => world.commit(MOVED));
  expect((await world.ask(cache)).tookMs).toBeLessThan(LEASE_MS + LEASE_MS / 2);
});

test("beside a watch, an owner that only clients can't reach costs a key in ten seconds", async () => {
  const world = new RoutingBench();
  const keys = splitInto(world, 20);
  const cache = await world.warm({ watch: true });
  world.nodes = () => REFUSED_CONNECTION;
  const limits = { deadlineMs: LEASE_MS + 30_000 };
  await world.run(Promise.all(keys.map((key) => world.begin(cache, key, limits))));
  expect(world.lookups.flatMap((lookup) => lookup.keys)).toHaveLength(3);
});

test("a silent owner that has lost one range is doubted for all", async () => {
  const world = new RoutingBench();
  const keys = splitInto(world, 20);
  const cache = await world.warm();
  world.lookupMs = 100;
  splitInto(world, 20, { epoch: 20, node: "n2" });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  for (const { tookMs } of await world.run(
    Promise.all(keys.map((key) => world.begin(cache, key))),
  )) {
    expect(tookMs).toBeLessThan(LEASE_MS / 3 + 1_100 + 3 * world.lookupMs);
  }
});

test("an owner that leaves some requests unanswered and refuses others is not doubted", async () => {
  const { cache, world } = await warmBench();
  world.nodes = ({ position }) => (position[0] === A[0] ? "hangs" : said("OVERLOADED"));
  await world.run(Promise.all([world.begin(cache, "a"), world.begin(cache, "b")]));
  expect(world.lookups).toEqual([]);
});

test.each(["hangs", said("LOST_AUTHORITY"), redirect({ ...LEFT, epoch: 7 })] as const)(
  "operations that are too short for any pause still get away from an old owner (%#)",
  async (signal) => {
    const { cache, world } = await warmBench();
    world.commit(MOVED);
    world.nodes = ({ nodeId }) => (nodeId === "n1" ? signal : undefined);
    for (let ms = 0; ms < LEASE_MS + 2_000; ms += 500) {
      await world.run(Promise.all([world.begin(cache, "a", { deadlineMs: 10 }), world.after(500)]));
    }
    expect([cache.peek(A)?.nodeId, world.lookups.length]).toEqual(["n2", 1]);
  },
);

test("nodes that send a client round and round are followed three times", async () => {
  const { cache, world } = await warmBench();
  world.commit({ ...MOVED, node: "n3" });
  world.nodes = ({ epoch, nodeId }) => {
    if (nodeId === "n3") return undefined;
    return redirect({ ...LEFT, epoch: epoch + 100, node: nodeId === "n1" ? "n2" : "n1" });
  };
  await world.ask(cache);
  expect(world.sent.map(({ epoch }) => epoch)).toEqual([10, 110, 210, 310, 11]);
  expect(cache.stats().misroutes).toBe(4);
});

test("a hint that has served is kept, and yields to the directory however new it claims to be", async () => {
  const { cache, world } = await warmBench();
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? redirect({ ...MOVED, epoch: 999 }) : undefined);
  await world.ask(cache);
  expect([cache.peek(A)?.epoch, world.lookups.length]).toEqual([999, 0]);
  world.nodes = ({ epoch }) => (epoch === 999 ? said("INVALID", { field: "epoch" }) : undefined);
  expect(await world.ask(cache)).toMatchObject({ value: "n1" });
});

test("an address that fails is left for the node's next, by later operations, too", async () => {
  const world = new RoutingBench();
  world.addresses.set("n1", ["far:1", "near:1"]);
  const cache = await world.warm();
  world.nodes = ({ address }) => (address === "far:1" ? REFUSED_CONNECTION : undefined);
  await world.run(Promise.all([world.begin(cache), world.begin(cache)]));
  await world.ask(cache);
  expect(world.sent.map(({ address }) => address).join()).toBe("far:1,far:1,near:1,near:1,near:1");
});

test("a range without an owner is waited for, and nothing is sent", async () => {
  const world = new RoutingBench();
  world.commit({ ...LEFT, node: undefined, revision: 11 });
  const cache = await world.open();
  expect(await world.ask(cache)).toMatchObject({ reason: "UNOWNED", advice: "retry" });
  expect(world.lookups.length).toBeLessThan(6 + 20_000 / 500);
  expect(world.sent).toEqual([]);
  world.commit({ ...MOVED, epoch: 12 });
  expect(await world.ask(cache)).toMatchObject({ value: "n2" });
});

test.each([
  ["OVERLOADED", "OVERLOADED", "retry", "notApplied"],
  ["UNCERTAIN", "OVERLOADED", "repeat", "unknown"],
  ["UNCERTAIN", "INVALID", "check", "unknown"],
  ["OVERLOADED", "DENIED", "fail", "notApplied"],
] as const)("after %s and then %s the advice is to %s", async (first, reason, advice, outcome) => {
  const { cache, world } = await warmBench();
  world.nodes = () => said(world.sent.length === 1 ? first : reason);
  expect(await world.ask(cache)).toMatchObject({ reason, advice, outcome });
});

test("an error shows every attempt, and the id by which it is resolved", async () => {
  const { cache, world } = await warmBench();
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? redirect(MOVED) : "hangs");
  const operationId = { clientId: "me", sequence: 7 };
  const error = (await world.ask(cache, "a", { deadlineMs: 2_000, operationId })) as RouteError;
  expect(error.message).toBe(
    "no owner served it within 2000 ms (n1 at n1:1, epoch 10: NOT_OWNER -> n2 at n2:1, epoch 11:" +
      " UNCERTAIN x2): n2:1 did not answer; it may have been applied, retry it only as operation" +
      " me/7",
  );
  expect(error.attempts).toHaveLength(3);
});

test("a repeat that gets nowhere does not say that nothing was done", async () => {
  const { cache, world } = await warmBench();
  world.nodes = () => REFUSED_CONNECTION;
  const given = { deadlineMs: 100, operationId: { clientId: "me", sequence: 1 } };
  expect(await world.ask(cache, "a", given)).toMatchObject({ outcome: "unknown" });
  const first = await world.ask(cache, "a", { ...given, isFirstTry: true });
  expect(first).toMatchObject({ outcome: "notApplied" });
});

test.each([
  ["cancelled", "hangs"],
  ["refused by a stranger at its address", { ...said("INVALID"), isAnswered: false }],
] as const)("a dead owner is left though every operation is %s", async (_, signal) => {
  const { cache, world } = await warmBench();
  world.commit(MOVED);
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? signal : undefined);
  for (let ms = 0; ms < LEASE_MS; ms += 500) {
    const cancel = new AbortController();
    void world.begin(cache, "a", { signal: cancel.signal });
    await world.clock.advance(500);
    cancel.abort();
  }
  expect([cache.peek(A)?.nodeId, world.lookups.length]).toEqual(["n2", 1]);
});

test.each([true, false])("a long attempt at a dead owner is left; watching: %s", async (watch) => {
  const { cache, world } = await warmBench({ watch });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? "hangs" : undefined);
  world.clock.after(LEASE_MS + 900, () => world.commit(MOVED));
  expect((await world.ask(cache, "a", { attemptMs: 8_000 })).tookMs).toBeLessThan(LEASE_MS + 2_000);
});

test("an owner that is slower than an attempt is waited for, and not doubted", async () => {
  const { cache, world } = await warmBench();
  const slowly = cache.withOwner(A, (to) => world.after(1_500).then(() => world.send(to)));
  expect(await world.run(slowly)).toMatchObject({ value: "n1" });
  expect(world.lookups).toEqual([]);
});

test("a directory that is slow is waited for longer", async () => {
  const { cache, world } = await coldBench();
  world.lookupMs = 2_500;
  expect(await world.ask(cache)).toMatchObject({ value: "n1" });
});

test("a key that is too long fails alone", async () => {
  const { cache, world } = await coldBench();
  const both = Promise.all([world.begin(cache, "x".repeat(4_097)), world.begin(cache)]);
  expect(await world.run(both)).toMatchObject([{ reason: "INVALID" }, { value: "n1" }]);
});

test("a read goes to replicas in sync, then to others, then to the owner, and avoids the silent", async () => {
  const world = new RoutingBench();
  const replicas = [
    { nodeId: "n2", inSync: false },
    { nodeId: "n3", inSync: true },
  ];
  const left = record(LEFT);
  world.ranges = [{ ...left, descriptor: { ...left.descriptor, replicas } }, record(RIGHT)];
  const cache = await world.warm();
  const read = async (maxStalenessMs: number): Promise<string> => {
    await world.run(cache.withReplica(A, world.send, { maxStalenessMs }));
    return world.sent
      .splice(0)
      .map((to) => `${to.nodeId}/${to.maxStalenessMs}`)
      .join(" ");
  };
  // Where n3 is, which owns nothing, is found out meanwhile.
  expect([await read(50), await read(50), await read(0)]).toEqual(["n2/50", "n3/50", "n1/0"]);
  world.nodes = ({ nodeId }) => ({ n2: said("TRANSIENT"), n3: REFUSED_CONNECTION })[nodeId];
  expect([await read(50), await read(50)]).toEqual(["n3/50 n2/50 n1/0", "n2/50 n1/0"]);
  await world.clock.advance(LEASE_MS);
  expect(await read(50)).toBe("n3/50 n2/50 n1/0");
});

test("replicas that stay silent are tried again by one read each, and for one second", async () => {
  const world = new RoutingBench();
  const replicas = ["n2", "n3"].map((nodeId) => ({ nodeId, inSync: true }));
  const left = record(LEFT);
  world.ranges = [{ ...left, descriptor: { ...left.descriptor, replicas } }, record(RIGHT)];
  const cache = await world.warm({ watch: true });
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? undefined : "hangs");
  const read = () => cache.withReplica(A, world.send, { maxStalenessMs: 50 });
  await world.run(read());
  await world.clock.advance(LEASE_MS);
  world.sent.length = 0;
  const reads = await world.run(Promise.all(Array.from({ length: 20 }, read)));
  const sent = world.sent.filter(({ nodeId }) => nodeId !== "n1");
  const tries = new Set(sent.map(({ nodeId, operationId }) => `${nodeId}/${operationId.sequence}`));
  expect(tries.size).toBeLessThanOrEqual(3);
  // Each try has one repeat, which a replica that is only slow would answer.
  expect(sent).toHaveLength(2 * tries.size);
  const waitsMs = reads.flatMap(({ failures }) => failures.map(({ elapsedMs }) => elapsedMs));
  expect(Math.max(...waitsMs)).toBe(1_000);
});
