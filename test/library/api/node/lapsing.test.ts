// A node whose answers come too late keeps its leases in the cluster, and can hardly use them.
import { expect, onTestFinished, test } from "vitest";
import { Prng } from "../../../../src/common/base/prng.ts";
import type { SeatEvent } from "../../../../src/library/fence/seat-events.ts";
import { Lapses } from "../../../../src/library/node/life/lapses.ts";
import { FaultyChannels, PERFECT_CHANNELS } from "../../../kit/faults/faulty-channels.ts";
import { MEMORY_ENDPOINT, MemoryServer } from "../../../../src/testing/memory/memory-server.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { clientOf, cadastreOf } from "../../../kit/virtual/clients.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";

const RANGES = 6;
const LONG = { timeout: 120_000 };

async function start(ids: readonly string[]) {
  const world = new VirtualClock();
  const server = new MemoryServer(world, world);
  onTestFinished(() => server.stop());
  const serving = { clock: new ProcessClock(world), services: server.channel().services };
  const trouble = { stepMs: 0, roundTripMs: 0 };
  const channels = new FaultyChannels({
    world,
    prng: Prng.fromSeed(1),
    quality: { ...PERFECT_CHANNELS, slowMs: (id) => (id === "a" ? trouble.roundTripMs / 2 : 0) },
    serverAt: () => serving,
    onBug: (error) => expect.fail(String(error)),
  });
  const joining = ids.map(async (id, at) => {
    const clock = new ProcessClock(world);
    const factory = channels.factory({ name: id, clock });
    const cadastre = cadastreOf(clientOf(clock, [MEMORY_ENDPOINT], factory, { seed: at }), clock);
    await cadastre.ensureKeyspace("kv", { partitions: RANGES, data: "none" });
    const node = await cadastre.join({ id, address: `${id}:80`, keyspaces: ["kv"] });
    const step = (): void => {
      if (trouble.stepMs === 0) world.after(100, step);
      else void clock.block(trouble.stepMs).then(() => world.after(1, step));
    };
    if (id === "a") step();
    return node.on("warning", () => {});
  });
  await world.advance(60_000);
  const nodes = await Promise.all(joining);
  const counts = () => nodes.map((node) => node.ranges().length);
  return { world, trouble, counts };
}

test.each([{ stepMs: 5_000 }, { stepMs: 7_700 }, { stepMs: 9_300 }, { roundTripMs: 9_000 }])(
  "the ranges of a node with %o go to the others, and return after it",
  LONG,
  async (fault) => {
    const { world, trouble, counts } = await start(["a", "b", "c"]);
    expect(counts()).toEqual([2, 2, 2]);
    Object.assign(trouble, fault);
    await world.advance(160_000);
    let seconds = 0;
    for (let looks = 0; looks < 200; looks++) {
      await world.advance(1_000);
      const [, b = 0, c = 0] = counts();
      if (b + c === RANGES) seconds++;
    }
    expect(seconds).toBeGreaterThan(0.75 * 200);
    Object.assign(trouble, { stepMs: 0, roundTripMs: 0 });
    for (let looks = 0; looks < 70 && counts()[0] !== 2; looks++) await world.advance(10_000);
    expect(counts()).toEqual([2, 2, 2]);
  },
);

test("a node that has lost its leases in two pauses gets them back", LONG, async () => {
  const { world, trouble, counts } = await start(["a", "b", "c"]);
  for (let pauses = 0; pauses < 2; pauses++) {
    trouble.stepMs = 9_400;
    await world.advance(200);
    trouble.stepMs = 0;
    await world.advance(15_000);
  }
  await world.advance(60_000);
  expect(counts()).toEqual([2, 2, 2]);
});

test("the only node keeps its ranges, and serves them when it has recovered", LONG, async () => {
  const { world, trouble, counts } = await start(["a"]);
  trouble.stepMs = 7_700;
  await world.advance(120_000);
  trouble.stepMs = 0;
  await world.advance(10_000);
  expect(counts()).toEqual([RANGES]);
});

test.each([
  { tookMs: 3_300, isLapsing: false },
  { tookMs: 3_400, isLapsing: true },
])("after a lapse, answers that take a third of the lease are late: %j", (given) => {
  const lapses = new Lapses(() => 10_000);
  const group = SHARD;
  lapses.onEvent({ kind: "expired", atMs: 0, group, keyspace: "kv" } as SeatEvent);
  for (const atMs of [7_000, 14_000])
    lapses.onEvent({ kind: "renewed", atMs, group, tookMs: given.tookMs } as SeatEvent);
  expect(lapses.isLapsing(group, "kv")).toBe(given.isLapsing);
});
