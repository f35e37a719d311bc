// With every option left out, each acknowledged request takes effect exactly once, and every other
// at most once (laws 55 and 56). LEDGER_SEEDS=20 runs more seeds than the first.
import { expect, test } from "vitest";
import { Ledger } from "./ledger.ts";
import { WAYS } from "./ways.ts";

const SEEDS = Array.from({ length: Number(process.env["LEDGER_SEEDS"] ?? 1) }, (_, at) => at + 1);
const CASES = Object.entries(WAYS).flatMap(([name, way]) =>
  SEEDS.map((seed) => ({ name, seed, way })),
);

test.each(CASES)("a ledger on $name, seed $seed", { timeout: 300_000 }, async ({ seed, way }) => {
  const ledger = new Ledger(seed);
  expect(await ledger.check(way(ledger))).toEqual([]);
});
