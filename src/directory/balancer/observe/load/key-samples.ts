/**
 * What a range's sampled keys say: which are hot, where to split, and whether they move on.
 * The result is an estimate, so nothing is concluded from only a few samples.
 */

import { type Bytes, bytesToHex, compareBytes } from "../../../../common/base/bytes.ts";
import type { HotKey, KeyFacts } from "./loads.ts";

/** A key that stands for `weight` requests. */
export interface KeySample {
  readonly key: Bytes;
  /** In a hash keyspace, the key whose position `key` is. Absent or empty: unknown. */
  readonly name?: Bytes | undefined;
  readonly weight: number;
}

const SAMPLES_MIN = 16;
const PARTS_MAX = 32;
const SAMPLES_PER_PART = 4;
const HOT_KEYS_MAX = 10;
/** A key that was sampled less often may have been sampled by chance. */
const HOT_HITS_MIN = 3;
/** Keys have moved on if this share of the later ones lies beyond the earlier ones' quartile. */
const MOVED_SHARE_MIN = 0.8;

/** `samples` are in the order of their requests. */
export function analyzeKeys(samples: readonly KeySample[]): KeyFacts {
  const byKey = new Map<string, { key: Bytes; weight: number; hits: number }>();
  let total = 0;
  for (const { key, weight } of samples) {
    const hex = bytesToHex(key);
    const sum = byKey.get(hex) ?? { key, weight: 0, hits: 0 };
    byKey.set(hex, sum);
    sum.weight += weight;
    sum.hits++;
    total += weight;
  }
  const keys = [...byKey.values()];
  const isEnough = samples.length >= SAMPLES_MIN;
  return {
    hotKeys: keys
      .filter(({ hits }) => hits >= HOT_HITS_MIN)
      .toSorted((a, b) => b.weight - a.weight)
      .slice(0, HOT_KEYS_MAX)
      .map(({ key, weight }) => ({ key, share: weight / total })),
    splitKey: isEnough ? medianKey(keys, total) : undefined,
    splitKeys: isEnough ? quantileKeys(keys, total, samples.length) : [],
    isAppendOnly: isEnough && isEdge(samples),
  };
}

/**
 * Whether the requests keep moving to higher keys, or to lower ones, so that any boundary would
 * soon have them all on one side. It compares thirds of the samples, so writers' clocks may differ
 * by several seconds.
 */
function isEdge(samples: readonly KeySample[]): boolean {
  const size = Math.floor(samples.length / 3);
  const [first = [], second = [], third = []] = [0, 1, 2].map((at) =>
    samples.slice(at * size, (at + 1) * size).map(({ key }) => key),
  );
  return [1, -1].some((sign) => hasMoved(first, second, sign) && hasMoved(second, third, sign));
}

function hasMoved(earlier: readonly Bytes[], later: readonly Bytes[], sign: number): boolean {
  const sorted = earlier.toSorted((a, b) => sign * compareBytes(a, b));
  const quartile = sorted[Math.floor(0.75 * sorted.length)] as Bytes;
  const beyond = later.filter((key) => sign * compareBytes(key, quartile) > 0);
  return beyond.length >= MOVED_SHARE_MIN * later.length;
}

/** The hot keys by name, because several can share a position, as in a Redis slot. */
export function namedHotKeys(samples: readonly KeySample[]): HotKey[] {
  const byName = new Map<string, HotKey & { share: number; hits: number }>();
  const total = samples.reduce((sum, { weight }) => sum + weight, 0);
  for (const sample of samples) {
    const [key, name] = [sample.key, sample.name?.length ? sample.name : undefined];
    const id = name === undefined ? bytesToHex(key) : `name ${bytesToHex(name)}`;
    const sum = byName.get(id) ?? { key, name, share: 0, hits: 0 };
    byName.set(id, sum);
    sum.share += sample.weight / total;
    sum.hits++;
  }
  return [...byName.values()]
    .filter(({ hits }) => hits >= HOT_HITS_MIN)
    .toSorted((a, b) => b.share - a.share)
    .slice(0, HOT_KEYS_MAX);
}

function quantileKeys(keys: readonly KeySample[], total: number, sampleCount: number): Bytes[] {
  const parts = Math.min(PARTS_MAX, Math.floor(sampleCount / SAMPLES_PER_PART));
  const found: Bytes[] = [];
  let [below, passed] = [0, 0];
  for (const { key, weight } of keys.toSorted((a, b) => compareBytes(a.key, b.key))) {
    const part = Math.floor((below * parts) / total);
    if (part > passed) found.push(key);
    [below, passed] = [below + weight, part];
  }
  return found;
}

/** Never the lowest key, so that both sides of the split get requests. */
function medianKey(keys: readonly KeySample[], total: number): Bytes | undefined {
  let best: Bytes | undefined;
  let [below, bestGap] = [0, Infinity];
  for (const { key, weight } of keys.toSorted((a, b) => compareBytes(a.key, b.key))) {
    const gap = Math.abs(total / 2 - below);
    if (below > 0 && gap < bestGap) [best, bestGap] = [key, gap];
    below += weight;
  }
  return best;
}
