/**
 * `npm run mutants`: plants each mutant, runs the ordinary simulations on it, and writes
 * MUTANTS.md. The exit code is 0 only when every mutant that was tried is killed.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { Command, InvalidArgumentError, Option } from "commander";
import { wholeNumber } from "../runner/whole-number.ts";
import { type Mutant, PROFILE_FOLDERS, readMutants } from "./mutant.ts";
import { tableWith, unwrittenRows } from "./table.ts";
import { type Simulation, SIMULATIONS, Trials, type Verdict } from "./trial.ts";

interface Options {
  readonly rows?: readonly Mutant[];
  readonly seeds: number;
  readonly seed?: number;
  readonly only?: Simulation;
  readonly json?: string;
}

const TABLE = new URL("../MUTANTS.md", import.meta.url);

const mutants = readMutants();
const command = new Command("npm run mutants --")
  .option("--rows <A-B,C>", "only these rows", parseRows)
  .option("--seeds <N>", "of each simulation, before a mutant has survived", wholeNumber, 3_000)
  .option("--seed <S>", "this seed alone, with its last events; writes no table", wholeNumber)
  .addOption(
    new Option("--only <simulation>", "this one alone").choices([
      ...SIMULATIONS,
      ...PROFILE_FOLDERS,
    ]),
  )
  .option("--json <FILE>", "[{id, source, killed, seeds}]");
await main(command.parse().opts<Options>());

async function main({ rows = mutants, seeds, seed, only, json }: Options): Promise<void> {
  const trials = new Trials({ first: seed ?? 1, last: seed ?? seeds });
  const report = [];
  for (const mutant of rows) {
    const { id, source, lacks, hunks } = mutant;
    const isOfCore = hunks.some(({ file }) => file.startsWith("src/directory/raft/"));
    const general = SIMULATIONS.filter((one) => isOfCore || one === "whole");
    const fitting = mutant.simulation === undefined ? general : [mutant.simulation];
    const simulations = fitting.filter((one) => one === (only ?? one));
    if (simulations.length === 0 && lacks === undefined) continue;
    const verdict: Verdict =
      lacks === undefined
        ? await trials.judge(mutant, simulations)
        : { killed: false, seeds: 0, what: `does not apply: there is no ${lacks}` };
    const { killed, what, failure } = verdict;
    if (seed === undefined) {
      const former = existsSync(TABLE) ? readFileSync(TABLE, "utf8") : "";
      writeFileSync(TABLE, tableWith(former, mutants, { id, what }));
    } else if (failure !== undefined) {
      process.stdout.write(`${failure.log}\n`);
    }
    say(`${id} ${what}`);
    if (failure !== undefined) {
      const again = `--rows ${id} --only ${failure.simulation} --seed ${failure.seed}`;
      say(`  again: npm run mutants -- ${again}`);
    }
    report.push({ id, source, killed, seeds: verdict.seeds, lacks });
  }
  if (json !== undefined) writeFileSync(json, `${JSON.stringify(report, undefined, 2)}\n`);
  const tried = report.filter(({ lacks }) => lacks === undefined).length;
  const killed = report.filter((row) => row.killed).length;
  say(`${killed} of ${tried} killed; ${unwrittenRows(mutants).length} rows have no patch`);
  process.exitCode = killed === tried && report.length > 0 ? 0 : 1;
}

function parseRows(text: string): readonly Mutant[] {
  return text.split(",").flatMap((span) => {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(span) ?? [];
    const chosen = mutants.filter(({ id }) => id >= Number(first) && id <= Number(last));
    if (chosen.length > 0) return chosen;
    throw new InvalidArgumentError(`No patch is of ${span}; see test/sim/MUTANTS.md.`);
  });
}

function say(line: string): void {
  process.stdout.write(`mutants: ${line}\n`);
}
