// The one rule for steps that do not help, and its count of aborted moves.
import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { FailedMoves } from "../../../src/directory/balancer/observe/failed-moves.ts";
import { waitAfter } from "../../../src/common/base/time/step-waits.ts";
import { Setbacks } from "../../../src/directory/balancer/observe/setbacks.ts";

const HOUR = 3_600_000;
const RANGE = { rangeId: "r", ...WHOLE_SPAN };

test("a wait covers fifteen times the cost, up to ten minutes or the age of the row", () => {
  const minutes = (costMs: number, ageMs: number) =>
    waitAfter("move", { count: 1, costMs, ageMs }) / 60_000;
  expect([minutes(4_000, 0), minutes(HOUR, 0), minutes(HOUR, HOUR)]).toEqual([1, 10, 60]);
});

test("a row is forgotten an hour after its wait, and the oldest of too many at once", () => {
  const setbacks = new Setbacks("split");
  for (let at = 0; at <= 10_000; at++) setbacks.note(String(at), {}, 0);
  expect([setbacks.of("0"), setbacks.of("1")?.untilMs]).toEqual([undefined, 120_000]);
  setbacks.prune(HOUR + 119_999);
  expect([...setbacks.entries()]).toHaveLength(10_000);
  setbacks.prune(HOUR + 120_000);
  expect([...setbacks.entries()]).toEqual([]);
});

function shardOf() {
  const failed = new FailedMoves();
  let revision = 0;
  const show = (timeMs: number, list: "active" | "finished", ...shown: { moveId: number }[]) => {
    const entries = new Map(shown.map((move) => [move.moveId, move]));
    const active = Object.assign(new Map(), { toValues: () => (list === "active" ? shown : []) });
    const moves = { active, finished: list === "finished" ? entries : new Map() };
    for (let looks = 0; looks < 2; looks++)
      failed.observe({ revision: ++revision, timeMs, moves } as never);
  };
  const move = (moveId: number, step: string, more = {}) => {
    return { ...RANGE, moveId, step, toNodeId: "b", startedMs: 0, untilMs: 0, ...more };
  };
  return { failed, show, move };
}

test("the wait of moves doubles up to ten minutes, and ends with a success", () => {
  const { failed, move, show } = shardOf();
  let moveId = 0;
  const secondsAfter = (step: string): number => {
    show(0, "finished", move(++moveId, step));
    return (failed.of(RANGE as never)?.untilMs ?? 0) / 1_000;
  };
  const seconds = Array.from({ length: 11 }, () => secondsAfter("aborted"));
  expect(seconds).toEqual([2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600]);
  expect([secondsAfter("done"), secondsAfter("aborted")]).toEqual([0, 2]);
  show(2 * HOUR, "finished");
  expect([...failed.byRange.entries(), ...failed.byTarget.entries()]).toEqual([]);
});

test("the time for which a move has stopped its range is its cost", () => {
  const { failed, move, show } = shardOf();
  show(0, "active", move(1, "copy"));
  show(50_000, "active", move(1, "handOver"));
  show(56_000, "finished", move(1, "aborted", { untilMs: 56_000 }));
  expect(failed.of(RANGE as never)).toMatchObject({ costMs: 6_000, untilMs: 146_000 });
});

test("moves to one node that ran side by side are one setback", () => {
  const { failed, move, show } = shardOf();
  const aborted = (moveId: number, startedMs: number) =>
    move(moveId, "aborted", { rangeId: `r${moveId}`, startedMs, untilMs: startedMs + 1_000 });
  show(1_000, "finished", aborted(1, 0), aborted(2, 0), aborted(3, 500));
  expect(failed.byTarget.of("b")?.count).toBe(1);
  show(5_000, "finished", aborted(4, 4_000));
  expect(failed.byTarget.of("b")?.count).toBe(2);
});
