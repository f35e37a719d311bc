// What ends a handler's stream, and what waits for it: leases, hand-overs, keys and limits.
import { expect, test, vi } from "vitest";
import { NodeQueue, STREAMS_MAX } from "../../../../../src/library/node/node-queue.ts";
import { RunningRequest } from "../../../../../src/library/node/life/running-requests.ts";
import { Mover } from "../../../../../src/library/replication/mover.ts";
import { VirtualClock } from "../../../../../src/testing/index.ts";
import { latch } from "../../../../kit/virtual/time.ts";
import { LEASE_MS, World } from "../../../../kit/virtual/world.ts";
import { Application } from "../../application.ts";
import { EVENTS, flood, reading, Source, sources, STREAM } from "./source.ts";

const BROKEN = { message: expect.stringContaining("broke off") as unknown };

async function twoNodes(headers = {}, options = {}) {
  const { world, node } = await World.withNode({ drainMs: 2_000 });
  const { all, handler } = sources(headers);
  const next = await world.join("b");
  for (const one of [node, next]) one.on("warning", () => {}).http(handler);
  return { world, node, next, all, kv: await world.cadastre.routes("kv", options) };
}

test("a hand-over does not wait for an event stream, and ends it with an error", async () => {
  const { all, kv, next, world } = await twoNodes(EVENTS);
  const seen = reading(await kv.fetch("k", STREAM));
  const startMs = world.clock.nowMs();
  await world.grant(next);
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
  await world.pass(3_000);
  expect(seen.end).toMatchObject({ ...BROKEN, advice: "retry" });
  expect(all.map(({ isCancelled }) => isCancelled)).toEqual([true]);
});

test.each([
  { method: "GET", headers: {}, endsAtMs: 1_000, end: "complete" },
  { method: "POST", headers: EVENTS, endsAtMs: 1_000, end: "complete" },
  { method: "GET", headers: {}, endsAtMs: 4_000, end: BROKEN },
  { method: "POST", headers: EVENTS, endsAtMs: 4_000, end: BROKEN },
])("a hand-over gives a $method of $endsAtMs ms the drain time", async (row) => {
  const { all, kv, next, world } = await twoNodes(row.headers);
  const seen = reading(await kv.fetch("k", { ...STREAM, method: row.method }));
  world.clock.after(row.endsAtMs, () => all[0].end());
  await world.grant(next);
  await world.pass(4_000);
  expect(seen).toMatchObject({ end: row.end });
  expect(all).toHaveLength(1);
});

test.each(["is taken at once", "is abandoned", "leaves"])("the node %s", async (what) => {
  const { all, kv, next, node, world } = await twoNodes();
  const seen = reading(await kv.fetch("k", STREAM));
  if (what === "is taken at once") await world.grant(next, "a test");
  else await (what === "leaves" ? node.leave() : node.abandon());
  await world.pass(100);
  expect([seen.end, all[0].isCancelled]).toMatchObject([BROKEN, true]);
});

test.each(["a piece", "the end"])("%s is held back once the lease is over", async (what) => {
  const { all, kv, world } = await twoNodes();
  const seen = reading(await kv.fetch("k", STREAM));
  // The lease ends between two timers, so only the check itself can see it.
  const held = vi.spyOn(RunningRequest.prototype, "mayStream", "get").mockReturnValue(false);
  if (what === "a piece") all[0].push("stale");
  else all[0].end();
  await world.until(() => seen.end !== undefined);
  held.mockRestore();
  expect(seen).toMatchObject({ text: "", end: BROKEN });
});

test("a stream outlasts a split, and ends when its own half leaves", async () => {
  const { all, kv, next, world } = await twoNodes(EVENTS);
  const seen = reading(await kv.fetch("k", STREAM));
  await world.split("m");
  all[0].push("after");
  await world.pass(100);
  expect(seen).toEqual({ text: "after" });
  await world.grant(next);
  await world.pass(100);
  expect(seen.end).toMatchObject(BROKEN);
});

test("a body that ends because its signal has aborted is not complete", async () => {
  const { kv, next, node, world } = await twoNodes();
  node.http(({ signal }) => {
    const source = new Source();
    signal.addEventListener("abort", () => source.end());
    return new Response(source.body, { headers: EVENTS });
  });
  const seen = reading(await kv.fetch("k", STREAM));
  await world.split("m");
  // The key stays, but the old range's signal aborts when the other half leaves.
  const { descriptorRevision, epoch, group, rangeId } = await world.rangeOf("z");
  const range = { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  const items = [{ ...range, nodeId: next.id, incarnation: undefined }];
  await world.cadastre.client.ownership.grant({ group, items, onlyUnowned: false, handOver: true });
  await world.until(() => seen.end !== undefined);
  expect(seen.end).toMatchObject(BROKEN);
});

test.each([true, false])("a frozen owner's stream ends (watch: %s)", async (watch) => {
  const { kv, node, world } = await twoNodes({}, { watch });
  const seen = reading(await kv.fetch("k", STREAM));
  await world.pass(3 * LEASE_MS);
  expect(seen.end).toBeUndefined();
  expect(kv.stats().lookups).toBeLessThanOrEqual(watch ? 0 : 7);
  const cut = vi.spyOn(RunningRequest.prototype, "cutStream").mockImplementation(() => {});
  await node.abandon();
  await world.pass(2 * LEASE_MS + 2_000);
  cut.mockRestore();
  expect(String(seen.end)).toContain("fell silent and lost the range");
});

test("a slow reader gets all of a complete response, although its range has moved", async () => {
  const { all, kv, next, world } = await twoNodes();
  const response = await kv.fetch("k", STREAM);
  for (let count = 0; count < 8; count++) {
    all[0].push(Buffer.alloc(65_536));
    await world.pass(10);
  }
  all[0].end();
  await world.grant(next);
  await world.pass(4_000);
  expect((await response.arrayBuffer()).byteLength).toBe(8 * 65_536);
});

test.each([
  { method: "POST", headers: EVENTS, runs: 1 },
  { method: "GET", headers: {}, runs: 1 },
  { method: "GET", headers: EVENTS, runs: 2 },
])("with serial, a $method of $headers lets $runs run", async ({ headers, method, runs }) => {
  const { world, node } = await World.withNode();
  const { all, handler } = sources(headers);
  node.http(handler, { serial: true });
  const kv = await world.cadastre.routes("kv");
  await kv.fetch("k", { ...STREAM, method });
  const second = kv.fetch("k", { ...STREAM, method });
  await world.pass(2_000);
  expect(all).toHaveLength(runs);
  all[0].end();
  await second;
});

test("a serial write that is cancelled keeps its key until its source has stopped", async () => {
  const { world, node } = await World.withNode();
  let count = 0;
  async function* increment() {
    yield Buffer.from("begun");
    const before = count;
    await world.pass(1_000);
    count = before + 1;
    yield Buffer.from("done");
  }
  node.http(() => new Response(increment()), { serial: true });
  const kv = await world.cadastre.routes("kv");
  const first = await kv.fetch("k", { ...STREAM, method: "POST" });
  await world.pass(100);
  await first.body?.cancel();
  await (await kv.fetch("k", { ...STREAM, method: "POST" })).text();
  expect(count).toBe(2);
});

test("a range is flushed only when the source of a cancelled write has stopped", async () => {
  const { kv, next, node, world } = await twoNodes();
  const log: string[] = [];
  async function* work() {
    await world.pass(1_000);
    log.push("written");
    yield Buffer.from("done");
  }
  node.on("releasing", () => void log.push("releasing")).http(() => new Response(work()));
  await (await kv.fetch("k", { ...STREAM, method: "POST" })).body?.cancel();
  await world.grant(next);
  expect(log).toEqual(["written", "releasing"]);
});

test.each([true, false])("a caller that reads nothing is cut (serial: %s)", async (serial) => {
  const { world, node } = await World.withNode();
  const { state, body } = flood();
  const warnings: string[] = [];
  node.on("warning", ({ message }) => warnings.push(message));
  node.http(() => new Response(body), { serial });
  await (await world.cadastre.routes("kv")).fetch("k", STREAM);
  await world.pass(9_000);
  expect(state.isCancelled).toBe(false);
  await world.pass(3_000);
  expect([state.isCancelled, warnings.length]).toEqual([serial, Number(serial)]);
});

test.each([
  { headers: {}, isRefused: true },
  { headers: EVENTS, isRefused: false },
])("a stream of $headers keeps its place in maxInFlight: $isRefused", async (row) => {
  const { world, node } = await World.withNode({ maxInFlight: 1 });
  const { all, handler } = sources(row.headers);
  node.http(handler);
  const kv = await world.cadastre.routes("kv");
  await kv.fetch("a", STREAM);
  const second = kv.fetch("b", STREAM);
  await world.pass(2_000);
  expect(all).toHaveLength(row.isRefused ? 1 : 2);
  all[0].end();
  await second;
});

test("the limit on open streams holds from both sides, before the handler runs", async () => {
  const clock = new VirtualClock();
  const queue = new NodeQueue({ clock, timers: clock, preparingSinceMs: () => undefined });
  const [endFirst] = Array.from({ length: STREAMS_MAX }, () => queue.countStream(true));
  const refusal = queue.streamRefusal();
  endFirst();
  expect([refusal?.reason, queue.streamRefusal()]).toEqual(["OVERLOADED", undefined]);
  const { all, kv } = await twoNodes();
  const full = vi.spyOn(NodeQueue.prototype, "streamRefusal").mockReturnValue(refusal);
  await expect(kv.fetch("k", { ...STREAM, deadlineMs: 500 })).rejects.toThrow("streams are open");
  full.mockRestore();
  expect(all).toEqual([]);
});

test.each([
  { replicas: 1, method: "GET", isStreamed: true },
  { replicas: 1, method: "PUT", isStreamed: false },
  { replicas: 2, method: "GET", isStreamed: true },
  { replicas: 2, method: "PUT", isStreamed: false },
])("with a mover and $replicas copies, a $method is streamed: $isStreamed", async (row) => {
  const app = await Application.start({ data: "local", replicas: row.replicas });
  const { all, handler } = sources();
  for (const id of "ab") (await app.add(id)).http(handler);
  await app.until(() => [...app.nodes.values()].some((node) => node.ranges().length > 0));
  const kv = await app.cadastre.routes("kv");
  let response: Response | undefined;
  const options = { ...STREAM, method: row.method };
  void kv.fetch("k", options).then((one) => (response = one));
  await app.until(() => all.length > 0);
  all[0].push("data");
  await app.pass(500);
  expect(response !== undefined).toBe(row.isStreamed);
  all[0].end();
  await app.until(() => response !== undefined);
  expect(await response?.text()).toBe("data");
});

test("a piece is held back if the copy that a move has made cannot confirm it", async () => {
  const app = await Application.start({ data: "local" });
  const { all, handler } = sources();
  (await app.add("a")).http(handler);
  const seen = reading(await (await app.cadastre.routes("kv")).fetch("k", STREAM));
  const confirmed = vi.spyOn(Mover.prototype, "replicate").mockResolvedValue(false);
  all[0].push("unconfirmed");
  await app.until(() => seen.end !== undefined);
  confirmed.mockRestore();
  expect(seen).toMatchObject({ text: "", end: BROKEN });
});

test("a stream that is returned after its range has left is cancelled at once", async () => {
  const { all, kv, next, node, world } = await twoNodes();
  const late = new Source();
  const isReturned = latch();
  node.http(async () => (await isReturned.opened, new Response(late.body)));
  const response = kv.fetch("k", STREAM);
  await world.pass(100);
  await world.grant(next);
  isReturned.open();
  await world.pass(50);
  expect(late.isCancelled).toBe(true);
  await response;
  expect(all).toHaveLength(1);
});
