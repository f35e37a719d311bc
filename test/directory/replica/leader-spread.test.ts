/**
 * The planner that spreads leaders: single decisions, and whole clusters of planners that see each
 * other's moves late (decision 0016).
 */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { planTransfer, type SpreadView } from "../../../src/directory/replica/leader-spread.ts";

const SETTLE_MS = 10_000;

interface Shape {
  /** Who leads group 0, 1, ...; 0: nobody that is known. */
  readonly leaders: readonly number[];
  readonly self?: number;
  readonly servers?: number;
  readonly steady?: readonly number[];
  readonly quietMs?: number;
  /** Groups that may move; by default all that are led here, to any other server. */
  readonly movable?: Readonly<Record<number, readonly number[]>>;
}

function view({ leaders, self = 1, servers = 3, ...more }: Shape): SpreadView {
  const others = ids(servers).filter((id) => id !== self);
  const led = [...leaders.keys()].filter((group) => leaders[group] === self);
  const movable = more.movable ?? Object.fromEntries(led.map((group) => [group, others]));
  return {
    self: self as ServerId,
    leaders: new Map(
      leaders.map((leader, group) => [
        group as GroupId,
        leader === 0 ? undefined : (leader as ServerId),
      ]),
    ),
    steady: (more.steady ?? others) as ServerId[],
    quietMs: more.quietMs ?? 10 * SETTLE_MS,
    settleMs: SETTLE_MS,
    movable: new Map(
      Object.entries(movable).map(([group, to]) => [Number(group) as GroupId, to as ServerId[]]),
    ),
  };
}

function ids(servers: number): number[] {
  return Array.from({ length: servers }, (_, at) => at + 1);
}

test("a group goes from who leads two more to who leads least, and the root goes last", () => {
  expect(planTransfer(view({ leaders: [1, 1, 1] }))).toEqual({ group: 2, to: 2 });
  expect(planTransfer(view({ leaders: [1, 1, 1, 2] }))).toEqual({ group: 2, to: 3 });
  expect(planTransfer(view({ leaders: [1, 2, 1] }))).toEqual({ group: 2, to: 3 });
  expect(planTransfer(view({ leaders: [1, 2, 1, 3] }))).toBeUndefined();
  expect(planTransfer(view({ leaders: [1] }))).toBeUndefined();
});

test("nothing moves to a server that is not steady, or lacks the log of every group", () => {
  expect(planTransfer(view({ leaders: [1, 1, 1], steady: [3] }))).toEqual({ group: 2, to: 3 });
  expect(planTransfer(view({ leaders: [1, 1, 1], steady: [] }))).toBeUndefined();
  const movable = { 0: [2, 3], 1: [3], 2: [] };
  expect(planTransfer(view({ leaders: [1, 1, 1], movable }))).toEqual({ group: 0, to: 2 });
  const held = { 1: [3] };
  expect(planTransfer(view({ leaders: [1, 1, 1], movable: held }))).toEqual({ group: 1, to: 3 });
  expect(planTransfer(view({ leaders: [1, 1, 1], movable: {} }))).toBeUndefined();
});

test("nothing moves while a leader is unknown, or so soon after a change", () => {
  expect(planTransfer(view({ leaders: [1, 1, 1, 0] }))).toBeUndefined();
  expect(planTransfer(view({ leaders: [1, 1, 1], quietMs: SETTLE_MS - 1 }))).toBeUndefined();
  expect(planTransfer(view({ leaders: [1, 1, 1], quietMs: SETTLE_MS }))).toBeDefined();
});

test("the fuller server goes first, of equals the one with the smaller number", () => {
  const leaders = [1, 1, 2, 2, 2];
  const at = (self: number, quietMs: number) => planTransfer(view({ leaders, self, quietMs }));
  expect(at(2, SETTLE_MS)).toEqual({ group: 4, to: 3 });
  expect(at(1, 2 * SETTLE_MS - 1)).toBeUndefined();
  expect(at(1, 2 * SETTLE_MS)).toEqual({ group: 1, to: 3 });
  const equals = { leaders: [1, 1, 2, 2], quietMs: SETTLE_MS };
  expect(planTransfer(view({ ...equals, self: 1 }))).toBeDefined();
  expect(planTransfer(view({ ...equals, self: 2 }))).toBeUndefined();
});

// ---- Clusters of planners. Time goes in steps; each server sees leaders as they were some steps
// ago, by its own delay, and counts its quiet time from what it has seen.

const STEP_MS = 2_000;
/**
 * As late as rule 3 can bear: the fuller server hears of a change that late, the next hears of its
 * move a step and as much later, and together that is just a settling time. Heartbeats are faster.
 */
const DELAY_STEPS_MAX = 2;

interface Cluster {
  /** Who leads each group, step by step; the last is the present. */
  readonly history: number[][];
  readonly delays: readonly number[];
  readonly seenAt: number[];
  readonly seen: string[];
  readonly moves: { readonly group: number; readonly from: number; readonly to: number }[];
}

function clusterOf(leaders: readonly number[], delays: readonly number[]): Cluster {
  const history = [[...leaders]];
  return { history, delays, seenAt: delays.map(() => 0), seen: delays.map(() => ""), moves: [] };
}

/** One step of every server; `allowed` says whether a transfer succeeds. */
function step(cluster: Cluster, steady: readonly number[], allowed = true): void {
  const { history, delays, moves } = cluster;
  const now = history.length;
  const present = [...(history.at(-1) ?? [])];
  for (const [at, delay] of delays.entries()) {
    const self = at + 1;
    const seen = history[Math.max(0, now - 1 - delay)] ?? [];
    // A leader knows at once what it leads itself.
    const leaders = seen.map((leader, group) => {
      const own = history.at(-1)?.[group] === self;
      return own ? self : leader === self ? 0 : leader;
    });
    const picture = leaders.join();
    if (picture !== cluster.seen[at]) {
      cluster.seen[at] = picture;
      cluster.seenAt[at] = now;
    }
    const quietMs = (now - (cluster.seenAt[at] ?? 0)) * STEP_MS;
    const others = steady.filter((server) => server !== self);
    const planned = planTransfer(
      view({ leaders, self, servers: delays.length, steady: others, quietMs }),
    );
    if (planned === undefined || !allowed) continue;
    moves.push({ group: planned.group, from: self, to: planned.to });
    present[planned.group] = planned.to;
  }
  history.push(present);
}

function counts(leaders: readonly number[], servers: readonly number[]): number[] {
  return servers.map((server) => leaders.filter((leader) => leader === server).length);
}

const shapes = fc.integer({ min: 2, max: 5 }).chain((servers) =>
  fc.record({
    leaders: fc.array(fc.integer({ min: 1, max: servers }), { minLength: 1, maxLength: 16 }),
    delays: fc.array(fc.integer({ min: 0, max: DELAY_STEPS_MAX }), {
      minLength: servers,
      maxLength: servers,
    }),
  }),
);

/** Enough for the longest run: each move waits a settling time of every server before it. */
function stepsFor(leaders: readonly number[], servers: number): number {
  return (leaders.length + 2) * (servers + 1) * (SETTLE_MS / STEP_MS);
}

test("it ends even, with as few moves as there can be, and no group moves twice", async () => {
  await fc.assert(
    fc.property(shapes, ({ leaders, delays }) => {
      const all = ids(delays.length);
      const cluster = clusterOf(leaders, delays);
      for (let at = 0; at < stepsFor(leaders, all.length); at++) step(cluster, all);
      const end = counts(cluster.history.at(-1) ?? [], all);
      expect(Math.max(...end) - Math.min(...end)).toBeLessThanOrEqual(1);
      const groups = cluster.moves.map(({ group }) => group);
      expect(new Set(groups).size).toBe(groups.length);
      expect(groups).toHaveLength(fewestMoves(counts(leaders, all)));
    }),
    { numRuns: 100 },
  );
});

/** What stands above an even spread, with the larger shares where most is already. */
function fewestMoves(start: readonly number[]): number {
  const total = start.reduce((sum, count) => sum + count, 0);
  const share = Math.floor(total / start.length);
  const larger = total % start.length;
  return start
    .toSorted((a, b) => b - a)
    .reduce((sum, count, at) => sum + Math.max(0, count - share - (at < larger ? 1 : 0)), 0);
}

/** So many steps with one server (or none) unsteady, then a group's new leader; by remainders. */
interface Election {
  readonly steps: number;
  readonly group: number;
  readonly leader: number;
  readonly unsteady: number;
  readonly allowed: boolean;
}

/** The fuller server hears last of an election, and its move must still reach the next in time. */
const LATEST_NEWS: [{ leaders: number[]; delays: number[] }, Election[]] = [
  { leaders: [1, 1, 2, 1, 1, 1], delays: [0, 0, 2, 2] },
  [
    { steps: 1, group: 0, leader: 2, unsteady: 0, allowed: false },
    { steps: 6, group: 1, leader: 3, unsteady: 0, allowed: true },
    { steps: 1, group: 2, leader: 3, unsteady: 0, allowed: false },
    { steps: 1, group: 3, leader: 2, unsteady: 0, allowed: false },
    { steps: 2, group: 1, leader: 3, unsteady: 0, allowed: false },
  ],
];

test("after whatever elections and failures, what everybody knows of is spread move by move", async () => {
  const events = fc.array(
    fc.record<Election>({
      steps: fc.integer({ min: 1, max: 20 }),
      group: fc.nat(),
      leader: fc.nat(),
      unsteady: fc.nat(),
      allowed: fc.boolean(),
    }),
    { maxLength: 8 },
  );
  await fc.assert(
    fc.property(shapes, events, ({ leaders, delays }, changes) => {
      const all = ids(delays.length);
      const cluster = clusterOf(leaders, delays);
      const run = (steps: number, steady: readonly number[], allowed: boolean): void => {
        for (let at = 1; at <= steps; at++) {
          const before = cluster.history.at(-1) ?? [];
          const moved = cluster.moves.length;
          step(cluster, steady, allowed);
          // What was decided on a picture from before an election may be off by that one group.
          if (at <= DELAY_STEPS_MAX + 1) continue;
          const made = cluster.moves.slice(moved);
          expect(made.length).toBeLessThanOrEqual(1);
          for (const { from, to } of made) {
            const [most = 0, least = 0] = counts(before, [from, to]);
            expect(most - least).toBeGreaterThanOrEqual(2);
          }
        }
      };
      for (const { steps, group, leader, unsteady, allowed } of changes) {
        const steady = all.filter((server) => server !== (unsteady % (all.length + 1)) + 1);
        run(steps, steady, allowed);
        // Within the last step: one of its own, in which nobody looks, would add to every delay.
        const present = cluster.history.at(-1) ?? [];
        present[group % present.length] = (leader % all.length) + 1;
      }
      run(stepsFor(leaders, all.length), all, true);
      const end = counts(cluster.history.at(-1) ?? [], all);
      expect(Math.max(...end) - Math.min(...end)).toBeLessThanOrEqual(1);
      const before = cluster.moves.length;
      run(100, all, true);
      expect(cluster.moves).toHaveLength(before);
    }),
    { numRuns: 100, examples: [LATEST_NEWS] },
  );
});
