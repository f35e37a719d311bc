// No piece of a stream leaves before the in-sync copies have the writes that it may show.
import { expect, test } from "vitest";
import type { KeyspaceOptions } from "../../../../../src/index.ts";
import { latch } from "../../../../kit/virtual/time.ts";
import { MoverWorld, SILENCE } from "../../../replication/world.ts";
import { EVENTS, flood, reading, sources, STREAM } from "./source.ts";

const BROKEN = { message: expect.stringContaining("broke off") as unknown };

/** An event stream from the owner "a", which has sent "0". */
async function openStream(ids: string, keyspace: KeyspaceOptions = {}) {
  const world = await MoverWorld.start(ids, { replicas: ids.length, minInSync: 2, ...keyspace });
  const { all, handler } = sources(EVENTS);
  for (const id of ids) {
    world.node(id).on("warning", () => {});
    world.node(id).http(handler);
  }
  const kv = await world.cadastre.routes("kv");
  const seen = reading(await kv.fetch("apple", STREAM));
  all[0].push("0");
  await world.until(() => seen.text === "0");
  /** Writes at the owner, and shows the value in the stream as soon as its store has it. */
  const publish = async (mark: string): Promise<void> => {
    void world.appendAt(await world.claim({ nodeId: "a", operationId: mark }), mark);
    await world.until(() => world.contents("a")["apple"]?.endsWith(mark) === true);
    all[0].push(mark);
  };
  return { all, kv, publish, seen, world };
}

test("a piece waits for a slow copy", async () => {
  const { publish, seen, world } = await openStream("abc");
  const isFast = latch();
  world.fault = (sent) => (sent.to === "c" ? isFast.opened.then(() => sent.deliver()) : undefined);
  await publish("1");
  await world.pass(300);
  expect(world.contents("b")).toEqual({ apple: "1" });
  expect(seen.text).toBe("0");
  isFast.open();
  await world.until(() => seen.text === "01");
  expect(world.contents("c")).toEqual({ apple: "1" });
});

test("the stream goes on once a dead copy has left the in-sync set", async () => {
  const { publish, seen, world } = await openStream("abc");
  world.fault = ({ to }) => (to === "c" ? SILENCE : undefined);
  await publish("1");
  await world.until(() => seen.text === "01");
  expect(await world.members()).toBe("ab");
  expect(seen.end).toBeUndefined();
});

test("the stream breaks without the piece if the dead copy is needed", async () => {
  const { all, publish, seen, world } = await openStream("ab");
  world.fault = () => SILENCE;
  await publish("1");
  await world.until(() => seen.end !== undefined);
  expect(seen).toMatchObject({ text: "0", end: BROKEN });
  expect(all[0].isCancelled).toBe(true);
});

test("a piece that waits for a copy never leaves if the lease is lost meanwhile", async () => {
  const { publish, seen, world } = await openStream("abc");
  const isFast = latch();
  world.fault = (sent) => isFast.opened.then(() => sent.deliver());
  await publish("1");
  await world.ask(world.node("b"), "test");
  await world.until(() => world.node("a").ranges().length === 0);
  isFast.open();
  await world.until(() => seen.end !== undefined);
  expect(seen).toMatchObject({ text: "0", end: BROKEN });
});

test("a hand-over ends an event stream at once, and the next owner has what it showed", async () => {
  const { all, kv, publish, seen, world } = await openStream("abc");
  await publish("1");
  await world.until(() => seen.text === "01");
  const startMs = world.clock.nowMs();
  await world.grant(world.node("b"));
  expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
  await world.until(() => seen.end !== undefined);
  expect(seen.end).toMatchObject({ ...BROKEN, advice: "retry" });
  const next = reading(await kv.fetch("apple", STREAM));
  all[1].push(world.contents("b")["apple"]);
  await world.until(() => next.text !== "");
  expect(next.text).toBe("1");
});

test("a caller that reads nothing holds the source back, and no write", async () => {
  const { kv, world } = await openStream("abc");
  const { body, state } = flood();
  world.node("a").http(() => new Response(body));
  const response = await kv.fetch("apple", STREAM);
  await world.pass(2_000);
  const { pulls } = state;
  expect(await world.append("apple", "1")).toBe("1");
  await world.pass(2_000);
  expect(state.pulls).toBe(pulls);
  await response.body?.cancel();
  await world.until(() => state.isCancelled);
});

test("a stream that may be stale comes from the owner", async () => {
  const { kv, world } = await openStream("abc");
  for (const id of "abc") {
    const { all, handler } = sources({ ...EVENTS, "x-node": id });
    world.node(id).http(() => {
      const response = handler();
      all.at(-1)?.push("0");
      return response;
    });
  }
  await world.pass(3_000);
  const options = { ...STREAM, maxStalenessMs: 10_000, ownerTakesTurn: false, deadlineMs: 500 };
  const response = await kv.fetch("apple", options);
  expect(response.headers.get("x-node")).toBe("a");
  await response.body?.cancel();
});
