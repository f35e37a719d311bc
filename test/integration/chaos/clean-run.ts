// Runs `npm run chaos` with every fault and a new random seed, and checks its report.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFailed } from "vitest";
import { z } from "zod";
import { DISTURBANCES } from "../../chaos/faults/disturbances.ts";
import { BOOTSTRAP } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

export const RUNS_MAX = 4;
/** Starting, healing, and the judge's work, on a machine that has other work as well. */
export const TIMEOUT_MS = RUNS_MAX * 300_000;

const Counts = z.strictObject({ applied: z.number(), notApplied: z.number(), unknown: z.number() });
const Report = z.strictObject({
  minutes: z.number(),
  seed: z.number(),
  operations: z.int(),
  operationsByKind: z.record(z.string(), Counts),
  faults: z.record(z.string(), z.int()),
  // Only what takes privileges may be missing.
  leftOut: z.record(z.string().regex(/^(disk-full|sync-.*)$/), z.string()),
  neverBit: z.array(z.string()),
  memberChanges: z.int(),
  revisions: z.int(),
  slowestRecoveryMs: z.number(),
  violations: z.array(z.unknown()),
});

/** A slow machine makes further runs, until enough operations have been judged. */
export async function expectCleanRun(minutes: number): Promise<z.infer<typeof Report>> {
  const report = await checkedRun(minutes);
  let { operations } = report;
  for (let run = 1; run < RUNS_MAX && operations <= 1_000 * minutes; run++) {
    operations += (await checkedRun(minutes)).operations;
  }
  expect(operations).toBeGreaterThan(1_000 * minutes);
  return report;
}

async function checkedRun(minutes: number): Promise<z.infer<typeof Report>> {
  const [temporary, results] = [freshFolder(), freshFolder()];
  const jsonFile = path.join(results, "report.json");
  const args = ["chaos", "--minutes", String(minutes), "--json", jsonFile];
  const chaos = start(BOOTSTRAP, args, { env: { TMPDIR: temporary } });
  // Also when the time runs out: the seed is nowhere else.
  onTestFailed(() => void process.stdout.write(chaos.output()));
  expect(await chaos.ended).toEqual({ code: 0, signal: null });
  const report = Report.parse(JSON.parse(readFileSync(jsonFile, "utf8")));
  const times = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
  const { memberChanges, operations, seed, revisions, slowestRecoveryMs } = report;
  process.stdout.write(
    `chaos: seed ${seed}: ${operations} operations, ${revisions} revisions, ${times} faults,` +
      ` ${memberChanges} changes of members,` +
      ` served again within ${slowestRecoveryMs} ms\n`,
  );
  expect(report.minutes).toBe(minutes);
  expect(report.violations).toEqual([]);
  expect(times).toBeGreaterThan(5);
  const named = [...Object.keys({ ...report.faults, ...report.leftOut }), ...report.neverBit];
  expect(new Set(named)).toEqual(new Set(DISTURBANCES.map(({ name }) => name)));
  for (const name of Object.keys(report.faults)) {
    expect(chaos.output()).toMatch(new RegExp(`${name}(?: for \\d+ ms)?: `));
  }
  for (const what of ["grant", "accept", "renew", "lookup linearizable"]) {
    expect(report.operationsByKind[what]?.applied, what).toBeGreaterThan(0);
  }
  expect(readdirSync(temporary)).toEqual([]);
  return report;
}
