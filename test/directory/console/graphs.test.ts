// What the console's graphs measure and keep. Whatever is not known must be a gap.
import { expect, test } from "vitest";
import { pageClock } from "../../../src/directory/console/model/clock.tsx";
import {
  grantRate,
  grantReading,
  requestRate,
  unownedRanges,
} from "../../../src/directory/console/model/measures.tsx";
import {
  currentOf,
  EMPTY_SERIES,
  POINTS_MAX,
  runsOf,
  type Series,
  withSample,
} from "../../../src/directory/console/model/series.tsx";
import type {
  Keyspace,
  KeyspaceList,
  NodeHealth,
} from "../../../src/directory/console/records.tsx";
import { carryingRounder } from "../../../src/directory/health/findings/shard-findings.ts";
import { statusOf } from "./statuses.ts";

function seriesOf(values: readonly (number | undefined)[]): Series {
  return values.reduce((all, value, at) => withSample(all, 2_000 * at, value), EMPTY_SERIES);
}

function valuesOf(series: Series): number[][] {
  return runsOf(series).map((run) => run.map(({ value }) => value));
}

test("a failed poll breaks the line, and leaves no current value", () => {
  expect(valuesOf(seriesOf([1, 2, undefined, 0]))).toEqual([[1, 2], [0]]);
  expect(currentOf(seriesOf([1, undefined]), 2_000)).toBeUndefined();
});

test("a time without polls does the same", () => {
  const series = seriesOf([1, 2]);
  expect([currentOf(series, 4_000), currentOf(series, 60_000)]).toEqual([2, undefined]);
  expect(valuesOf(withSample(series, 60_000, 3))).toEqual([[1, 2], [3]]);
});

test("a day of samples takes bounded memory, and keeps its start, its peak and its gap", () => {
  const day = Array.from({ length: 43_200 }, (_, at) =>
    at === 30_000 ? undefined : at === 777 ? 90 : 5,
  );
  const series = seriesOf(day);
  expect(series.points.length).toBeLessThanOrEqual(POINTS_MAX);
  expect(series.points.length).toBeGreaterThanOrEqual(POINTS_MAX / 2);
  expect(series.points[0]?.atMs).toBeLessThan(series.stepMs);
  expect(valuesOf(series).map((run) => Math.max(...run))).toEqual([90, 5]);
});

test("the page's clock counts a sleep of the machine, and never runs backward", () => {
  let [monotonicMs, wallMs] = [50, 1e12];
  const nowMs = pageClock({ monotonicMs: () => monotonicMs, wallMs: () => wallMs });
  [monotonicMs, wallMs] = [monotonicMs + 1_000, wallMs + 61_000];
  expect(nowMs()).toBe(61_000);
  [monotonicMs, wallMs] = [monotonicMs + 1_000, wallMs - 3_600_000];
  expect(nowMs()).toBe(62_000);
});

function reading(
  atMs: number,
  count: number,
  { sinceRevision = "0", term = "2", tookMs = 0 } = {},
) {
  const answers = [
    statusOf(1, { term, grants: { count: String(count), sinceRevision } }),
    statusOf(1, { group: 2, grants: { count: String(count), sinceRevision: "9" } }),
  ];
  return grantReading(["1", "2"], answers, { startMs: atMs, endMs: atMs + tookMs });
}

test("the rate of grants covers all shards", () => {
  expect(grantRate(reading(0, 10), reading(2_000, 15)).value).toBe(5);
  expect(grantRate(reading(0, 10), reading(2_000, 10)).value).toBe(0);
});

test("the grants that follow a change of leader are counted", () => {
  expect(grantRate(reading(0, 10), reading(2_000, 15, { term: "3" })).value).toBe(5);
});

test.each([
  ["a restart or a snapshot", reading(2_000, 900, { sinceRevision: "40" })],
  ["a counter that fell", reading(2_000, 3)],
  ["a hidden tab", reading(60_000, 15)],
  ["a late answer", reading(2_000, 15, { tookMs: 4_000 })],
  ["a failed poll", undefined],
])("%s gives no rate of grants", (_cause, now) => {
  expect(grantRate(reading(0, 10), now).value).toBeUndefined();
});

test("a shard on an older server gives no count of grants", () => {
  expect(grantReading(["1"], [statusOf(1, {})], { startMs: 0, endMs: 0 })).toBeUndefined();
});

function node(nodeId: string, state: string, rate?: number): NodeHealth {
  return {
    nodeId,
    state,
    copies: "0",
    ...(rate !== undefined && { requestsPerSecond: `${rate}` }),
  };
}

test("the rate of requests needs a report from every running node that owns ranges", () => {
  const known = [node("a", "up", 30), node("b", "unready", 12), node("c", "down")];
  expect(requestRate(known, [])).toEqual({ value: 42 });
  for (const state of ["up", "silent"]) {
    expect(requestRate([...known, node("d", state)], [])).toEqual({ why: "no report from 1 node" });
  }
  const spare = [{ nodeId: "d", rangesOwned: "0" }];
  expect(requestRate([...known, node("d", "up")], spare)).toEqual({ value: 42 });
  expect(requestRate([...known, node("d", "unknown")], spare).value).toBeUndefined();
});

test("the small rates of many nodes are not rounded away, and an idle node stays at zero", () => {
  const round = carryingRounder();
  const healths = Array.from({ length: 600 }, (_, at) => node(`n${at}`, "up", round((at % 2) / 3)));
  expect(requestRate(healths, [])).toEqual({ value: 100 });
  expect(
    requestRate(
      healths.filter((_, at) => at % 2 === 0),
      [],
    ),
  ).toEqual({ value: 0 });
});

test("no report at all is not a rate of zero", () => {
  for (const healths of [undefined, [], [node("a", "down")]]) {
    expect(requestRate(healths, []).value).toBeUndefined();
  }
  expect(requestRate([node("a", "up", 0)], [])).toEqual({ value: 0 });
});

test("unowned ranges are counted only if all keyspaces are", () => {
  const keyspace = { unownedCount: "3", uncounted: false } as Keyspace;
  const list: KeyspaceList = {
    header: { clusterId: "c" },
    keyspaces: [keyspace, keyspace],
    nextPageToken: "",
    unavailableGroups: [],
  };
  expect(unownedRanges(list)).toEqual({ value: 6 });
  const partial = [
    undefined,
    { ...list, nextPageToken: "more" },
    { ...list, unavailableGroups: [2] },
    { ...list, keyspaces: [keyspace, { ...keyspace, uncounted: true }] },
  ];
  for (const one of partial) expect(unownedRanges(one).value).toBeUndefined();
});
