// The short form of chaos: two minutes of everything, by a seed that is drawn anew each time; liars
// that must be found; and what its command says when it is not understood or stopped.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { afterAll, expect, test } from "vitest";
import { z } from "zod";
import { DISTURBANCES } from "../../chaos/disturbances.ts";
import { PLANTED } from "../../chaos/planted.ts";
import { cleanUp, freshFolder, scriptPath, start } from "../cli/processes.ts";

const BOOTSTRAP = scriptPath("../../../src/cli/bootstrap.mjs");
const MINUTES = 2;
/** Starting, healing, and the judge's work, on a machine that has other work as well. */
const TIMEOUT_MS = 300_000;

const Counts = z.strictObject({ applied: z.number(), notApplied: z.number(), unknown: z.number() });
const Report = z.strictObject({
  minutes: z.literal(MINUTES),
  seed: z.number(),
  operations: z.int(),
  operationsByKind: z.record(z.string(), Counts),
  faults: z.record(z.string(), z.int()),
  // Only what takes privileges may be missing.
  leftOut: z.record(z.string().regex(/^(disk-full|sync-.*)$/), z.string()),
  memberChanges: z.int(),
  revisions: z.int(),
  slowestRecoveryMs: z.number(),
  violations: z.array(z.unknown()),
});

const Accusations = z.object({ violations: z.array(z.object({ check: z.string() })) });

afterAll(cleanUp);

function run(folder: string, ...args: string[]) {
  return start(BOOTSTRAP, ["chaos", ...args], { env: { TMPDIR: folder } });
}

test("two minutes of faults break nothing", { timeout: TIMEOUT_MS }, async () => {
  const [temporary, results] = [freshFolder(), freshFolder()];
  const jsonFile = path.join(results, "report.json");
  const chaos = run(temporary, "--minutes", String(MINUTES), "--json", jsonFile);
  expect(await chaos.ended, chaos.output()).toEqual({ code: 0, signal: null });
  const report = Report.parse(JSON.parse(readFileSync(jsonFile, "utf8")));
  const times = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
  const { memberChanges, operations, seed, revisions, slowestRecoveryMs } = report;
  process.stdout.write(
    `chaos: seed ${seed}: ${operations} operations, ${revisions} revisions, ${times} faults,` +
      ` ${memberChanges} changes of members,` +
      ` served again within ${slowestRecoveryMs} ms\n`,
  );
  expect(report.violations).toEqual([]);
  expect(times).toBeGreaterThan(5);
  expect(report.operationsByKind["server replaced"]?.applied).toBeGreaterThan(0);
  expect(memberChanges).toBeGreaterThan(0);
  expect(operations).toBeGreaterThan(2_000);
  for (const name of Object.keys(report.faults)) {
    expect(DISTURBANCES.map((one) => one.name)).toContain(name);
    expect(chaos.output()).toMatch(new RegExp(`${name}(?: for \\d+ ms)?: `));
  }
  for (const what of ["grant", "accept", "renew", "lookup linearizable"]) {
    expect(report.operationsByKind[what]?.applied, what).toBeGreaterThan(0);
  }
  expect(readdirSync(temporary)).toEqual([]);
});

test("a stale server, a lost grant and a second owner, planted among the honest, are accused", async () => {
  const jsonFile = path.join(freshFolder(), "report.json");
  const liars = Object.keys(PLANTED).flatMap((name) => ["--plant", name]);
  const how = ["--minutes", "0.2", "--only", "leader-moved", "--json", jsonFile];
  const chaos = run(freshFolder(), ...how, ...liars);
  expect((await chaos.ended).code, chaos.output()).toBe(1);
  const { violations } = Accusations.parse(JSON.parse(readFileSync(jsonFile, "utf8")));
  const accused = new Set(violations.map(({ check }) => check));
  expect(accused, chaos.output()).toEqual(new Set([...Object.values(PLANTED), "linearizable"]));
});

test("a signal in the middle of it ends the servers and leaves nothing behind", async () => {
  const temporary = freshFolder();
  const only = ["--only", "held-up", "--only", "server-replaced"];
  const chaos = run(temporary, "--minutes", "5", ...only);
  await chaos.says("held-up for ");
  chaos.child.kill("SIGINT");
  expect((await chaos.ended).code).toBe(130);
  expect(readdirSync(temporary)).toEqual([]);
});

test("a command line that is not understood starts nothing", async () => {
  const temporary = freshFolder();
  const chaos = run(temporary, "--only", "no-such-fault");
  expect((await chaos.ended).code).toBe(2);
  expect(chaos.stderr()).toContain("there is no fault no-such-fault");
  expect(readdirSync(temporary)).toEqual([]);
});
