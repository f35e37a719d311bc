/**
 * The benchmark: `npm run bench`. Runs the scenarios one after the other, each in processes of its
 * own, writes what was found, and ends everything it has started, whatever happens. The exit code
 * is 0 when everything that was asked for could be measured: a missed floor is a result.
 */

import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { z } from "zod";
import { type Build, buildAt, isRelease, releasedBuild } from "../kit/processes/builds.ts";
import { endOnSignals, progressLines } from "../kit/processes/lifetime.ts";
import { there } from "../kit/there.ts";
import type { Scenario } from "./bench.ts";
import { Cleanups } from "../kit/processes/cleanups.ts";
import { etcdVersion } from "./clusters/etcd-cluster.ts";
import { type BenchOptions, parseOptions, USAGE, UsageError } from "./options.ts";
import { isOnPage } from "./report/layout.ts";
import { machineFacts } from "./report/machine.ts";
import { pagesOf } from "./report/pages.ts";
import { JsonRow, type Row, rowsToJson } from "./report/results.ts";
import { toReport } from "./report/tables.ts";
import { runInTurns } from "./run/turns.ts";
import { type Answer, Worker } from "./run/worker.ts";

const ROOT = new URL("../../", import.meta.url);

const say = progressLines("bench");
const cleanups = new Cleanups();
const isStopping = endOnSignals(cleanups, say);
try {
  const options = parseOptions(process.argv.slice(2));
  if (options.pageFile !== undefined) writePage(options.pageFile);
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
  const { sizes, jsonFile, resultsFile, isShort, releases } = options;
  if (options.withPeer && etcdVersion() === undefined) {
    say("etcd is SKIPPED: install it (Debian: etcd-server)");
  }
  const facts = `${machineFacts(cleanups)}; ${sizes.rounds} rounds of ${sizes.measureMs} ms`;
  const rows: JsonRow[] = [];
  const builds = [undefined, ...(await Promise.all(releases.map(otherBuild)))];
  let workers: Worker[] | undefined;
  for (const scenario of options.scenarios) {
    const startedAtMs = performance.now();
    workers ??= builds.map((build) => new Worker(process.argv.slice(2), cleanups, build));
    const answers = await runInTurns(workers, scenario.name, options.timeoutMs);
    if (isStopping()) break;
    const answer = there(answers[0]);
    const [ours = [], ...theirs] = answers.map((one) => rowsToJson(rowsOf(scenario, one), facts));
    const found = ours.flatMap((row, at) => [row, ...besideRow(at, theirs, releases)]);
    rows.push(...(options.isForPage ? found.filter(isOnPage) : found));
    // After each scenario, so that a run that is cut short keeps what it has found.
    if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(rows, undefined, 2)}\n`);
    // The short form shares one worker and its servers, because its numbers mean nothing.
    if (!isShort || answers.some(({ ok }) => !ok)) {
      await cleanups.run();
      workers = undefined;
    }
    const took = `took ${((performance.now() - startedAtMs) / 1_000).toFixed(0)} s`;
    say(`${scenario.name}: ${took}${answer.ok ? "" : ` and FAILED: ${answer.error}`}`);
    if (isStopping()) break;
  }
  const report = toReport(rows);
  process.stdout.write(report);
  if (resultsFile !== undefined) writeFileSync(resultsFile, report);
  return rows.some((row) => isOurs(row) && row.value === null) ? 1 : 0;
}

async function otherBuild(name: string): Promise<Build> {
  return isRelease(name) ? releasedBuild(name) : buildAt(path.resolve(name));
}

/** The same row of each release, as `NAME@RELEASE`. A release may lack what a scenario needs. */
function besideRow(at: number, rows: readonly JsonRow[][], releases: readonly string[]): JsonRow[] {
  return releases.map((release, which) => {
    const row = there(rows[which]?.[at]);
    const what = `the same ${isRelease(release) ? "on release" : "in"} ${release}`;
    return { ...row, name: `${row.name}@${release}`, what };
  });
}

function isOurs({ name }: JsonRow): boolean {
  return !name.includes("@");
}

function rowsIn(file: string): JsonRow[] {
  try {
    const rows = z.array(JsonRow).parse(JSON.parse(readFileSync(file, "utf8")));
    if (new Set(rows.map((row) => row.run)).size === 1) return rows;
  } catch {
    // The remedy is the same.
  }
  throw new UsageError(`--page ${file}: give the file that one run with --json has written`);
}

function writePage(jsonFile: string): void {
  const pages = pagesOf(rowsIn(jsonFile).filter(isOurs), (file) =>
    readFileSync(new URL(file, ROOT), "utf8"),
  );
  for (const [file, text] of Object.entries(pages)) {
    writeFileSync(new URL(file, ROOT), text);
    say(`${file} is rewritten`);
  }
}

function rowsOf({ rows }: Scenario, answer: Answer): Row[] {
  const why = answer.ok ? "nothing was found" : answer.error.replaceAll("\n", " ");
  return rows.map((head, at) => {
    const finding = answer.ok ? answer.value[at] : undefined;
    if (finding === undefined || !Number.isFinite(finding.ours.value)) {
      return { ...head, outcome: { kind: "failed", why }, note: "" };
    }
    const { ours, peer, note } = finding;
    return { ...head, outcome: { kind: "measured", ours, peer }, note };
  });
}
