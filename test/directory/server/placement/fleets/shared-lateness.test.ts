// No node is blamed for lateness that the servers cause, or that most nodes share (law 51).
import { expect, test } from "vitest";
import type { ServerId } from "../../../../../src/common/base/brands.ts";
import { createServerCore } from "../../../../../src/directory/server/process/server-core.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { Site } from "../../../../sim/gray/overload/site.ts";
import { HOLD_MS_MAX } from "../../../../../src/common/base/time/lease-timing.ts";

const LONG = { timeout: 120_000 };

async function calmSite(): Promise<Site> {
  const site = new Site(1, { nodeCount: 6, scale: 1, hasTls: false, periodMs: 100 });
  await site.start(0.01);
  await site.pass(20_000);
  return site;
}

const kindsOf = async (site: Site) => [...new Set((await site.problems()).map((one) => one.kind))];

test.each([
  { what: "whose answers come late", outMs: 4_500, backMs: 4_500 },
  { what: "that hear no answer", outMs: 1, backMs: 1e6 },
])("most nodes $what keep their ranges, and the fleet is named", LONG, async (given) => {
  const site = await calmSite();
  const late = site.nodes.slice(1);
  for (const node of late) Object.assign(node, { outMs: given.outMs, backMs: given.backMs });
  await site.pass(60_000);
  // Such nodes do renew rarely.
  expect((await kindsOf(site)).filter((kind) => kind !== "nodeSilent")).toEqual(["nodesLate"]);
  for (const node of late) {
    Object.assign(node, { outMs: 1, backMs: 1 });
    await site.pass(2_000);
  }
  await site.pass(60_000);
  expect(site.moves).toEqual([]);
  expect(site.servedCount).toBe(site.rangeCount);
  expect(await kindsOf(site)).toEqual([]);
});

test("nodes that keep pausing together get their own ranges back", LONG, async () => {
  const site = await calmSite();
  for (let pauses = 0; pauses < 5; pauses++) {
    for (const { clock } of site.nodes) clock.pause();
    await site.pass(15_000);
    for (const { clock } of site.nodes) {
      clock.resume();
      await site.pass(1_000);
    }
    await site.pass(6_000);
    expect(await kindsOf(site)).toEqual([]);
  }
  expect(site.moves).toEqual([]);
});

test("one node that comes back waits only briefly for the dead", LONG, async () => {
  const site = await calmSite();
  for (const { clock } of site.nodes) clock.pause();
  await site.pass(15_000);
  site.nodes[0]?.clock.resume();
  for (const { clock } of site.nodes.slice(1)) clock.kill();
  // The hold lasts for 5 s more, and then what was left of the leases has to pass (law 59).
  expect(await site.pass(5_000 + 5_500, () => site.servedCount === site.rangeCount)).toBe(true);
});

test(
  "a leader whose commits are slow is named, and expires no lease for a minute",
  LONG,
  async () => {
    let syncMs = 0;
    const world = await VirtualNodes.with(
      ["a", "b"],
      {},
      {
        count: 1,
        coreOf: () => (options) => {
          const { store, timers } = options;
          const submit: typeof store.submit = (step) =>
            store.submit({ ...step, onDurable: () => void timers.after(syncMs, step.onDurable) });
          return createServerCore({ ...options, store: { submit, close: () => store.close() } });
        },
      },
    );
    const shard = world.cluster.core(1 as ServerId).groups.shards.get(SHARD);
    syncMs = 800;
    await world.pass(5_000);
    await world.kill("b");
    await world.pass(30_000);
    expect(shard?.state.sessions.has("b")).toBe(true);
    expect((await world.cli("status")).stdout).toContain("server 1 is behind with its renewals");
    await world.cluster.until(() => shard?.state.sessions.has("b") === false, HOLD_MS_MAX);
    syncMs = 0;
    await world.until({ a: 12 });
    await world.pass(5_000);
    expect((await world.cli("status")).stdout).not.toContain("behind");
  },
);
