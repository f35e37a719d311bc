// One seed of each scenario of the application profile, on shared data, which costs least.
import { expect, test } from "vitest";
import { runDataSeed } from "../run-data-seed.ts";

test.each([
  [1, "planned changes"],
  [4, "all nodes sick"],
  [7, "one node sick"],
  [10, "changes and faults"],
])("seed %i: %s", { timeout: 60_000 }, async (seed, scenario) => {
  expect((await runDataSeed("apps", seed)).coverage).toHaveProperty([scenario]);
});
