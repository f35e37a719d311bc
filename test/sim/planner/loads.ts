/**
 * The loads of the planner's checker. Each is steady, although the keys of an edge move.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { KEYS, type Stage } from "./stage.ts";

const REQUESTS_PER_SECOND = 60;

/** Sends one second's requests. */
export type Load = () => void;
type KeyAt = (nowMs: number) => string;

function ofKeys(stage: Stage, keyAt: KeyAt, cost?: (nodeId: string) => number): Load {
  return () => {
    for (let at = 0; at < REQUESTS_PER_SECOND; at++)
      stage.admit(keyAt(stage.nowMs + (1_000 * at) / REQUESTS_PER_SECOND), cost);
  };
}

export const anyKey = (prng: Prng): string => `${prng.pick(KEYS)}${prng.nextInteger(1_000, 9_999)}`;
const digits = (ms: number): string => String(Math.floor(1e12 + ms)).padStart(14, "0");

/** Time-ordered keys from five writers whose clocks differ by up to `skewMs`. */
export function edge(stage: Stage, prng: Prng, skewMs: number, prefixes = ["w"], sign = 1): Load {
  return ofKeys(stage, (nowMs) => {
    const writer = prng.nextInteger(0, 4);
    return `${prng.pick(prefixes)}${digits(sign * (nowMs - (skewMs * writer) / 4))}-${writer}`;
  });
}

export function hotKey(stage: Stage, prng: Prng, share: number): Load {
  return ofKeys(stage, () => (prng.chance(share) ? "k5000" : anyKey(prng)));
}

export const LOADS: Record<string, (stage: Stage, prng: Prng) => Load> = {
  even: (stage, prng) => ofKeys(stage, () => anyKey(prng)),
  skewed: (stage, prng) => ofKeys(stage, () => `h${Math.floor(1_000 ** prng.nextFraction())}`),
  "hot key": (stage, prng) => hotKey(stage, prng, prng.pick([0.3, 0.6, 0.95])),
  edge: (stage, prng) => edge(stage, prng, prng.pick([0, 100, 1_000, 10_000])),
  "edge of late writers": (stage, prng) => edge(stage, prng, prng.pick([40_000, 120_000])),
  "falling edge": (stage, prng) => edge(stage, prng, 1_000, ["h"], -1),
  "two edges": (stage, prng) => edge(stage, prng, prng.pick([0, 30_000]), ["e1", "e2"]),
  // Each move then changes the load that it was planned from.
  "unequal nodes": (stage, prng) => {
    const costs = new Map<string, number>();
    return ofKeys(
      stage,
      () => (prng.chance(0.5) ? "k5000" : anyKey(prng)),
      (nodeId) =>
        costs.get(nodeId) ?? costs.set(nodeId, prng.pick([1e3, 4e3, 2e4])).get(nodeId) ?? 0,
    );
  },
};
