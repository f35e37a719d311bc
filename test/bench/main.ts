/**
 * The benchmark: `npm run bench`. Runs the scenarios one after the other, each on clusters of its
 * own, writes what was found, and ends everything it has started, whatever happens. The exit code
 * is 0 when everything that was asked for could be measured: a missed floor is a result.
 */

import { readFileSync, writeFileSync } from "node:fs";
import os from "node:os";
import { z } from "zod";
import { defined } from "../../src/base/assert.ts";
import { Bench, type Finding, type Scenario, type Setting } from "./bench.ts";
import { Cleanups } from "./cleanups.ts";
import { EtcdCluster, etcdVersion } from "./clusters/etcd-cluster.ts";
import { OurCluster } from "./clusters/our-cluster.ts";
import { Profiles } from "./clusters/profiles.ts";
import { type BenchOptions, parseOptions, USAGE, UsageError } from "./options.ts";
import { machineFacts } from "./report/machine.ts";
import { JsonRow, type Row, type RowHead, rowsToJson } from "./report/results.ts";
import { toReport, withResults } from "./report/tables.ts";

const PAGE = new URL("../../docs/performance.md", import.meta.url);

const cleanups = new Cleanups();
let isStopping = false;
endOnSignals();
try {
  const options = parseOptions(process.argv.slice(2));
  if (options.pageFiles.length > 0) writePage(options.pageFiles);
  else process.exitCode = await run(options);
} catch (error) {
  const isUsage = error instanceof UsageError;
  const text = error instanceof Error ? (isUsage ? error.message : error.stack) : String(error);
  say(`${text}${isUsage ? `\n${USAGE}` : ""}`);
  process.exitCode = isUsage ? 2 : 1;
} finally {
  await cleanups.run();
}

/** Answers the exit code. */
async function run(options: BenchOptions): Promise<number> {
  const { sizes, jsonFile, resultsFile, isShort } = options;
  const withPeer = options.withPeer && etcdVersion() !== undefined;
  if (options.withPeer && !withPeer) say("etcd is SKIPPED: install it (Debian: etcd-server)");
  const profiles = new Profiles(options.profileFolder, say);
  const setting = { sizes, withPeer, withRelease: !isShort, profiles, cleanups, say };
  const facts = `${machineFacts(cleanups)}; ${sizes.rounds} rounds of ${sizes.measureMs} ms`;
  const rows: JsonRow[] = [];
  let shared: Promise<Bench> | undefined;
  const bench = () => (isShort ? (shared ??= startPair(setting)) : startPair(setting));
  for (const scenario of options.scenarios) {
    rows.push(...rowsToJson(await runScenario(scenario, setting, bench), facts));
    if (isStopping) break;
    // After each scenario, so that a run that is cut short keeps what it has found.
    if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(rows, undefined, 2)}\n`);
    // What one scenario leaves behind must not slow the next one.
    if (!isShort) await cleanups.run();
  }
  const report = toReport(rows);
  process.stdout.write(report);
  if (resultsFile !== undefined) writeFileSync(resultsFile, report);
  return rows.some(({ value }) => value === null) ? 1 : 0;
}

function writePage(jsonFiles: readonly string[]): void {
  const rows = jsonFiles.flatMap((file) => {
    try {
      return z.array(JsonRow).parse(JSON.parse(readFileSync(file, "utf8")));
    } catch {
      throw new UsageError(`--page ${file}: give a file that a run with --json has written`);
    }
  });
  writeFileSync(PAGE, withResults(readFileSync(PAGE, "utf8"), rows));
  say("docs/performance.md is rewritten");
}

async function startPair(setting: Setting): Promise<Bench> {
  const [ours, peer] = await Promise.all([
    OurCluster.start(cleanups, setting.profiles.nodeOptions),
    setting.withPeer ? EtcdCluster.start(cleanups) : undefined,
  ]);
  return new Bench(setting, ours, peer);
}

async function runScenario(
  scenario: Scenario,
  setting: Setting,
  bench: () => Promise<Bench>,
): Promise<readonly Row[]> {
  try {
    const pair = "run" in scenario ? await bench() : undefined;
    say(`${scenario.name}: starting`);
    const findings = await ("run" in scenario
      ? scenario.run(defined(pair, "it has servers"))
      : scenario.runAlone(setting));
    return scenario.rows.map((head, at) => rowOf(head, findings[at]));
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    // What was ended under its feet has not failed by itself.
    if (!isStopping) say(`${scenario.name}: FAILED, ${error instanceof Error ? error.stack : why}`);
    return scenario.rows.map((head) => failedRow(head, why.replaceAll("\n", " ")));
  }
}

function rowOf(head: RowHead, finding: Finding | undefined): Row {
  if (finding === undefined) return failedRow(head, "nothing was found");
  const { ours, peer, note } = finding;
  return { ...head, outcome: { kind: "measured", ours, peer }, note };
}

function failedRow(head: RowHead, why: string): Row {
  return { ...head, outcome: { kind: "failed", why }, note: "" };
}

function say(line: string): void {
  const seconds = (performance.now() / 1_000).toFixed(1);
  process.stderr.write(`bench: ${seconds} s: ${line}\n`);
}

/** A signal, or the end of whoever started us, undoes everything first. */
function endOnSignals(): void {
  const end = (signal: "SIGINT" | "SIGTERM" | "SIGHUP"): void => {
    if (!isStopping) say(`stopping (${signal})`);
    isStopping = true;
    void cleanups.run().finally(() => process.exit(128 + os.constants.signals[signal]));
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, end);
  process.once("disconnect", () => end("SIGTERM"));
  process.channel?.unref();
}
