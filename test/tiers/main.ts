/** The arguments of `npm run verify`. It writes what they select, and .ci/tests.mjs runs that. */

import { existsSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Command, Option } from "commander";
import { readTimes } from "./file-times.ts";
import { changedSince, concernedBy, everything } from "./selection.ts";
import { ROOT } from "./tiers.ts";

const command: Command = new Command("npm run verify --")
  .argument("[PATH...]", "only the slow tests in or about these files and folders")
  .option("--since <COMMIT>", "only those about what has changed since then, committed or not")
  .option("--list", "print the files with their seconds, and run nothing")
  .addOption(new Option("--plan <FILE>").hideHelp())
  .parse();
const { list, plan, since } = command.opts<{ list?: true; plan?: string; since?: string }>();

const paths = [...command.args.map(pathOf), ...(since === undefined ? [] : changesOf(since))];
const isAll = paths.includes("") || (paths.length === 0 && since === undefined);
const selection = isAll ? everything() : concernedBy(paths);
const times = readTimes(ROOT);
const { files, hasSeeds } = selection;
if (list)
  for (const file of files) say(`${(times.get(file)?.toFixed(0) ?? "").padStart(5)} ${file}`);
else if (plan !== undefined) writeFileSync(plan, JSON.stringify(selection));
const share = `${files.length} of ${everything().files.length} slow test files`;
say(`verify: selected ${share}${hasSeeds ? ", and the seeds of the simulations" : ""}`);

/** npm runs a script at the top, so a path counts from where npm was started. */
function pathOf(given: string): string {
  const folders = [process.env["INIT_CWD"] ?? ROOT, ROOT];
  const found = folders
    .map((folder) => path.resolve(folder, given))
    .flatMap((one) => [one, `${one}.test.ts`])
    .filter((one) => existsSync(one))
    .map((one) => path.relative(ROOT, one).replaceAll(path.sep, "/"))
    .find((one) => !one.startsWith(".."));
  const name = JSON.stringify(given);
  if (found === undefined) {
    refuse(
      `${name} is no path in this checkout; for a commit, use npm run verify -- --since COMMIT`,
    );
  }
  if (found.startsWith("test/") && concernedBy([found]).files.length === 0) {
    refuse(`${name} has no slow tests; run its tests with npm test -- PATH`);
  }
  return found;
}

function changesOf(commit: string): string[] {
  try {
    return changedSince(commit);
  } catch {
    return refuse(`git cannot compare with ${JSON.stringify(commit)}; name a commit of this clone`);
  }
}

function refuse(why: string): never {
  return command.error(`verify: ${why}`, { exitCode: 2 });
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
