/**
 * The log store on real LevelDB after crashes and damage: `npm run disks`. The exit code is 0 only
 * when every fact was reproduced, nothing was violated and every planted fault was accused.
 */

import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command, Option } from "commander";
import { wholeNumber } from "../../sim/runner/whole-number.ts";
import { FACTS } from "./facts.ts";
import { PLANTED, tryPlanted } from "./planted.ts";
import { type Image, writeImage } from "./replayed-disk.ts";
import { Trial, type Violation } from "./trial.ts";

/** Every crash at every moment, and about as many damages. */
const SHARES = { crashes: 1, damages: 0.12 };
const PARTS = { facts, states, appends, planted };

const options = new Command("npm run disks --")
  .option("--states <count>", "record lives until so many states were tried", wholeNumber, 5_000)
  .option("--seed <seed>", "of the first life; the others count on", wholeNumber, 1)
  .addOption(new Option("--only <part>", "one part").choices(Object.keys(PARTS)))
  .option("--json <file>", "write the figures there too")
  .parse()
  .opts<{ states: number; seed: number; only?: string; json?: string }>();

const report: Record<string, object> = {};
for (const [name, run] of Object.entries(PARTS)) {
  if ((options.only ?? name) === name) report[name] = await run();
}
if (options.json !== undefined) {
  writeFileSync(options.json, `${JSON.stringify(report, undefined, 2)}\n`);
}

async function facts(): Promise<object> {
  const all = [];
  for (const [name, show] of Object.entries(FACTS)) {
    const seen = await show();
    (seen.isReproduced ? say : fail)(`fact ${name}: ${seen.what}`);
    all.push({ name, ...seen });
  }
  return all;
}

async function states(): Promise<object> {
  const done = await Trial.run({ shares: SHARES, onViolation }, async (trial) => {
    for (let seed = options.seed; trial.states < options.states; seed++) {
      await trial.crashLife(seed);
      say(`seed ${seed}: ${trial.states} states so far, ${trial.violations.length} violations`);
    }
  });
  say(
    `recorded: ${Object.entries(done.calls)
      .map(([kind, count]) => `${count} ${kind}`)
      .join(", ")}`,
  );
  return summarise(done);
}

async function appends(): Promise<object> {
  return summarise(
    await Trial.run({ shares: SHARES, onViolation }, (trial) => trial.failAppends()),
  );
}

async function planted(): Promise<object> {
  const all = [];
  for (const one of PLANTED) {
    const control = await tryPlanted(one);
    const { name, isAccused, what } = control;
    (isAccused ? say : fail)(`planted: ${name}: at state ${control.states}, ${what}`);
    all.push(control);
  }
  return all;
}

function summarise(trial: Trial): object {
  const { verdicts, calls } = trial;
  const row = (name: string, cells: readonly unknown[]): void =>
    say(name.padEnd(30) + cells.map((cell) => String(cell).padStart(11)).join(""));
  row(`${trial.states} different states`, ["whole", "flagged", "behind", "violation"]);
  for (const [fault, counts] of Object.entries(verdicts)) row(fault, Object.values(counts));
  return { states: trial.states, calls, verdicts, violations: trial.violations };
}

/** A seed repeats the steps, not the order in which threads made their calls: so files are kept. */
function onViolation({ script, fault, where, what }: Violation, image: Image): void {
  const files = join(mkdtempSync(join(tmpdir(), "cadastre-accused-")), "disk");
  writeImage(image, files);
  const part = script === "crowded" ? "appends" : `states --seed ${script} --states 1`;
  fail(`${fault}, ${where}: ${what}\n  kept in ${files}; npm run disks -- --only ${part}`);
}

function fail(line: string): void {
  process.exitCode = 1;
  say(`FAILED ${line}`);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
