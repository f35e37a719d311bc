// How the planner leaves time for the renewals of a large fleet (decision 0113), on virtual time.
import { expect, test, vi } from "vitest";
import { Agenda } from "../../../../src/directory/balancer/agenda/agenda.ts";
import { Blame } from "../../../../src/directory/balancer/blame/blame.ts";
import { TUNING } from "../../../../src/directory/balancer/types.ts";
import { Executor } from "../../../../src/directory/server/features/placement/executor.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { there } from "../../../there.ts";

const LONG = { timeout: 120_000 };
const RANGES = 4_000;

/** A fleet on one server, and a map that nobody places yet. */
async function fleetOf(count: number, capacityOf = (_at: number) => 1) {
  const placed = new VirtualNodes({ count: 1 });
  for (let at = 0; at < count; at++) await placed.join(`n${at}`, { capacity: capacityOf(at) });
  await placed.create({ partitions: RANGES, leaseMs: 10_000, placement: "manual" });
  await placed.pass(10_000);
  const { groups } = placed.cluster.core(await placed.cluster.leader(SHARD));
  const { keyspaces } = there(groups.shards.get(SHARD)).state;
  const keyspace = there(keyspaces.toValues()[0]);
  const place = () =>
    placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  return { groups, place, placed, ownedCount: () => RANGES - keyspace.unownedCount };
}

/** The renewals of the first nodes arrive 8 s apart, each node's at its own moment. */
function makeLate({ client: { ownership }, cluster: { clock } }: VirtualNodes, count: number) {
  const renew = ownership.renew.bind(ownership);
  return vi.spyOn(ownership, "renew").mockImplementation(async (request, options) => {
    const at = Number(request.owner.nodeId.slice(1));
    if (at < count) await pass(clock, 8_000 - ((clock.nowMs() + (8_000 * at) / count) % 8_000));
    return renew(request, options);
  });
}

test.each([
  { unowned: 700, isPaced: false },
  { unowned: 900, isPaced: true },
])("among 250 nodes, more than 800 grants are paced: %j", LONG, async (given) => {
  const { placed } = await fleetOf(250);
  const starts = vi.spyOn(Executor.prototype, "start");
  await placed.create({ partitions: given.unowned, leaseMs: 10_000 }, "more");
  await placed.pass(500);
  const steps = there(starts.mock.calls.find(([, { length }]) => length > 0))[1];
  starts.mockRestore();
  const nodeIds = steps.flatMap((step) =>
    step.kind === "merge" || step.kind === "split" ? [] : step.toNodeId,
  );
  expect(new Set(nodeIds).size).toBe(given.isPaced ? 16 : 250);
});

test("a paced plan has 1,000 grants among 250 nodes too", LONG, async () => {
  const { placed } = await fleetOf(250, (at) => (at < 20 ? 10 : 1));
  const starts = vi.spyOn(Executor.prototype, "start");
  await placed.create({ partitions: 10_000, leaseMs: 10_000 }, "more");
  await placed.pass(300);
  const counts = starts.mock.calls.map(([, { length }]) => length);
  starts.mockRestore();
  expect(Math.max(...counts)).toBe(TUNING.grantsMax);
});

test.each(["many are late", "many have died", "many have restarted"])(
  "grants do not wait if %s",
  LONG,
  async (what) => {
    const { ownedCount, place, placed } = await fleetOf(150);
    if (what === "many are late") makeLate(placed, 80);
    else for (let at = 0; at < 40; at++) await placed.kill(`n${at}`);
    await placed.pass(what === "many are late" ? 20_000 : 7_500);
    if (what === "many have restarted") for (let at = 0; at < 40; at++) await placed.join(`n${at}`);
    await place();
    await placed.cluster.until(() => ownedCount() > 0, 300);
  },
);

test.each([
  { count: TUNING.unspacedSessionsMax, looksMin: 35, looksMax: 45 },
  { count: TUNING.unspacedSessionsMax + 1, looksMin: 10, looksMax: 20 },
])("the processes of a large idle fleet are read less often: %j", LONG, async (given) => {
  const { placed } = await fleetOf(given.count);
  const looks = vi.spyOn(Blame.prototype, "observe");
  await placed.pass(10_000);
  expect(looks.mock.calls.length).toBeGreaterThanOrEqual(given.looksMin);
  expect(looks.mock.calls.length).toBeLessThanOrEqual(given.looksMax);
  looks.mockRestore();
});

test.each([
  { count: TUNING.unspacedSessionsMax, roundMs: 150, gapMs: 250 },
  { count: TUNING.unspacedSessionsMax + 1, roundMs: 150, gapMs: 750 },
  { count: TUNING.unspacedSessionsMax + 1, roundMs: 400, gapMs: 1_000 },
])("a slow round in a large fleet is followed by a longer rest: %j", LONG, async (given) => {
  const { groups, placed } = await fleetOf(given.count);
  const nowMs = groups.clock.nowMs.bind(groups.clock);
  const startsMs: number[] = [];
  // The clock stands still within a round, so only the readings of that round show its length.
  const rounds = vi.spyOn(Agenda.prototype, "open");
  const clock = vi.spyOn(groups.clock, "nowMs").mockImplementation(() => {
    const isNew = rounds.mock.calls.length > startsMs.length;
    if (isNew) queueMicrotask(() => (startsMs[rounds.mock.calls.length - 1] = nowMs()));
    return nowMs() + (isNew ? given.roundMs : 0);
  });
  await placed.pass(4_000);
  clock.mockRestore();
  rounds.mockRestore();
  const gapMs = there(startsMs[2]) - there(startsMs[1]);
  expect(gapMs).toBeGreaterThanOrEqual(given.gapMs);
  expect(gapMs).toBeLessThanOrEqual(given.gapMs + 100);
});
