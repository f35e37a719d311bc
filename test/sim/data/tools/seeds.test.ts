// `npm test` runs seeds of this profile through `npm run sim`. This tests the profile itself.
import { expect, test } from "vitest";
import { runDataSeed } from "../run-data-seed.ts";

test("a seed runs the same way again, also while its copies are traced", async () => {
  const lines: string[] = [];
  const traced = { print: (line: string) => void lines.push(line), details: ["kind=complete"] };
  expect(await runDataSeed("tool-copies", 1, traced)).toEqual(await runDataSeed("tool-copies", 1));
  expect(lines.some((line) => line.includes("kind=complete"))).toBe(true);
}, 120_000);
