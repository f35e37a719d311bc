/**
 * When which disturbance begins, and how long it lasts: a pure function of the seed. Every one of
 * them comes once before any comes again, two at a time at most, and each has a seed of its own for
 * whatever it draws, so that one of them that draws more or less leaves the others as they were.
 */

import { Prng } from "../../../src/common/base/prng.ts";

export interface Step {
  readonly name: string;
  readonly atMs: number;
  readonly forMs: number;
  /** Of what this one draws. */
  readonly seed: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly names: readonly string[];
  /** Those of the names that come before all others. */
  readonly first?: readonly string[];
}

/** Long enough for elections that fail; some are shorter than an election timeout. */
const LASTS_MS = { min: 200, max: 5_000 } as const;
/** Between two beginnings. Every now and then there is peace, in which leases can be renewed. */
const GAP_MS = { min: 100, max: 2_500 } as const;
const PEACE_MS = 4_000;
const PEACE_CHANCE = 0.1;
const AT_ONCE_MAX = 2;
/** So many changes of members fit into a round. */
export const OPENERS = 2;

/** Ascending by beginning; all are over when the time is. */
export function scheduleOf(options: ScheduleOptions): readonly Step[] {
  const { seed, durationMs, names, first = [] } = options;
  const prng = Prng.fromSeed(seed);
  const steps: Step[] = [];
  let deck: string[] = [];
  let atMs = 0;
  for (;;) {
    const gapMs = prng.chance(PEACE_CHANCE) ? PEACE_MS : prng.nextInteger(GAP_MS.min, GAP_MS.max);
    atMs = Math.max(atMs + gapMs, freeAtMs(steps));
    const forMs = Math.min(prng.nextInteger(LASTS_MS.min, LASTS_MS.max), durationMs - atMs);
    if (forMs < LASTS_MS.min) return steps;
    if (deck.length === 0) deck = shuffled(names, prng);
    if (steps.length === 0) deck = [...deck.filter((name) => !first.includes(name)), ...first];
    steps.push({ name: deck.pop() ?? "", atMs, forMs, seed: prng.nextUint32() });
  }
}

/** Those of the names whose turn it is: rounds with successive seeds go through all of them. */
export function openersOf(names: readonly string[], seed: number): readonly string[] {
  const at = ((seed % names.length) * OPENERS) % names.length;
  return [...names.slice(at), ...names.slice(0, at)].slice(0, OPENERS);
}

/** From when on fewer than the most are under way, of what has begun so far. */
function freeAtMs(steps: readonly Step[]): number {
  const ends = steps.map(({ atMs, forMs }) => atMs + forMs).toSorted((a, b) => b - a);
  return ends[AT_ONCE_MAX - 1] ?? 0;
}

function shuffled(names: readonly string[], prng: Prng): string[] {
  const rest = [...names];
  const deck: string[] = [];
  while (rest.length > 0) deck.push(...rest.splice(prng.nextInteger(0, rest.length - 1), 1));
  return deck;
}
