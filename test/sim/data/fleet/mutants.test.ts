// The first seeds of a fleet's life pass, and notice each planted bug in prepared hand-overs.
import { expect, test } from "vitest";
import { readMutants } from "../../mutants/mutant.ts";
import { runTrial } from "../../mutants/trial.ts";

const SEEDS = { simulation: "fleet", first: 1, last: 12 } as const;
const SLOW = { timeout: 900_000 };

test("the seeds pass without a mutant", SLOW, async () => {
  const found = await runTrial({ mutant: undefined, ...SEEDS });
  expect(found.kind, found.log).toBe("passed");
});

test.each(readMutants().filter(({ simulation }) => simulation === "fleet"))(
  "the simulation notices when $bug",
  SLOW,
  async (mutant) => {
    const found = await runTrial({ mutant, ...SEEDS });
    expect(found.kind, found.what).toBe("accused");
  },
);
