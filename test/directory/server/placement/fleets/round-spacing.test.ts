// How the planner leaves time for the renewals of a large fleet (decision 0147), on virtual time.
import { expect, test, vi } from "vitest";
import { Agenda } from "../../../../../src/directory/balancer/view/agenda/agenda.ts";
import { Blame } from "../../../../../src/directory/balancer/observe/blame/blame.ts";
import { TUNING } from "../../../../../src/directory/balancer/tuning.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { there } from "../../../../kit/there.ts";

const LONG = { timeout: 120_000 };

/** A fleet on one server, and a map that nobody places. */
async function fleetOf(count: number) {
  const placed = new VirtualNodes({ count: 1 });
  for (let at = 0; at < count; at++) await placed.join(`n${at}`);
  await placed.create({ partitions: 4_000, leaseMs: 10_000, placement: "manual" });
  await placed.pass(10_000);
  const { groups } = placed.cluster.core(await placed.cluster.leader(SHARD));
  return { groups, placed };
}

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
