import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { minimise, shrink } from "./minimise.ts";
import { BrokenProperty } from "../properties/must.ts";
import { parseOptions } from "./options.ts";
import { runSeed } from "../run-seed.ts";
import { SeedFailure } from "./seed-failure.ts";
import { drawShape } from "../shape.ts";
import type { SimWorld } from "../world.ts";

const ITEMS = Array.from({ length: 20 }, (_, at) => at);

test("of many causes exactly those are left that a failure needs", async () => {
  await fc.assert(
    fc.property(fc.subarray(ITEMS), async (needed) => {
      const left = await shrink(ITEMS, async (part) => needed.every((one) => part.includes(one)));
      expect(left).toEqual(needed);
    }),
  );
});

test("however erratic a failure is, it stays, and no single cause can be spared", async () => {
  await fc.assert(
    fc.property(fc.func(fc.integer({ min: 0, max: 5 })), async (dice) => {
      const fails = (part: readonly number[]): boolean => part.length === 20 || dice(part) === 0;
      const left = await shrink(ITEMS, async (part) => fails(part));
      expect(fails(left)).toBe(true);
      for (const one of left) expect(fails(left.filter((other) => other !== one))).toBe(false);
    }),
  );
});

test("a seed that fails by a power cut is left with one, though it fails otherwise without", async () => {
  const harm = ({ clock, onBug, trace }: SimWorld): void => {
    clock.after(2_500, () => {
      const { powerCuts } = trace.coverage;
      onBug(new BrokenProperty(powerCuts > 0 ? 1 : 2, `${powerCuts} happened`));
    });
  };
  const options = { plant: { when: "begun", harm } } as const;
  const failure = await runSeed(seedOfPowerCuts(), options).catch((error: unknown) => error);
  if (!(failure instanceof SeedFailure)) expect.fail("what is planted fails every run");
  expect(failure.troubles.length).toBeGreaterThan(10);
  const needed = await minimise(failure, (keep) => runSeed(failure.seed, { ...options, keep }));
  expect(needed).toEqual([expect.stringMatching(/^\d+:powerCut$/)]);
}, 120_000);

test("--keep takes troubles or none, and refuses what is misspelt", () => {
  expect(parseOptions(["--keep", "clockRates,7:powerCut"]).keep).toEqual([
    "clockRates",
    "7:powerCut",
  ]);
  expect(parseOptions(["--keep", "none"]).keep).toEqual([]);
  expect(() => parseOptions(["--keep", "7:powercut"])).toThrow("not 7:powercut");
});

function seedOfPowerCuts(): number {
  for (let seed = 1; ; seed++) {
    const { faults, faultEveryMs } = drawShape(Prng.fromSeed(seed));
    if (faults.includes("powerCut") && faults.length < 4 && faultEveryMs === 250) return seed;
  }
}
