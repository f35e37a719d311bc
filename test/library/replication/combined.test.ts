// Faults that meet a split, a full disk, a truncated log or each other.
import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { receiptOf, type RequestContext, type SelfReplicatingStore } from "../../../src/index.ts";
import { bytesOf } from "../../../src/library/replication/range-mover.ts";
import { latch } from "../../kit/virtual/time.ts";
import { MoverWorld, SILENCE } from "./world.ts";

const SAFE = { replicas: 3, minInSync: 2 };
const quiet = (world: MoverWorld) => {
  for (const n of world.nodes.values()) n.on("warning", () => {});
};
const cutRightHalf: MoverWorld["fault"] = ({ request }) =>
  request.kind === "open" && request.span.startKey.length > 0 ? SILENCE : undefined;
const both = (world: MoverWorld, id: string) => (c: RequestContext) => {
  const entries = ["apple", "zebra"].map((k) => ({ key: utf8ToBytes(k), value: utf8ToBytes("1") }));
  world.store(id).write({ namespace: "kv", entries, receipt: receiptOf(c, "done") });
  return "done";
};

test("a split waits for a running write, so that a failover keeps all of it", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  void world
    .node("a")
    .run(await world.claim(), (context) => world.pass(300).then(() => both(world, "a")(context)));
  world.fault = cutRightHalf;
  await world.split("m");
  await world.pass(400);
  await world.kill("a");
  expect(world.contents("b")).toEqual({ apple: "1", zebra: "1" });
});

test("a write that a forced split overtakes is acknowledged only with both halves", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  const { open, opened } = latch();
  const run = world
    .node("a")
    .run(await world.claim(), (context) => opened.then(() => both(world, "a")(context)));
  world.fault = cutRightHalf;
  await world.split("m", true);
  await world.pass(50);
  open();
  expect(await run).toEqual({ ok: true, value: "done" });
  for (const id of "bc") expect(world.contents(id)).toEqual({ apple: "1", zebra: "1" });
});

test("a scan across a split shows no lone write", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  const { open, opened } = latch();
  const run = world
    .node("a")
    .run(await world.claim(), () => opened.then(() => world.contents("a")), { readOnly: true });
  world.fault = cutRightHalf;
  await world.split("m");
  await world.until(() => world.node("a").ranges().length === 2);
  void world.appendAt(
    await world.claim({
      nodeId: "a",
      key: "zebra",
      operationId: "z",
      epoch: (await world.rangeOf("zebra")).epoch,
    }),
    "1",
  );
  await world.until(() => world.contents("a")["zebra"] === "1");
  open();
  await world.pass(50);
  await world.kill("a");
  world.fault = () => undefined;
  const seen = await run;
  expect((await world.read("zebra")).value).toBe(seen.ok ? seen.value["zebra"] : "");
});

test("what a restarted owner acknowledges from a receipt survives a rollback", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  await world.append("apple", "1");
  world.fault = () => SILENCE;
  void world.appendAt(await world.claim({ nodeId: "a", operationId: "two" }), "2");
  await world.until(() => world.contents("a")["apple"] === "12");
  await world.kill("a");
  await world.grant(world.node("b"), "test");
  await world.pass(100);
  const image = world.imageOf("b"); // b has only claimed.
  await world.start("a");
  quiet(world);
  const full = vi.spyOn(world.store("b"), "apply").mockRejectedValue(new Error("ENOSPC"));
  await world.until(async () => (await world.rangeOf()).owner?.nodeId !== "b");
  world.fault = () => undefined;
  await world.pass(3_000);
  // The news that b's store works again takes 3 s to reach the shard.
  const { moves } = world.cadastre.client;
  const [checkIn, late] = [moves.checkIn.bind(moves), world.pass(3_000)];
  vi.spyOn(moves, "checkIn").mockImplementation((...args) => late.then(() => checkIn(...args)));
  full.mockRestore();
  await world.pass(5_000);
  expect(await world.append("apple", "2", { operationId: "two" })).toBe("12");
  await world.pass(5_000);
  await world.inSync(3);
  for (const id of "abc") await world.kill(id);
  await world.startFrom("b", image);
  for (const id of "ca") await world.start(id);
  quiet(world);
  await world.pass(5_000);
  expect((await world.read("apple")).value).toBe("12");
});

test("a self-replicating member that lags by an unacknowledged write takes over", async () => {
  const world = new MoverWorld();
  world.cluster.transfers.intercept = (d) => world.fault(d) ?? d.deliver();
  await world.keyspace({ kind: "range", data: "local", replicas: 2 });
  const at = { a: 7, b: 7 };
  for (const id of ["a", "b"] as const) {
    const mover: SelfReplicatingStore = {
      position: async () => at[id],
      hasReached: async (_, p) => at[id] >= p,
      drop: async () => {},
    };
    await world.start(id, { mover });
  }
  quiet(world);
  await world.grant(world.node("a"));
  await world.inSync(2);
  await world.pass(500);
  let n = 0;
  world.fault = ({ request }) =>
    request.kind === "confirm" && n++ === 0 ? Promise.reject(new Error("reset")) : undefined;
  void world.node("a").run(await world.claim(), () => at.a++);
  await world.pass(150);
  await world.kill("a");
  await world.pass(40_000);
  expect([world.node("b").ranges().length, await world.members()]).toEqual([
    1,
    expect.stringContaining("b"),
  ]);
});

test("reports stop when no request waits", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  world.fault = () => SILENCE;
  await world.appendAt(await world.claim({ nodeId: "a" }), "1");
  await world.pass(30_000);
  const spy = vi.spyOn(world.cadastre.client.moves, "reportCopies");
  await world.pass(30_000);
  expect(spy.mock.calls.length).toBe(0);
});

test("a late duplicate of open does not detach an idle copy for good", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  await world.sent.findLast(({ request }) => request.kind === "open")?.deliver();
  await world.pass(30_000);
  const read = await world
    .node("b")
    .run(await world.claim({ nodeId: "b", maxStalenessMs: 10_000 }), () => 1, { readOnly: true });
  expect([read.ok, await world.findings(true)]).toEqual([true, []]);
});

test("an owner whose disk takes the probe but no data gives way", async () => {
  const world = await MoverWorld.start("abc", SAFE);
  quiet(world);
  vi.spyOn(world.store("a"), "write").mockImplementation(() => {
    throw new Error("ENOSPC");
  });
  const store = world.store("a");
  const apply = store.apply.bind(store);
  store.apply = (changes) =>
    bytesOf(changes) > 4_096 ? Promise.reject(new Error("ENOSPC")) : apply(changes);
  for (let i = 0; i < 4; i++) {
    await world.append("apple", "1").catch(() => {});
    await world.pass(500);
  }
  expect((await world.rangeOf()).owner?.nodeId).toMatch(/^[bc]$/);
});

test("a burst on one range leaves the copies of the others alone", async () => {
  const world = await MoverWorld.start(
    "abc",
    { replicas: 3, splitAt: "cdefghi".split("") },
    20_000,
  );
  for (const k of "cdefghi") await world.append(k, "1");
  // As if the ranges were large: comparing one takes longer than copyTimeoutMs.
  const store = world.store("a");
  const snapshot = store.snapshot.bind(store);
  store.snapshot = async (r, n) => {
    if (r.namespace === "kv") await world.pass(800);
    return snapshot(r, n);
  };
  world.sent.length = 0;
  const claim = await world.claim({ nodeId: "a" });
  for (let i = 0; i < 30; i++)
    void world.appendAt({ ...claim, key: `a${i}`, operationId: `o${i}` }, "x".repeat(500));
  await world.pass(20);
  await Promise.all("cdefghi".split("").map((k) => world.read(k)));
  expect(await Promise.all("cdefghi".split("").map((k) => world.members(k)))).toEqual(
    Array(7).fill("abc"),
  );
});

test("a write does not read the log once for every deleted keyspace", async () => {
  const world = await MoverWorld.start("a");
  for (let i = 0; i < 10; i++) {
    await world.cadastre.client.keyspaces.deleteKeyspace({ keyspace: "kv", force: true } as never);
    await world.pass(8_000);
    await world.keyspace({ kind: "range", data: "local" });
    await world.grant(world.node("a"));
    await world.pass(100);
  }
  await world.pass(6_000);
  const spy = vi.spyOn(world.store("a"), "changes");
  await world.appendAt(await world.claim({ nodeId: "a" }), "1");
  expect(spy.mock.calls.length).toBeLessThan(4);
});

test("a member that is being compared gets level although 1 frame in 8 is lost", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2, minInSync: 2 });
  for (let i = 0; i < 12; i++) await world.append(`big${i}`, "x".repeat(1_100_000));
  const image = world.imageOf("b");
  await world.append("apple", "1");
  for (const id of "ab") await world.kill(id);
  let n = 0;
  world.fault = ({ request }) =>
    request.kind === "compare" && ++n % 8 === 0 ? SILENCE : undefined;
  await world.start("a");
  await world.kill("a"); // The second restart forgets the trail.
  await world.start("a");
  await world.startFrom("b", image);
  await world.pass(15_000);
  expect(world.contents("b")["apple"], `${n} pages compared`).toBe("1");
}, 60_000);

test("a stray write is not acknowledged after one failed undo", async () => {
  const world = await MoverWorld.start("a", { splitAt: ["m"] });
  quiet(world);
  const claim = await world.claim();
  vi.spyOn(world.store("a"), "apply").mockRejectedValueOnce(new Error("EIO"));
  await world.node("a").run(claim, both(world, "a"));
  expect((await world.node("a").run(claim, both(world, "a"))).ok).toBe(false);
});

test("an owner's crash with one write in flight to a cold range keeps its replicas", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3, splitAt: ["b"] }, 20_000);
  await world.append("apple", "1");
  await world.fill(30);
  await world.pass(6_000);
  world.fault = () => SILENCE;
  void world.appendAt(await world.claim({ nodeId: "a" }), "2");
  await world.pass(20);
  await world.kill("a");
  world.fault = () => undefined;
  const store = world.store("a");
  const snapshot = store.snapshot.bind(store);
  store.snapshot = async (r, n) => {
    if (r.namespace === "kv" && n > 1) await world.pass(1_500);
    return snapshot(r, n);
  };
  await world.start("a");
  await world.read("apple");
  expect(await world.members("apple")).toBe("abc");
});

test("a handler without a receipt runs once although the log cannot be read after it", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  const claim = await world.claim();
  let runs = 0;
  const handler = (): void => {
    if (runs++ === 0) vi.spyOn(world.store("a"), "changes").mockRejectedValueOnce(new Error("EIO"));
  };
  await world.node("a").run(claim, handler);
  expect([(await world.node("a").run(claim, handler)).ok, runs]).toEqual([true, 1]);
});
