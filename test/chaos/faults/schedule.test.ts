import { expect, test } from "vitest";
import { DISTURBANCES } from "./disturbances.ts";
import { openersOf, scheduleOf } from "./schedule.ts";

const NAMES = DISTURBANCES.map(({ name }) => name);
const SEEDS = Array.from({ length: 50 }, (_, seed) => seed);

test("the same seed gives the same schedule, another one another", () => {
  const of = (seed: number): object => scheduleOf({ seed, durationMs: 60_000, names: NAMES });
  expect(of(7)).toEqual(of(7));
  expect(of(7)).not.toEqual(of(8));
});

test("everything comes once before anything comes again", () => {
  for (const seed of SEEDS) {
    const names = scheduleOf({ seed, durationMs: 120_000, names: NAMES }).map(({ name }) => name);
    expect(names.length).toBeGreaterThan(2 * NAMES.length);
    for (let at = 0; at + NAMES.length <= names.length; at += NAMES.length) {
      expect(new Set(names.slice(at, at + NAMES.length)).size).toBe(NAMES.length);
    }
  }
});

test("what is to come first does, and comes no more often than the others", () => {
  const first = [NAMES[3] ?? "", NAMES[5] ?? ""];
  for (const seed of SEEDS) {
    const steps = scheduleOf({ seed, durationMs: 120_000, names: NAMES, first });
    const names = steps.map(({ name }) => name);
    expect(names[0]).toBe(first[1]);
    expect(names[1]).toBe(first[0]);
    expect(new Set(names.slice(0, NAMES.length)).size).toBe(NAMES.length);
  }
});

test("at most two are under way at once, and all are over in time", () => {
  for (const seed of SEEDS) {
    const steps = scheduleOf({ seed, durationMs: 60_000, names: NAMES });
    for (const { atMs, forMs } of steps) {
      expect(atMs + forMs).toBeLessThanOrEqual(60_000);
      const beside = steps.filter((one) => one.atMs <= atMs && atMs < one.atMs + one.forMs);
      expect(beside.length).toBeLessThanOrEqual(2);
    }
    const overlaps = steps.filter(({ atMs }, at) => {
      const before = steps[at - 1];
      return before !== undefined && atMs < before.atMs + before.forMs;
    });
    expect(overlaps.length).toBeGreaterThan(0);
  }
});

test("half a minute is enough for most of what there is", () => {
  for (const seed of SEEDS) {
    const steps = scheduleOf({ seed, durationMs: 30_000, names: NAMES });
    expect(steps.length).toBeGreaterThanOrEqual(8);
  }
});

test("with one name there is nothing else", () => {
  const steps = scheduleOf({ seed: 3, durationMs: 60_000, names: ["held-up"] });
  expect(new Set(steps.map(({ name }) => name))).toEqual(new Set(["held-up"]));
});

test("any two rounds in a row are opened by all four changes of members", () => {
  const names = DISTURBANCES.filter(({ needsSpare }) => needsSpare).map(({ name }) => name);
  for (const seed of SEEDS) {
    const openers = [...openersOf(names, seed), ...openersOf(names, seed + 1)];
    expect(new Set(openers)).toEqual(new Set(names));
  }
  expect(openersOf(["one"], 7)).toEqual(["one"]);
  expect(openersOf([], 7)).toEqual([]);
});
