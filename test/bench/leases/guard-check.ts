/**
 * What a storage node pays for each request, beside the last release: the guard admits it, and is
 * asked again before the result leaves. The servers only grant and renew the ranges.
 */

import { type Bench, type Finding, findingOf, type Scenario } from "../bench.ts";
import { alternate, RELEASE, startPrograms } from "../clusters/builds.ts";
import { atMost } from "../report/results.ts";
import type { GuardSteps } from "./guard-program.ts";
import { importRanges, LONG_LEASES } from "./owned-ranges.ts";

const RANGES = 1_000;

export const guardCheck: Scenario = {
  name: "guard-check",
  rows: [
    {
      name: "guard-check",
      what: "a request for a key of one of 1,000 ranges: admit, still held, finish",
      unit: "us",
      against: RELEASE,
      floor: { kind: "noWorse", better: "less" },
      aim: atMost(0.3),
    },
    {
      name: "guard-check-heap",
      what: "the same: allocated for each request",
      unit: "bytes",
      against: RELEASE,
      floor: { kind: "noWorse", better: "less" },
    },
    {
      name: "guard-check-heap-floor",
      what: "control: allocated by nothing but the two readings of the wall clock",
      unit: "bytes",
    },
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const { measureMs, rounds } = bench.sizes;
  const program = new URL("guard-program.ts", import.meta.url);
  const programs = await startPrograms<GuardSteps>(program, bench.setting);
  const endpoints = bench.ours.endpoints;
  for (const [name, one] of [
    ["guard-ours", programs.ours],
    ["guard-released", programs.released],
  ] as const) {
    if (one === undefined) continue;
    await importRanges(bench.ours, { name, nodeIds: [name], ranges: RANGES, ...LONG_LEASES });
    await one.hold(endpoints, name, RANGES);
  }
  const checks = await alternate(programs, rounds, (one) => one.check(measureMs / 4));
  const control = { ours: [await programs.ours.readClocks(measureMs / 4)], peer: [] };
  return [
    findingOf(checks, ({ us }) => us, "processor time, by the owner's real clock"),
    findingOf(checks, ({ bytes }) => Math.round(bytes)),
    findingOf(control, ({ bytes }) => Math.round(bytes)),
  ];
}
