// Every step of a move, with each party killed or frozen there.
import { expect, test } from "vitest";
import { readMutants } from "../mutants/mutant.ts";
import { runTrial } from "../mutants/trial.ts";
import { CASES } from "./move-profile.ts";
import { runDataSeed } from "./run-data-seed.ts";

test.each(CASES.map((one, seed) => ({ ...one, seed })))(
  "no write is lost, doubled or accepted by two owners when the $party is $fault at $step",
  async ({ seed, step }) => {
    const { coverage } = await runDataSeed("moves", seed);
    expect(coverage).toHaveProperty(`fault at ${step}`);
    expect(coverage["append answered"]).toBeGreaterThan(40);
  },
  120_000,
);

test.each(readMutants().filter(({ simulation }) => simulation === "moves"))(
  "the simulation notices when $bug",
  async (mutant) => {
    const found = await runTrial({ mutant, simulation: "moves", first: 0, last: CASES.length - 1 });
    expect(found.kind, found.what).toBe("accused");
  },
  300_000,
);
