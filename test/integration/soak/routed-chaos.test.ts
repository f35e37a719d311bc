// The short form of chaos from route caches to the shared store, by a seed that is drawn anew.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import type { RoutedReport } from "../../chaos/routed/run.ts";
import { BOOTSTRAP } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RUNS_MAX, TIMEOUT_MS } from "../chaos/clean-run.ts";

/** Resolves with the number of acknowledged writes. */
async function checkedRun(): Promise<number> {
  const temporary = freshFolder();
  const jsonFile = path.join(freshFolder(), "report.json");
  const words = ["chaos", "--routed", "--minutes", "0.4", "--json", jsonFile];
  const chaos = start(BOOTSTRAP, words, {
    env: { TMPDIR: temporary },
  });
  expect(await chaos.ended, chaos.output()).toEqual({ code: 0, signal: null });
  const report = JSON.parse(readFileSync(jsonFile, "utf8")) as RoutedReport;
  expect(report.violations).toEqual([]);
  expect(report.faults["move-started"]).toBeGreaterThan(0);
  expect(report.faults["owner-frozen"]).toBeGreaterThan(0);
  expect(report.pins).toBeGreaterThan(0);
  expect(chaos.output()).toMatch(/misroutes\n +demand +\d+/);
  expect(readdirSync(temporary)).toEqual([]);
  return report.outcomes["put done"] ?? 0;
}

test(
  "no write is lost or taken twice, and nobody stays with a dead owner",
  async () => {
    // A slow machine makes further runs, until enough writes have been judged.
    let writes = 0;
    for (let run = 0; run < RUNS_MAX && writes <= 20; run++) writes += await checkedRun();
    expect(writes).toBeGreaterThan(20);
  },
  TIMEOUT_MS,
);
