// A fleet whose idle load takes half of its leader's CPU comes back from an overload (law 51).
import { expect, test } from "vitest";
import { commandOf, parseOptions } from "../../runner/options.ts";
import { runOverloadSeed } from "./run-overload-seed.ts";

const SLOW = { timeout: 120_000 };

test.each(["kill", "slow", "dead-zone"])("%s, at 480 nodes with TLS", SLOW, async (fault) => {
  const run = await runOverloadSeed(1, { fault });
  expect(run.coverage).toEqual({ [fault]: 1 });
});

test("a failing seed's command repeats its triggers and its load", () => {
  const args = ["--overload", "--seed", "7", "--fault", "kill+slow", "--severity", "0.4"];
  expect(commandOf(7, parseOptions(args))).toBe(`npm run sim -- ${args.join(" ")}`);
});
