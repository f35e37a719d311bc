/**
 * Real servers under real faults: `npm run chaos`. Prints what was done, and every violation with
 * its seed and how to repeat it. The exit code is 0 only when nothing failed.
 *
 * With --routed, time in which the machine does not run the harness is not counted, because the
 * harness carries all traffic between the servers. The report gives it as `starvedMs`. If it is a
 * large part of the run, the run says little about recovery.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { Cleanups } from "../kit/processes/cleanups.ts";
import { endOnSignals, progressLines } from "../kit/processes/lifetime.ts";
import { commit } from "../kit/processes/child.ts";
import { accusationOf, repetitionOf, runChaos, type RunOptions, tablesOf } from "./chaos.ts";
import { DISTURBANCES } from "./faults/disturbances.ts";
import { leftOutOf } from "./host/instruments.ts";
import { type ChaosOptions, parseOptions, USAGE, UsageError } from "./options.ts";
import { routedTablesOf, runRouted } from "./routed/run.ts";

const say = progressLines("chaos");
const cleanups = new Cleanups();
const isStopping = endOnSignals(cleanups, say);
try {
  process.exitCode = await run(parseOptions(process.argv.slice(2)));
} catch (error) {
  const isUsage = error instanceof UsageError;
  const text = error instanceof Error ? (isUsage ? error.message : error.stack) : String(error);
  // What was ended under its feet has not failed by itself.
  if (!isStopping()) say(`${text}${isUsage ? `\n${USAGE}` : ""}`);
  process.exitCode = isUsage ? 2 : 1;
} finally {
  await cleanups.run();
}
// A watch or a connection that is left over must not keep the run from ending.
process.exit();

/** Answers the exit code. */
async function run(options: ChaosOptions): Promise<number> {
  const { isRouted, jsonFile, minutes, only, planted, servers } = options;
  const seed = options.seed ?? Math.floor(Math.random() * 2 ** 32);
  const wanted = DISTURBANCES.filter(({ name }) => only.length === 0 || only.includes(name));
  const leftOut = await leftOutOf(wanted);
  const omissions = Object.entries(leftOut).map(([name, why]) => `LEFT OUT: ${name}: ${why}`);
  for (const line of omissions) say(line);
  if (omissions.length === wanted.length) return 1;
  const logFolder = mkdtempSync(path.join(os.tmpdir(), "cadastre-chaos-"));
  // Whatever does not end well, they are all that is left of it.
  let keepsLogs = true;
  cleanups.add(() => {
    if (keepsLogs && !isStopping()) say(`the servers' logs are in ${logFolder}`);
    else rmSync(logFolder, { recursive: true, force: true });
  });
  say(`seed ${seed}, ${servers} servers, ${minutes} minute(s)`);
  const plan: RunOptions = {
    minutes,
    servers,
    seed,
    planted,
    disturbances: wanted.filter(({ name }) => !(name in leftOut)),
    logFolder,
    say,
    onCluster: (stop) => void cleanups.add(stop),
  };
  const report = await (isRouted ? runRouted({ ...plan, cleanups }) : runChaos(plan));
  process.stdout.write("pins" in report ? routedTablesOf(report) : tablesOf(report));
  for (const line of omissions) process.stdout.write(`${line}\n`);
  const neverBit = plan.disturbances.flatMap(({ name }) => (name in report.faults ? [] : name));
  if (neverBit.length > 0) process.stdout.write(`NEVER BIT: ${neverBit.join(" ")}\n`);
  if (jsonFile !== undefined) {
    writeFileSync(jsonFile, `${JSON.stringify({ ...report, leftOut, neverBit }, undefined, 2)}\n`);
  }
  keepsLogs = report.violations.length > 0;
  if (!keepsLogs) return 0;
  const how = { commit: commit(), isRouted, servers, only, logFolder };
  process.stdout.write("pins" in report ? repetitionOf(report, how) : accusationOf(report, how));
  return 1;
}
