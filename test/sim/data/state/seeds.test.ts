// A few seeds of the state profile. many.test.ts has more.
import { expect, test } from "vitest";
import { runDataSeed } from "../run-data-seed.ts";

test.for([1, 2, 3])("seed %i keeps the ledger", { timeout: 120_000 }, async (seed) => {
  const { coverage } = await runDataSeed("state", seed);
  for (const what of ["acknowledged", "unknown", "not applied", "read", "follower", "payment"])
    expect(coverage[what], what).toBeGreaterThan(0);
});
