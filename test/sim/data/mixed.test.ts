// `npm test` runs seeds of the mixed profile through `npm run sim`. These test the profile itself.
import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { readMutants } from "../mutants/mutant.ts";
import { runTrial } from "../mutants/trial.ts";
import { runDataSeed } from "./run-data-seed.ts";

test("a seed runs the same way again, also while its frames are traced", async () => {
  const lines: string[] = [];
  const traced = { print: (line: string) => void lines.push(line), details: ["frame a>b"] };
  expect(await runDataSeed("data", 2, traced)).toEqual(await runDataSeed("data", 2));
  expect(lines.some((line) => line.includes("frame a>b"))).toBe(true);
  expect(lines.some((line) => line.includes("frame b>a"))).toBe(false);
}, 120_000);

test("a seed with shrunken limits survives the loss of a disk during a large patch", async () => {
  const { coverage } = await runDataSeed("data", 30);
  expect(coverage["fault during a catch-up"]).toBeGreaterThan(0);
}, 120_000);

test("the simulation notices a write that is acknowledged with too few copies", async () => {
  const mutant = there(readMutants().find(({ id }) => id === 75));
  const found = await runTrial({ mutant, simulation: "data", first: 1, last: 10 });
  expect(found.what).toContain("property 38");
}, 300_000);
