/** `npm run sim -- --moves` and `--splits`: their seeds, one after the other. */

import { writeFileSync } from "node:fs";
import type { SimOptions } from "./options.ts";
import { SeedFailure } from "./seed-failure.ts";
import { runMoveSeed } from "./moves/run-move-seed.ts";
import { runSplitSeed } from "./splits/run-split-seed.ts";

/** Each returns what happened, for the coverage. */
const SCENARIOS = {
  "--moves": async (seed: number) => {
    const { ended, struckAt } = await runMoveSeed(seed);
    return [ended, `fault at ${struckAt}`];
  },
  "--splits": runSplitSeed,
  "--shard-moves": (seed: number) => runSplitSeed(seed, 7),
};

export function isScenario(flag: string): flag is keyof typeof SCENARIOS {
  return Object.hasOwn(SCENARIOS, flag);
}

/** Returns the exit code. */
export async function runScenarioSeeds(
  flag: keyof typeof SCENARIOS,
  { first, jsonFile, minutes = Infinity, seeds = Infinity }: SimOptions,
  say: (line: string) => void,
): Promise<number> {
  const endMs = performance.now() + minutes * 60_000;
  const coverage: Record<string, number> = {};
  const failed: { seed: number; what: string }[] = [];
  let count = 0;
  for (; count < seeds && performance.now() < endMs; count++) {
    const seed = first + count;
    try {
      for (const what of await SCENARIOS[flag](seed)) coverage[what] = (coverage[what] ?? 0) + 1;
    } catch (error) {
      if (!(error instanceof SeedFailure)) throw error;
      failed.push({ seed, what: error.what });
      say(`${error.message}; again: npm run sim -- ${flag} --seed ${seed}`);
    }
  }
  const report = { seeds: count, passed: count - failed.length, failed, coverage };
  if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(report, undefined, 2)}\n`);
  say(`coverage: ${JSON.stringify(coverage)}`);
  say(`${report.passed} of ${count} seeds passed`);
  return failed.length === 0 ? 0 : 1;
}
