/**
 * A client's route cache with a million ranges, beside the last release: how fast it is read, how
 * large it is, and how long a change and a whole new snapshot keep its readers waiting.
 */

import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import { alternate, RELEASE, startPrograms } from "../clusters/builds.ts";
import { atLeast, atMost, overRounds } from "../report/results.ts";
import { percentile } from "../statistics.ts";
import type { CacheSteps } from "./route-cached-program.ts";

export const routeCached: Scenario = {
  name: "route-cached",
  rows: [
    {
      name: "route-cached",
      what: "`peek` of random keys in a cache of 1,000,000 ranges, on one core",
      unit: "/s",
      against: RELEASE,
      floor: { kind: "noWorse", better: "more" },
      aim: atLeast(5_000_000),
    },
    {
      name: "route-cached-size",
      what: "memory for each range, beside its key",
      unit: "bytes",
      against: RELEASE,
      floor: { kind: "noWorse", better: "less" },
    },
    {
      name: "route-cached-size-split",
      what: "the same after a tenth of the ranges was split, one by one",
      unit: "bytes",
      floor: atMost(64),
    },
    {
      name: "route-cached-delta",
      what: "a frame with a grant or a split is applied, p99",
      unit: "ms",
      floor: atMost(1),
    },
    {
      name: "route-cached-refresh",
      what: "a reader waits for its turn while a new snapshot is applied, p99",
      unit: "ms",
    },
  ],
  runAlone: measure,
};

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const { cachedRanges, measureMs, rounds } = setting.sizes;
  const program = new URL("route-cached-program.ts", import.meta.url);
  const programs = await startPrograms<CacheSteps>(program, setting);
  const { ours, released } = programs;
  const [size, releasedSize] = await Promise.all([
    ours.load(cachedRanges),
    released?.load(cachedRanges),
  ]);
  const sizes = { ours: [size], peer: releasedSize === undefined ? [] : [releasedSize] };
  const rates = await alternate(programs, rounds, (one) => one.peeksPerSecond(measureMs / 4));
  const { waitsMs, deltasMs, splitBytes } = await ours.change();
  return [
    findingOf(rates, (rate) => rate, `${cachedRanges} ranges; processor time`),
    findingOf(sizes, Math.round, "heap and buffers, after a collection"),
    { ours: overRounds([splitBytes]), peer: undefined, note: "" },
    p99Of(deltasMs, `${deltasMs.length} frames`),
    p99Of(waitsMs, `every peek in ${waitsMs.length} turns had its route`),
  ];
}

function p99Of(ms: readonly number[], note: string): Finding {
  const [p50, longest] = [0.5, 1].map((share) => percentile(ms, share).toFixed(2));
  const ours = overRounds([percentile(ms, 0.99)]);
  return { ours, peer: undefined, note: `${note}; p50 ${p50} ms, longest ${longest} ms` };
}
