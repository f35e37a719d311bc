// One key cannot take all the places of a node that serves other keys too.
import { expect, test } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import { OTHER_KEYS_MS } from "../../../../src/library/fence/guard/request-queue.ts";
import { NodeQueue } from "../../../../src/library/node/node-queue.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";

const PLACES = 64;
/** The first count that is over seven times the places left. */
const SHARE = 57;

/** Requests for the key "noisy" never end. */
async function floodedNode() {
  const { node, world } = await World.withNode({ maxInFlight: PLACES });
  const routes = await world.cadastre.routes("kv");
  const never = latch();
  const noisy = { running: 0 };
  node.http(async ({ key }) => {
    if (key !== "noisy") return "done";
    noisy.running++;
    return await never.opened.then(() => "done");
  });
  const flood = async (): Promise<void> => {
    const options = { method: "POST", deadlineMs: 3 * OTHER_KEYS_MS };
    for (let at = 0; at < 2 * PLACES; at++) routes.request("noisy", options).catch(() => {});
    await world.pass(3_000);
  };
  const ask = async (): Promise<string> => String((await routes.request("quiet")).body);
  return { ask, flood, noisy, world };
}

test("a busy key leaves an eighth, and another key is answered at once", async () => {
  const { ask, flood, noisy, world } = await floodedNode();
  await ask();
  await flood();
  expect(noisy.running).toBe(SHARE);
  const startMs = world.clock.nowMs();
  expect(await ask()).toBe("done");
  expect(world.clock.nowMs() - startMs).toBeLessThan(100);
});

test("a service with one key can use all places", async () => {
  const { flood, noisy } = await floodedNode();
  await flood();
  expect(noisy.running).toBe(PLACES);
});

test("so can one whose other keys have been silent for a minute", async () => {
  const { ask, flood, noisy, world } = await floodedNode();
  await ask();
  await world.pass(OTHER_KEYS_MS);
  await flood();
  expect(noisy.running).toBe(PLACES);
});

function queueOf(maxInFlight?: number) {
  const clock = { nowMs: () => 0 as never };
  const timers = { after: () => () => {}, soon: () => {}, afterReading: () => {} };
  const queue = new NodeQueue({ clock, timers, maxInFlight, preparingSinceMs: () => undefined });
  /** Starts requests that run until `end`, and says how many were admitted. */
  const start = (count: number, key: string, operation?: string) => {
    const { open, opened } = latch();
    let admitted = 0;
    const work = () => {
      admitted++;
      return opened.then(() => ok(0));
    };
    for (let at = 0; at < count; at++) void queue.run(work, {}, operation, key);
    const end = async (): Promise<void> => {
      open();
      await new VirtualClock().settle();
    };
    return { admitted, end };
  };
  return { queue, start };
}

test("a key that a full node has rejected gets room as requests end", async () => {
  const { start } = queueOf(PLACES);
  const first = start(PLACES, "noisy");
  expect(start(1, "quiet").admitted).toBe(0);
  await first.end();
  expect([start(PLACES, "noisy").admitted, start(1, "quiet").admitted]).toEqual([SHARE, 1]);
});

test("a repeat is not held against its key", () => {
  const { start } = queueOf(PLACES);
  start(1, "quiet");
  start(5, "noisy", "operation");
  expect(start(PLACES, "noisy").admitted).toBe(SHARE - 2);
  expect(start(4, "noisy", "operation").admitted).toBe(4);
});

test("long polls are not held against their key", async () => {
  const { queue, start } = queueOf();
  await start(1, "quiet").end();
  const polls = start(2_000, "room");
  const ends = Array.from({ length: polls.admitted }, () => queue.exemptLongPoll("room"));
  const others = start(2_000, "room");
  expect([polls.admitted, others.admitted]).toEqual([897, 897]);
  for (const end of ends) end?.();
  await Promise.all([polls.end(), others.end()]);
  expect(start(2_000, "room").admitted).toBe(897);
});
