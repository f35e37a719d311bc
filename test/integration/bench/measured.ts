// Scenarios of the benchmark for a moment on real servers, without a peer. The numbers mean nothing
// and are not looked at; that none of the calls failed is what is tested.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { z } from "zod";
import type { Scenario } from "../../bench/bench.ts";
import { JsonRow } from "../../bench/report/results.ts";
import { BOOTSTRAP } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

const Rows = z.array(JsonRow);

export async function expectMeasured(scenarios: readonly Scenario[]): Promise<void> {
  const [temporary, results] = [freshFolder(), freshFolder()];
  const jsonFile = path.join(results, "rows.json");
  const names = scenarios.map(({ name }) => name);
  const bench = start(BOOTSTRAP, ["bench", ...names, "--short", "--json", jsonFile], {
    env: { TMPDIR: temporary },
  });
  expect(await bench.ended, bench.output()).toEqual({ code: 0, signal: null });
  const rows = Rows.parse(JSON.parse(readFileSync(jsonFile, "utf8")));
  const expected = scenarios.flatMap((scenario) => scenario.rows.map(({ name }) => name));
  expect(rows.map(({ name }) => name)).toEqual(expected);
  for (const { name, value } of rows) {
    expect(value, name).not.toBeNull();
    expect(bench.output()).toContain(`| \`${name}\` |`);
  }
  expect(readdirSync(temporary)).toEqual([]);
}
