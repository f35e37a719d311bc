// Hand-overs are asked for (law 40) and paced, with whole servers and real nodes on virtual time.
import { expect, test, vi } from "vitest";
import type { HandOverAsk, HandOverProgress } from "../../../../src/common/wire/api.ts";
import { followerAndLeader } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

/** Node "a" owns everything and "b" has just joined. The test answers a's asks in its place. */
async function answering(state: HandOverProgress["state"] | "mute", partitions = 2) {
  const placed = await VirtualNodes.with([], { partitions });
  await placed.join("a");
  await placed.until({ a: partitions });
  const { ownership } = placed.client;
  const send = ownership.reportReadiness;
  const a = {
    state,
    asks: [] as readonly HandOverAsk[],
    seen: new Map<number, HandOverAsk & { atMs: number }>(),
  };
  vi.spyOn(ownership, "reportReadiness").mockImplementation(async (report, options) => {
    const { state: now } = a;
    if (report.owner.nodeId !== "a") return await send(report, options);
    if (now === "mute") return await new Promise(() => {});
    const handOvers = a.asks.map(({ askId }) => ({ askId, state: now }));
    const answer = await send({ ...report, handOvers }, options);
    a.asks = answer.asks;
    for (const ask of a.asks) a.seen.set(ask.askId, { ...ask, atMs: placed.cluster.clock.nowMs() });
    return { ...answer, asks: [] };
  });
  await placed.join("b");
  await placed.pass(8_000);
  return { placed, a, ownership };
}

test("an ask outlasts the lease, turns mandatory in a drain, and follows a new target", async () => {
  const { a, ownership, placed } = await answering("waiting");
  const { askId, rangeId } = there(a.asks[0]);
  await placed.pass(10_000);
  expect(a.asks).toMatchObject([{ askId, isOptional: true }]);
  expect((await placed.run(ownership.explainRange({ rangeId }))).message).toContain(
    "a was asked to hand it over to b",
  );
  await placed.run(ownership.drainNode({ nodeId: "a" }));
  await placed.join("c");
  await placed.pass(500);
  await placed.run(there(placed.nodes.get("b")).leave());
  await placed.pass(2_000);
  expect(a.asks).toContainEqual(expect.objectContaining({ askId, isOptional: false }));
  expect(await placed.run(ownership.describeNode({ nodeId: "a" }))).toMatchObject({
    rangesMovable: 2,
  });
  a.state = "ready";
  await placed.until({ c: 2 }, 500);
});

test("a range that is put off waits longer each time, and others are tried", async () => {
  const { a, placed } = await answering("putOff");
  await placed.pass(100_000);
  for (const { descriptor } of await placed.ranges()) {
    const times = [...a.seen.values()].flatMap(({ atMs, rangeId }) =>
      rangeId === descriptor.rangeId ? [atMs] : [],
    );
    const gaps = times
      .slice(1)
      .map((atMs, at) => 2 * Math.floor((atMs - there(times[at])) / 2_000));
    expect(gaps).toEqual([2, 4, 8, 16, 30, 30]);
  }
  const { message } = await placed.run(placed.client.keyspaces.getBalancer({ keyspace: "kv" }));
  expect(message).toContain("have put off: 2");
});

test("a pause calls an ask off, a new leader asks anew, and failover does not wait", async () => {
  const { a, placed } = await answering("waiting");
  await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 1_000 }));
  await placed.pass(500);
  expect(a.asks).toEqual([]);
  await placed.pass(3_000);
  placed.cluster.crash(await placed.cluster.leader(SHARD));
  await placed.pass(8_000);
  expect([a.seen.size, a.asks.length]).toEqual([3, 1]);
  await placed.kill("a");
  await placed.until({ b: 2 }, 4_000);
});

test("a node whose reports do not arrive is not balanced, but can be drained", async () => {
  const { ownership, placed } = await answering("mute", 12);
  await placed.pass(10_000);
  expect(placed.counts()).toEqual({ a: 12 });
  await placed.run(ownership.drainNode({ nodeId: "a" }));
  await placed.until({ b: 12 }, 2_000);
});

test("a slow node gets few ranges at a time, and delays no quick one, even in a leave", async () => {
  const placed = await VirtualNodes.with([], { partitions: 60 });
  const a = await placed.join("a");
  await placed.pass(5_000);
  let [queue, waiting, waitingMax] = [Promise.resolve(), 0, 0];
  const prepare: () => unknown = () => {
    waitingMax = Math.max(waitingMax, ++waiting);
    return (queue = queue
      .then(() => new Promise<void>((done) => placed.cluster.clock.after(5_000, done)))
      .then(() => void waiting--));
  };
  (await placed.join("slow")).on("acquired", prepare);
  await placed.join("quick");
  await placed.pass(5_500);
  expect(placed.counts()["quick"]).toBe(20);
  await placed.until({ a: 20, quick: 20, slow: 20 }, 120_000);
  expect(waitingMax).toBeLessThanOrEqual(3);
  expect(placed.events).not.toContain("quick-");
  const startMs = placed.cluster.clock.nowMs();
  const left = a.leave();
  await placed.pass(1_000);
  expect(placed.counts()["quick"]).toBe(30);
  await placed.pass(15_000);
  expect(waitingMax).toBeLessThanOrEqual(3);
  await placed.run(left);
  expect(placed.cluster.clock.nowMs() - startMs).toBeLessThan(20_000);
});

test("a node with 3,000 ranges leaves in seconds", async () => {
  const placed = await VirtualNodes.with([], { partitions: 3_000 });
  const a = await placed.join("a");
  await placed.pass(1_000);
  await placed.join("b");
  const startMs = placed.cluster.clock.nowMs();
  await placed.run(a.leave());
  expect(placed.cluster.clock.nowMs() - startMs).toBeLessThan(3_000);
  await placed.until({ b: 3_000 }, 200);
});

test("nodes that reach only a follower are balanced, and relieved when they are sick", async () => {
  const placed = await VirtualNodes.with([]);
  const { follower } = await followerAndLeader(placed.cluster);
  vi.spyOn(placed.client.ownership, "reportReadiness").mockImplementation(async (report) => {
    const answer = await placed.cluster.at(follower).ownership.reportReadiness(report, WAIT);
    return answer.ok ? answer.value : expect.unreachable(answer.error.message);
  });
  let isHealthy = true;
  await placed.join("a", { isHealthy: () => isHealthy });
  await placed.until({ a: 12 });
  await placed.join("b");
  await placed.until({ a: 6, b: 6 });
  isHealthy = false;
  await placed.until({ b: 12 });
});
