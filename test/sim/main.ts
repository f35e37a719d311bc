/**
 * `npm run sim`: the deterministic simulations of the whole, of data and of gray failures. Runs
 * seeds, prints what failed with how to repeat it, minimises the first failures, and tells what was
 * covered. The exit code is 0 only when nothing failed.
 *
 * With --seed one seed runs in this process and prints every event, a line each.
 */

import { writeFileSync } from "node:fs";
import os from "node:os";
import { fileURLToPath } from "node:url";
import { commit } from "../kit/processes/child.ts";
import { missing, newCoverage } from "./runner/coverage.ts";
import { APP_COVERAGE } from "./data/apps/app-profile.ts";
import { INCOMING_COVERAGE } from "./data/fleet/incoming/rounds.ts";
import { MIXED_COVERAGE } from "./data/mixed-profile.ts";
import { STATE_COVERAGE } from "./data/state/profile.ts";
import { TOOL_COVERAGE } from "./data/tools/profile.ts";
import { HEARTBEAT_COVERAGE } from "./heartbeats/coverage.ts";
import { minimise } from "./runner/minimise.ts";
import { commandOf, parseOptions, type SimOptions, USAGE, UsageError } from "./runner/options.ts";
import { runSeed } from "./run-seed.ts";
import { type Failure, SeedFailure } from "./runner/seed-failure.ts";
import type { Chosen } from "./shape.ts";
import { runChosen, runOnWorkers, type SeedResult, serveSeeds } from "./runner/workers.ts";

/** So many seeds meet everything that the simulation can do. */
const COVERING_SEEDS = 1_000;
const COVERING_DATA_SEEDS = 100;
/** A run that chooses nothing has one seed of the data simulation for this many of the whole. */
const SEEDS_PER_DATA_SEED = 10;
/** If it is limited by time, the data simulation gets this share. */
const DATA_TIME_SHARE = 0.25;
/** Likewise for gray failures. The default of 100 seeds then meets a good part of the scenarios. */
const SEEDS_PER_GRAY_SEED = 5;
const GRAY_TIME_SHARE = 0.2;
const HEARTBEAT_TIME_SHARE = 0.1;
const TOOL_TIME_SHARE = 0.1;
const WHOLE_TIME_SHARE =
  1 - DATA_TIME_SHARE - GRAY_TIME_SHARE - HEARTBEAT_TIME_SHARE - TOOL_TIME_SHARE;
/** What a run of a profile must have met, if it has enough seeds. */
const DEMANDED: Readonly<Record<string, readonly string[]>> = {
  data: [...MIXED_COVERAGE, ...APP_COVERAGE],
  fleet: INCOMING_COVERAGE,
  heartbeats: HEARTBEAT_COVERAGE,
  "tool-copies": TOOL_COVERAGE,
  state: STATE_COVERAGE,
};
const LOGS_PRINTED = 3;
const PROGRESS_MS = 10_000;

class Tally {
  readonly coverage: Record<string, number> = {};
  readonly failed: Failure[] = [];
  passed = 0;
  events = 0;
  virtualMs = 0;

  add(result: SeedResult): void {
    if (result.kind === "failed") {
      const { seed, what, troubles } = result;
      this.failed.push({ seed, what, troubles });
      return;
    }
    const { run } = result;
    this.passed++;
    this.events += run.events;
    this.virtualMs += run.virtualMs;
    for (const [what, count] of Object.entries(run.coverage)) {
      this.coverage[what] = (this.coverage[what] ?? 0) + count;
    }
  }

  get seeds(): number {
    return this.passed + this.failed.length;
  }
}

if (process.argv[2] === "--worker") {
  serveSeeds();
} else {
  endWithParent();
  try {
    process.exitCode = await main(parseOptions(process.argv.slice(2)));
  } catch (error) {
    const isUsage = error instanceof UsageError;
    const text = error instanceof Error ? (isUsage ? error.message : error.stack) : String(error);
    say(`${text}${isUsage ? `\n${USAGE}` : ""}`);
    process.exitCode = isUsage ? 2 : 1;
  }
}

/** Whoever holds a channel to us takes us along, also while we are still being loaded. */
function endWithParent(): void {
  if (process.send === undefined) return;
  if (!process.connected) process.exit(1);
  process.once("disconnect", () => process.exit(1));
  process.channel?.unref();
}

/** Answers the exit code. */
async function main(options: SimOptions): Promise<number> {
  const tallies: Tally[] = [];
  const failed: { seed: number; what: string }[] = [];
  let isCovered = true;
  for (const part of partsOf(options)) {
    const tally = new Tally();
    tallies.push(tally);
    await (part.isVerbose ? runVerbosely(part, tally) : runMany(part, tally));
    if (!part.isVerbose && !reportCoverage(part, tally)) isCovered = false;
    const flag = part.profile === options.profile ? "" : `--${part.profile}: `;
    failed.push(...tally.failed.map(({ seed, what }) => ({ seed, what: flag + what })));
  }
  const passed = tallies.reduce((sum, tally) => sum + tally.passed, 0);
  const seeds = passed + failed.length;
  if (options.jsonFile !== undefined) {
    const [coverage, dataCoverage, grayCoverage, heartbeatCoverage, toolCoverage] = tallies.map(
      (tally) => tally.coverage,
    );
    const report = {
      seeds,
      passed,
      failed,
      coverage,
      dataCoverage,
      grayCoverage,
      heartbeatCoverage,
      toolCoverage,
    };
    writeFileSync(options.jsonFile, `${JSON.stringify(report, undefined, 2)}\n`);
  }
  for (const { seed, what } of failed) say(`seed ${seed}: ${what}`);
  // It may take long, and is interrupted without loss: the report is written.
  if (!options.isVerbose && options.profile === undefined)
    await printMinimised(tallies[0]?.failed ?? [], options);
  say(`${passed} of ${seeds} seeds passed`);
  return failed.length === 0 && isCovered ? 0 : 1;
}

function partsOf(options: SimOptions): SimOptions[] {
  const { clocks, isVerbose, keep, minutes, mode, profile, seeds } = options;
  if (isVerbose || (profile ?? mode ?? clocks ?? keep) !== undefined) return [options];
  return [
    { ...options, minutes: minutes && minutes * WHOLE_TIME_SHARE },
    {
      ...options,
      profile: "data",
      seeds: seeds && Math.ceil(seeds / SEEDS_PER_DATA_SEED),
      minutes: minutes && minutes * DATA_TIME_SHARE,
    },
    {
      ...options,
      profile: "gray",
      seeds: seeds && Math.ceil(seeds / SEEDS_PER_GRAY_SEED),
      minutes: minutes && minutes * GRAY_TIME_SHARE,
    },
    {
      ...options,
      profile: "heartbeats",
      seeds: seeds && Math.ceil(seeds / SEEDS_PER_DATA_SEED),
      minutes: minutes && minutes * HEARTBEAT_TIME_SHARE,
    },
    {
      ...options,
      profile: "tool-copies",
      seeds: seeds && Math.ceil(seeds / SEEDS_PER_DATA_SEED),
      minutes: minutes && minutes * TOOL_TIME_SHARE,
    },
  ];
}

/** Returns false if something never happened although there were enough seeds. */
function reportCoverage(options: SimOptions, { coverage, seeds }: Tally): boolean {
  const { profile } = options;
  const words = Object.entries(coverage).map(([what, count]) => `${what} ${count}`);
  say(`coverage: ${(profile ? words.toSorted((a, b) => a.localeCompare(b)) : words).join(", ")}`);
  const demanded = profile && DEMANDED[profile];
  if (profile !== undefined && demanded === undefined) return true;
  const enough = profile ? COVERING_DATA_SEEDS : COVERING_SEEDS;
  if (seeds < enough) {
    say(`coverage is demanded from ${enough} seeds on`);
    return true;
  }
  const lacking = demanded
    ? demanded.filter((what) => coverage[what] === undefined)
    : missing({ ...newCoverage(), ...coverage }, options);
  if (lacking.length > 0) say(`never happened in ${seeds} seeds: ${lacking.join(", ")}`);
  return lacking.length === 0;
}

async function runVerbosely(options: SimOptions, tally: Tally): Promise<void> {
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  try {
    const run = await runChosen(options.first, { ...options, print });
    tally.add({ kind: "passed", run });
    const { coverage: _, ...facts } = run;
    print(JSON.stringify(facts));
  } catch (error) {
    if (!(error instanceof SeedFailure)) throw error;
    const { seed, what, troubles, message } = error;
    print(message);
    tally.add({ kind: "failed", seed, what, troubles, log: message });
  }
}

async function runMany(options: SimOptions, tally: Tally): Promise<void> {
  const { first, seeds, minutes, mode, clocks, keep, profile, fault, severity } = options;
  const startMs = performance.now();
  const endMs = minutes === undefined ? Number.POSITIVE_INFINITY : startMs + minutes * 60_000;
  let next = first;
  let toldMs = startMs;
  await runOnWorkers({
    workers: options.workers ?? os.availableParallelism(),
    program: fileURLToPath(import.meta.url),
    nodeArgs: process.execArgv,
    chosen: { mode, clocks, keep, profile, fault, severity },
    nextSeed: () => {
      const isOver = seeds === undefined ? performance.now() >= endMs : next - first >= seeds;
      return isOver ? undefined : next++;
    },
    onResult: (result) => {
      tally.add(result);
      if (result.kind === "failed") printFailure(result, options, tally);
      if (performance.now() - toldMs < PROGRESS_MS) return;
      toldMs = performance.now();
      say(`${tally.seeds} seeds, ${tally.failed.length} failed`);
    },
  });
  const seconds = (performance.now() - startMs) / 1_000;
  const perSeed = (value: number): string => (value / Math.max(1, tally.passed)).toFixed(0);
  say(
    `${profile ?? "whole"}: seeds ${first} to ${next - 1} in ${seconds.toFixed(1)} s;` +
      ` ${perSeed(tally.events)} events and ${perSeed(tally.virtualMs)} virtual ms each`,
  );
}

async function printMinimised(failed: readonly Failure[], { mode, clocks }: Chosen): Promise<void> {
  const reducible = failed.filter(({ troubles }) => troubles.length > 0);
  for (const failure of reducible.slice(0, LOGS_PRINTED)) {
    say(`minimising seed ${failure.seed}, which had ${failure.troubles.length} troubles`);
    const needed = await minimise(failure, (keep) => runSeed(failure.seed, { mode, clocks, keep }));
    say(`it needs ${needed.length}: ${commandOf(failure.seed, { mode, clocks, keep: needed })}`);
  }
}

/** Seed, commit and command; for the first ones the last events, too. */
function printFailure(
  { seed, what, log }: Extract<SeedResult, { kind: "failed" }>,
  chosen: SimOptions,
  tally: Tally,
): void {
  if (tally.failed.length <= LOGS_PRINTED) process.stdout.write(`${log}\n`);
  say(`seed ${seed} FAILED at commit ${commit()}: ${what}`);
  say(`again: ${commandOf(seed, chosen)}`);
}

function say(line: string): void {
  process.stdout.write(`sim: ${line}\n`);
}
