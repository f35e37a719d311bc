// Every scenario of the overload simulation passes, and each loop that is put back is noticed.
import { expect, test } from "vitest";
import { readMutants } from "../../mutants/mutant.ts";
import { runTrial } from "../../mutants/trial.ts";
import { runOverloadSeed } from "./run-overload-seed.ts";
import { OVERLOADS } from "./triggers.ts";

const SEEDS = { simulation: "overload", first: 1, last: OVERLOADS.length } as const;
const SLOW = { timeout: 900_000 };

test("the seeds pass without a mutant", SLOW, async () => {
  const found = await runTrial({ mutant: undefined, ...SEEDS });
  expect(found.kind, found.log).toBe("passed");
});

test("a seed gives the same run twice", SLOW, async () => {
  expect(await runOverloadSeed(3)).toEqual(await runOverloadSeed(3));
});

test.each(readMutants().filter(({ simulation }) => simulation === "overload"))(
  "the simulation notices when $bug",
  SLOW,
  async (mutant) => {
    const found = await runTrial({ mutant, ...SEEDS });
    expect(found.kind, found.what).toBe("accused");
  },
);
