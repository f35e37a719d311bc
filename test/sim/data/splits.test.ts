// Shard splits that race writes, grants, moves and faults.
import { expect, test } from "vitest";
import { readMutants } from "../mutants/mutant.ts";
import { runTrial } from "../mutants/trial.ts";
import { runDataSeed } from "./run-data-seed.ts";

test.each(Array.from({ length: 16 }, (_, seed) => seed))(
  "one shard becomes four, and each key keeps one group and one owner: seed %i",
  async (seed) => {
    expect(await runDataSeed("splits", seed)).toHaveProperty("coverage.split");
  },
  120_000,
);

// In the last seed, a shard leaves a server while that server reads it for its status.
test.each([0, 1, 2, 3, 4_300_011])(
  "the same while shards move among seven servers: seed %i",
  async (seed) => {
    expect(await runDataSeed("shard-moves", seed)).toHaveProperty("coverage.split");
  },
  120_000,
);

test.each(readMutants().filter(({ simulation }) => simulation === "splits"))(
  "the simulation notices when $bug",
  async (mutant) => {
    const found = await runTrial({ mutant, simulation: "splits", first: 0, last: 15 });
    expect(found.kind, found.what).toBe("accused");
  },
  300_000,
);
