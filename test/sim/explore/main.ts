/**
 * `npm run explore`: every interleaving of three real cores within small scopes. Nothing is drawn,
 * so the same command gives the same states. The exit code is 0 only when nothing was violated.
 */

import { Command, InvalidArgumentError } from "commander";
import { type Mutant, plant, readMutants } from "../mutants/mutant.ts";
import { wholeNumber } from "../runner/whole-number.ts";

const command = new Command("npm run explore --")
  .argument("[scopes...]", "of test/sim/explore/scopes.ts; all if none is named")
  .option("--states <N>", "of one scope, at which it is cut short", wholeNumber, 2_000_000)
  .option("--mutant <ROW>", "plants a bug, to see it found", parseMutant)
  .option("--harm-only", "a broken rule is not enough: follow it until harm is done")
  .parse();
const options = command.opts<{ states: number; mutant?: Mutant; harmOnly?: true }>();
if (options.mutant !== undefined) plant(options.mutant);
const { SCOPES } = await import("./scopes.ts");
const { search } = await import("./search.ts");

const names = Object.keys(SCOPES);
const unknown = command.args.find((name) => !names.includes(name));
if (unknown !== undefined) command.error(`there is no scope ${unknown}; take ${names.join(", ")}`);
for (const [name, scope] of Object.entries(SCOPES)) {
  if (command.args.length > 0 && !command.args.includes(name)) continue;
  const outcome = search(scope, { statesMax: options.states, checksSteps: !options.harmOnly });
  const size = `${outcome.states} states, depth ${outcome.depth}`;
  if (outcome.kind === "violated") {
    for (const line of outcome.trace) say(`  ${line}`);
    say(`${name}: VIOLATED in ${outcome.trace.length} moves (${size}): ${outcome.what}`);
    process.exitCode = 1;
  } else {
    say(`${name}: ${outcome.kind === "exhausted" ? "exhausted" : "cut short"} (${size})`);
  }
}

function parseMutant(text: string): Mutant {
  const mutant = readMutants().find(({ id }) => id === wholeNumber(text));
  if (mutant?.hunks.some(({ file }) => file.startsWith("src/directory/raft/"))) return mutant;
  throw new InvalidArgumentError("It is no patch of src/directory/raft; see test/sim/mutants.");
}

function say(line: string): void {
  process.stdout.write(`explore: ${line}\n`);
}
