import { Metadata, type sendUnaryData } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { claimToHeaders } from "../../../src/library/request/claim.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import {
  type Claim,
  namespaceOf,
  receiptOf,
  type SelfReplicatingStore,
} from "../../../src/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { latch } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld, SILENCE, textOf } from "./world.ts";

/** Two seconds for the data of `fill(40)`. */
const SLOW = { maxBytesPerSecond: 20_000, settleMs: 500 };

test("a range moves under load with every write, and the source drops it only afterwards", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(40);
  const load = world.load(["apple", "big7", "zebra"]);
  const move = await world.startMove("b", { maxBytesPerSecond: 200_000, settleMs: 2_000 });
  await world.reached(move, "settle");
  expect(Object.keys(world.contents("a"))).toHaveLength(42);
  await world.reached(move, "done");
  expect((await load.stop()).slowestMs).toBeLessThan(15);
  expect((await world.read("big39")).nodeId).toBe("b");
  expect(Object.keys(world.contents("b"))).toHaveLength(42);
  expect(world.contents("a")).toEqual({});
});

test("the copy keeps to its rate, in small batches, and reports its progress", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(40);
  const startMs = world.clock.nowMs();
  const move = await world.startMove("b", SLOW);
  await world.pass(1_500);
  const { copiedBytes, totalBytes } = (await world.now(move)).progress;
  expect(totalBytes).toBeGreaterThan(40_000);
  expect(copiedBytes + (await world.now(move)).progress.appliedBytes).toBeGreaterThan(10_000);
  await world.reached(move, "settle");
  const sizes = world.sent.map(({ frame }) => frame.payload.length);
  const bytes = sizes.reduce((sum, size) => sum + size);
  expect(bytes / ((world.clock.nowMs() - startMs) / 1_000)).toBeLessThan(25_000);
  expect(Math.max(...sizes)).toBeLessThan(7_000);
});

test("a copy outlasts a change log that is much shorter than the writes during it", async () => {
  const world = await MoverWorld.start("ac");
  world.stores.set("b", new MemoryStore({ logBytes: 10_000 }));
  await world.start("b");
  await world.pass(200);
  await world.fill(40);
  await world.move("b");
  const load = world.load(["apple"]);
  await world.reached(await world.startMove("c", SLOW), "done");
  await load.stop();
  expect(world.resetsOf("c")).toBe(1);
});

test("a move that the writes outrun stops and says why", async () => {
  const world = await MoverWorld.start("ac");
  world.stores.set("b", new MemoryStore({ logBytes: 10_000 }));
  await world.start("b");
  await world.pass(200);
  await world.fill(40);
  await world.move("b");
  const move = await world.startMove("c", SLOW);
  await world.until(() => Object.keys(world.contents("c")).length > 0);
  await world.fill(40);
  expect((await world.reached(move, "aborted")).reason).toContain("cannot converge");
  await world.until(() => Object.keys(world.contents("c")).length === 0);
});

test("a repeat after two moves and a restart gets the first result and changes nothing", async () => {
  const world = await MoverWorld.start("abc");
  await world.append("apple", "1", { operationId: "first" });
  await world.append("apple", "2");
  await world.move("b");
  await world.move("c");
  await world.kill("c");
  await world.start("c");
  expect(await world.append("apple", "1", { operationId: "first" })).toBe("1");
  expect(world.contents("c")).toEqual({ apple: "12" });
});

test("a request with the old route is forwarded, at most twice, and for a while only", async () => {
  const world = await MoverWorld.start("ab");
  const old = await world.claim({ nodeId: "a" });
  await world.move("b");
  expect(await world.appendAt(old, "1")).toEqual({ ok: true, value: "1" });
  const stale = { error: { reason: "STALE_EPOCH", descriptors: [{ owner: { nodeId: "b" } }] } };
  expect(await world.appendAt({ ...old, operationId: "far", hops: 2 }, "2")).toMatchObject(stale);
  await world.pass(10_000);
  expect(await world.appendAt({ ...old, operationId: "late" }, "3")).toMatchObject(stale);
  expect(world.contents("b")).toEqual({ apple: "1" });
});

test("HTTP requests are forwarded with their body, and answered from receipts", async () => {
  const world = await MoverWorld.start("ab");
  for (const id of "ab") {
    world.node(id).http((context, { url }) => {
      const answer = { status: 201, headers: { "x-node": id }, body: `${url}` };
      const entries = [{ key: context.keyBytes, value: context.body }];
      const receipt = receiptOf(context, answer);
      world.store(id).write({ namespace: namespaceOf(context), entries, receipt });
      return answer;
    });
  }
  const routes = await world.cadastre.routes("kv", { watch: false });
  const put = async (body: string): Promise<unknown[]> => {
    const response = await routes.fetch("k", {
      method: "PUT",
      path: "/p",
      // Once a node has added its hop, this must not make it a proxy's request.
      headers: { "x-forwarded-for": "192.0.2.1" },
      body,
      operationId: body,
    });
    return [response.status, response.headers.get("x-node"), await response.text()];
  };
  expect(await put("one")).toEqual([201, "a", "/p"]);
  await world.move("b");
  expect(await put("two")).toEqual([201, "b", "/p"]);
  expect(await put("one")).toEqual([201, "a", "/p"]);
  expect([world.contents("b"), routes.stats().misroutes]).toEqual([{ k: "two" }, 0]);
});

test("a gRPC method is forwarded by its own stub, with the new claim", async () => {
  const world = await MoverWorld.start("ab");
  const call = (id: string, metadata: Metadata, done: sendUnaryData<string>): never => {
    const method = world.node(id).grpc<string, string>((_, { request }) => `${request} at ${id}`, {
      forward: (to, _request, answered) =>
        call(to.address.replace(":80", ""), to.metadata, (_error, value) =>
          answered(null, value ?? ""),
        ),
    });
    return method(
      { metadata, request: "put", getPath: () => "/Put", getDeadline: () => Infinity } as never,
      done,
    ) as never;
  };
  const old = { ...(await world.claim({ nodeId: "a" })), key: utf8ToBytes("k"), operationId: "op" };
  await world.move("b");
  const metadata = Metadata.fromHttp2Headers(claimToHeaders(old));
  const answer = await new Promise((resolve) =>
    call("a", metadata, (error, value) => resolve(error ?? value)),
  );
  expect(answer).toBe("put at b");
});

test("an operation on keys 300 and 700 is whole across a split at 500 and a move", async () => {
  const world = await MoverWorld.start("ab", { splitAt: ["900"] });
  const unrelated = await world.rangeOf("950");
  const events: unknown[] = [];
  const watching = new AbortController();
  const watched = (async () => {
    const filter = { keyspace: "kv", span: unrelated.span };
    for await (const frame of world.cadastre.client.watch(filter, { signal: watching.signal })) {
      if (frame.kind === "changes") events.push(frame);
    }
  })();
  const both = async (id: string, mark: string, wait?: Promise<void>) => {
    const claims: Claim[] = [];
    for (const key of ["300", "700"]) {
      const { epoch } = await world.rangeOf(key);
      claims.push({ keyspace: "kv", key, epoch, operationId: mark });
    }
    return world.node(id).runAll(claims, async (contexts) => {
      await wait;
      return world.write(id, contexts, mark);
    });
  };
  const { open, opened } = latch();
  const admitted = both("a", "early", opened);
  await world.pass(10);
  await world.split("500");
  const move = await world.startMove("b", { key: "700", settleMs: 500 });
  await world.reached(move, "handOver");
  await world.pass(50);
  const during = both("a", "during");
  await world.pass(200);
  expect((await world.rangeOf("700")).owner?.nodeId).toBe("a");
  open();
  expect(await admitted).toEqual({ ok: true, value: "early" });
  await world.reached(move, "done");
  const refused = [await during, await both("a", "late"), await both("b", "late")];
  expect(refused.map(({ ok }) => ok)).toEqual([false, false, false]);
  expect([world.contents("a"), world.contents("b")]).toEqual([{ 300: "early" }, { 700: "early" }]);
  watching.abort();
  await watched;
  expect([events, await world.rangeOf("950")]).toEqual([[], unrelated]);
});

test("a handler that outlasts the drain aborts the move, because it could still write", async () => {
  const world = await MoverWorld.start("ab");
  await world.kill("a");
  await world.start("a", { drainMs: 200 });
  await world.append("apple", "1");
  await world.pass(200);
  const { open, opened } = latch();
  const stuck = world.node("a").run(await world.claim(), () => opened);
  const { reason } = await world.reached(await world.startMove("b"), "aborted", "cleanup");
  expect(reason).toContain("did not finish in time");
  open();
  expect(await stuck).toMatchObject({ error: { reason: "UNCERTAIN" } });
  expect(await world.append("apple", "2")).toBe("12");
});

test("lost, repeated, late and damaged frames neither corrupt the copy nor restart it", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(40);
  world.fault = ({ deliver, frame }) => {
    const turn = world.sent.length % 12;
    void world
      .pass(150)
      .then(async () => turn !== 0 && world.sent.length < 40 && deliver().catch(() => {}));
    if (turn === 5)
      return deliver({
        ...frame,
        payload: frame.payload.map((byte, at, all) => (at === all.length >> 2 ? byte ^ 1 : byte)),
      });
    return turn === 9 ? deliver().then(() => Promise.reject(new Error("reset"))) : undefined;
  };
  const load = world.load(["apple"], 200);
  await world.reached(await world.startMove("b", { ...SLOW, settleMs: 5_000 }), "settle");
  await load.stop();
  expect({ ...world.contents("b"), apple: "" }).toEqual({ ...world.contents("a"), apple: "" });
  expect(world.resetsOf("b")).toBe(1);
});

test("a copy goes on from where it was after the destination has restarted", async () => {
  const world = await MoverWorld.start("ab");
  await world.fill(40);
  const expected = world.contents("a");
  const move = await world.startMove("b", SLOW);
  await world.until(() => Object.keys(world.contents("b")).length > 20);
  await world.kill("b");
  await world.start("b");
  await world.reached(move, "done");
  expect([world.contents("b"), world.resetsOf("b")]).toEqual([expected, 1]);
});

const STEPS = ["copy", "handOver", "settle"];

test.each(STEPS.flatMap((step) => ["a", "b"].map((victim) => ({ step, victim }))))(
  "node $victim dies for two leases at step $step: one owner has every write",
  async ({ step, victim }) => {
    const world = await MoverWorld.start("ab", { placement: "manual" });
    await world.fill(40);
    const expected = world.contents("a");
    const { open, opened } = latch();
    const holding = world
      .node("a")
      .run(await world.claim(), () => (step === "handOver" ? opened : undefined));
    const move = await world.startMove("b", { ...SLOW, settleMs: 1_000 });
    await world.reached(move, step);
    await world.kill(victim);
    open();
    await holding;
    await world.pass(6_000);
    await world.start(victim);
    await world.reached(move, "done", "aborted");
    const [owner, other] = step === "settle" ? "ba" : "ab";
    if ((await world.rangeOf()).owner === undefined) await world.grant(world.node(there(owner)));
    const { nodeId } = await world.read("big1");
    const loser = nodeId === owner ? other : owner;
    await world.until(() => Object.keys(world.contents(there(loser))).length === 0);
    expect(world.contents(nodeId)).toEqual(expected);
    expect(world.node(there(loser)).ranges()).toEqual([]);
    await world.pass(2_500);
    await world.move(there(loser));
    expect(world.contents(there(loser))).toEqual(expected);
  },
);

test("a destination that falls silent at the hand-over costs a short pause, not the lease", async () => {
  const world = await MoverWorld.start("ab");
  const { epoch } = await world.rangeOf();
  const isClosed = (): boolean => world.node("a").seat.holds()[0]?.kind === "closed";
  world.fault = () => (isClosed() ? SILENCE : undefined);
  const load = world.load(["apple"]);
  await world.reached(await world.startMove("b"), "aborted");
  expect((await load.stop()).slowestMs).toBeLessThan(1_200);
  expect(await world.rangeOf()).toMatchObject({ epoch, owner: { nodeId: "a" } });
});

test("a store that replicates by itself gets the range once it has confirmed H", async () => {
  const world = await MoverWorld.start("a");
  const positions = { a: 7, b: 0 };
  const calls: string[] = [];
  const storeOf = (id: "a" | "b"): SelfReplicatingStore => ({
    position: async () => positions[id],
    hasReached: async (_range, position, from) => from !== id && positions[id] >= position,
    drop: async ({ keyspace }) => void calls.push(`${id} drops ${keyspace}`),
  });
  await world.kill("a");
  for (const id of ["a", "b"] as const) await world.start(id, { mover: storeOf(id) });
  await world.pass(500);
  const { open, opened } = latch();
  const writing = world.node("a").run(await world.claim(), () => opened.then(() => positions.a++));
  const move = await world.startMove("b", { settleMs: 500 });
  await world.pass(500);
  positions.b = 7;
  await world.reached(move, "handOver");
  open();
  await world.pass(200);
  expect((await world.rangeOf()).owner?.nodeId).toBe("a");
  positions.b = 8;
  expect((await world.reached(move, "done")).fencePosition?.offset).toBe(8);
  expect([(await writing).ok, world.node("b").ranges().length]).toEqual([true, 1]);
  expect(calls).toEqual(["a drops kv"]);
});

test("a store that sends a key from outside the range cannot overwrite the neighbour", async () => {
  const world = await MoverWorld.start("ab", { splitAt: ["m"] });
  await world.append("zebra", "1");
  await world.move("b", "zebra");
  const entries = [{ key: utf8ToBytes("zebra"), value: utf8ToBytes("wrong") }];
  world.store("a").snapshot = async () => ({ entries, nextKey: undefined });
  const { reason } = await world.reached(await world.startMove("b"), "aborted");
  expect(reason).toContain("outside the range");
  expect(textOf(world.store("b").get("kv", utf8ToBytes("zebra")))).toBe("1");
});

test("join names what a mover lacks", async () => {
  const world = await MoverWorld.start("a");
  const mover = { snapshot: () => {}, drop: () => {} } as never;
  await expect(world.start("b", { mover })).rejects.toThrow("mover lacks changes, apply, receipt");
});
