// Many seeds of the state profile. SIM_SEEDS=FROM-TO chooses others.
import { expect, test } from "vitest";
import { seedsToRun } from "../../runner/seeds.ts";
import { runDataSeed } from "../run-data-seed.ts";

test.for(seedsToRun(100))("seed %i keeps the ledger", { timeout: 120_000 }, async (seed) => {
  expect((await runDataSeed("state", seed)).coverage["acknowledged"]).toBeGreaterThan(0);
});

test("a seed runs the same way again", { timeout: 120_000 }, async () => {
  expect(await runDataSeed("state", 3)).toEqual(await runDataSeed("state", 3));
});
