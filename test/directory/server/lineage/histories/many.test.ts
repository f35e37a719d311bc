// The generated histories of `npm run verify`. The variable HISTORY_SEEDS sets how many there are.
import { test } from "vitest";
import { checkHistory, MINIMIZING_MS } from "./run.ts";
import { generateHistory } from "./steps.ts";

const SEEDS = Array.from(
  { length: Number(process.env["HISTORY_SEEDS"] ?? 100) },
  (_, at) => 5 + at,
);

test.each(SEEDS)("seed %d", { timeout: MINIMIZING_MS }, (seed) =>
  checkHistory(generateHistory(seed)),
);
