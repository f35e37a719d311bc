// One seed of each scenario of the application profile.
import { expect, test } from "vitest";
import { runDataSeed } from "../run-data-seed.ts";

test.each([
  [1, "planned changes"],
  // The nodes are sick for over 30 s, and their ranges recover one by one.
  [76, "all nodes sick"],
  // A handler outlasts the sick owner's drain, on replicated data.
  [39, "one node sick"],
  [10, "changes and faults"],
])("seed %i: %s", { timeout: 60_000 }, async (seed, scenario) => {
  expect((await runDataSeed("apps", seed)).coverage).toHaveProperty([scenario]);
});
