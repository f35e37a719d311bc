// The seeds of the Heartbeat simulation pass, can be repeated, and notice each planted bug.
import { expect, test } from "vitest";
import { readMutants } from "../mutants/mutant.ts";
import { runTrial } from "../mutants/trial.ts";
import { runChosen } from "../runner/workers.ts";

const SEEDS = { simulation: "heartbeats", first: 1, last: 30 } as const;
const SLOW = { timeout: 900_000 };

test("the seeds pass without a mutant", SLOW, async () => {
  const found = await runTrial({ mutant: undefined, ...SEEDS });
  expect(found.kind, found.log).toBe("passed");
});

test.each([1, 3])("seed %i gives the same run twice", SLOW, async (seed) => {
  const run = () => runChosen(seed, { profile: "heartbeats" });
  expect(await run()).toEqual(await run());
});

test.each(readMutants().filter(({ simulation }) => simulation === "heartbeats"))(
  "the simulation notices when $bug",
  SLOW,
  async (mutant) => {
    const found = await runTrial({ mutant, ...SEEDS });
    expect(found.kind, found.what).toBe("accused");
  },
);
