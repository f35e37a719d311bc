// How the planner leaves time for the renewals of a large fleet (decision 0113), on virtual time.
import { expect, test, vi } from "vitest";
import { Agenda } from "../../../../../src/directory/balancer/view/agenda/agenda.ts";
import {
  LateNodes,
  PAUSE_MS_MAX,
} from "../../../../../src/directory/balancer/view/agenda/late-nodes.ts";
import { Blame } from "../../../../../src/directory/balancer/observe/blame/blame.ts";
import { TUNING } from "../../../../../src/directory/balancer/tuning.ts";
import { Executor } from "../../../../../src/directory/server/features/placement/executor.ts";
import { localError } from "../../../../../src/library/client/errors.ts";
import { SHARD } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { pass } from "../../../../kit/virtual/time.ts";
import { there } from "../../../../kit/there.ts";

const LONG = { timeout: 120_000 };
const RANGES = 4_000;

/** A fleet on one server, and a map that nobody places yet. */
async function fleetOf(count: number, capacityOf = (_at: number) => 1) {
  const placed = new VirtualNodes({ count: 1 });
  for (let at = 0; at < count; at++) await placed.join(`n${at}`, { capacity: capacityOf(at) });
  await placed.create({ partitions: RANGES, leaseMs: 10_000, placement: "manual" });
  await placed.pass(10_000);
  const { groups } = placed.cluster.core(await placed.cluster.leader(SHARD));
  const { keyspaces, sessions } = there(groups.shards.get(SHARD)).state;
  const keyspace = there(keyspaces.toValues()[0]);
  const place = () =>
    placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  return { groups, place, placed, sessions, ownedCount: () => RANGES - keyspace.unownedCount };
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

test("paced grants wait while many renewals are late, and go on soon after", LONG, async () => {
  const { ownedCount, place, placed } = await fleetOf(150);
  const renewals = makeLate(placed, 80);
  await placed.pass(20_000);
  await place();
  await placed.pass(20_000);
  expect(ownedCount()).toBe(0);
  renewals.mockRestore();
  await placed.cluster.until(() => ownedCount() === RANGES, 16_000);
});

test("nodes that keep losing their sessions are late too", LONG, async () => {
  const { ownedCount, place, placed, sessions } = await fleetOf(150);
  const { ownership } = placed.client;
  const renew = ownership.renew.bind(ownership);
  const { clock } = placed.cluster;
  const startMs = clock.nowMs();
  // One node after another begins to have its renewals arrive when its session has ended.
  vi.spyOn(ownership, "renew").mockImplementation(async (request, options) => {
    const { nodeId } = request.owner;
    const at = Number(nodeId.slice(1));
    if (at >= 120 || clock.nowMs() < startMs + 85 * at) return renew(request, options);
    while (sessions.has(nodeId)) await pass(clock, 100);
    throw localError("NO_SESSION", "ended");
  });
  await placed.pass(30_000);
  await place();
  await placed.pass(10_000);
  expect(ownedCount()).toBe(0);
});

test("after an outage, grants wait until the nodes have stopped returning", LONG, async () => {
  const { ownedCount, place, placed, sessions } = await fleetOf(150);
  const { ownership } = placed.client;
  const { clock } = placed.cluster;
  const [renew, open] = [ownership.renew.bind(ownership), ownership.openSession.bind(ownership)];
  const backMs = clock.nowMs() + 15_000;
  vi.spyOn(ownership, "renew").mockImplementation(async (...args) => {
    if (clock.nowMs() < backMs - 2_000) await pass(clock, backMs - 2_000 - clock.nowMs());
    return renew(...args);
  });
  // They return in threes, five times a second.
  vi.spyOn(ownership, "openSession").mockImplementation(async (request, options) => {
    const turn = Math.floor(Number(request.owner.nodeId.slice(1)) / 3);
    await pass(clock, Math.max(0, backMs + 200 * turn - clock.nowMs()));
    return open(request, { ...options, deadlineMs: 5_000 });
  });
  await placed.pass(14_000);
  expect(sessions.size).toBe(0);
  await place();
  await placed.cluster.until(() => ownedCount() > 0, 20_000);
  expect(sessions.size).toBe(150);
});

test("nodes that stay late hold grants up for a minute at most", LONG, async () => {
  const { ownedCount, place, placed } = await fleetOf(150);
  makeLate(placed, 80);
  await placed.pass(20_000);
  await place();
  await placed.pass(PAUSE_MS_MAX - 1_000);
  expect(ownedCount()).toBe(0);
  await placed.cluster.until(() => ownedCount() > 0, 2_000);
});

test("grants never pause in a fleet of 100 nodes", LONG, async () => {
  const { ownedCount, place, placed } = await fleetOf(100);
  makeLate(placed, 50);
  await placed.pass(20_000);
  await place();
  await placed.cluster.until(() => ownedCount() > 0, 300);
});

test("a lull in the lateness does not begin another minute of pauses", () => {
  const late = new LateNodes();
  const ids = ["a", "b", "c"];
  const sessions = new Map(ids.map((id) => [id, { nodeId: id, incarnation: 1 }]));
  const pausedAt: number[] = [];
  for (let second = 0; second < 130; second++) {
    const source = {
      nowMs: 1_000 * second,
      shard: { sessions },
      observations: { ageMs: () => 1e6 },
    };
    late.note(source, second % 7 === 0 ? [] : ids);
    if (late.pausesGrants(source)) pausedAt.push(second);
  }
  expect(pausedAt.filter((second) => second > 57 && second < 122)).toEqual([58, 59, 60, 121]);
});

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

test.each(["two are late", "many have died", "many have restarted"])(
  "grants do not wait if %s",
  LONG,
  async (what) => {
    const { ownedCount, place, placed } = await fleetOf(150);
    if (what === "two are late") makeLate(placed, 2);
    else for (let at = 0; at < 40; at++) await placed.kill(`n${at}`);
    await placed.pass(what === "two are late" ? 20_000 : 7_500);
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
