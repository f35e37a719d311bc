// The released command line still parses: verbs, arguments, flags, defaults, variables, exit codes.
import type { Command } from "commander";
import { beforeAll, expect, test } from "vitest";
import * as commandTable from "../../src/cli/command-table.ts";
import type { CliContext } from "../../src/cli/context.ts";
import * as program from "../../src/cli/program.ts";
import type * as settings from "../../src/server/config/settings.ts";
import type * as errors from "../../src/wire/errors.ts";
import { moduleOf, TODAY } from "./dev-cluster.ts";
import { type Build, releasedBuild } from "./released-build.ts";

let released: Build;

beforeAll(async () => {
  released = await releasedBuild();
}, 120_000);

interface Syntax {
  /** One line for each thing that a script may rely on. */
  readonly accepts: string[];
  /** One line for each thing that a script must give. */
  readonly demands: string[];
}

/** Of the release, and of today. */
function syntaxes(): [Syntax, Syntax] {
  const old = syntaxOf(
    moduleOf<typeof program>(released, "cli/program.js"),
    moduleOf<typeof commandTable>(released, "cli/command-table.js"),
  );
  return [old, syntaxOf(program, commandTable)];
}

function syntaxOf({ createProgram }: typeof program, { COMMANDS }: typeof commandTable): Syntax {
  const sink = { write: () => true, isTTY: false, columns: undefined };
  const world = { stdout: sink, stderr: sink, env: {}, cwd: ".", commands: COMMANDS };
  const syntax: Syntax = { accepts: [], demands: [] };
  // No verb runs, so none uses its context.
  describeVerb(createProgram({} as CliContext, world), "cadastre", syntax);
  return syntax;
}

function describeVerb(command: Command, verb: string, syntax: Syntax): void {
  const { accepts, demands } = syntax;
  accepts.push(verb);
  for (const [at, argument] of command.registeredArguments.entries()) {
    accepts.push(`${verb}: argument ${at}`);
    if (argument.required) demands.push(`${verb}: argument ${at}`);
  }
  for (const option of command.options) {
    const flag = `${verb} ${option.long}`;
    accepts.push(`${flag} ${option.required ? "takes a value" : "stands alone"}`);
    if (option.short !== undefined) accepts.push(`${flag} is ${option.short}`);
    if (option.defaultValue !== undefined) {
      accepts.push(`${flag} defaults to ${JSON.stringify(option.defaultValue)}`);
    }
    for (const choice of option.argChoices ?? []) accepts.push(`${flag} ${choice}`);
    if (option.mandatory) demands.push(flag);
  }
  for (const sub of command.commands) describeVerb(sub, `${verb} ${sub.name()}`, syntax);
}

test("every released verb, argument, flag, choice and default is still there", () => {
  const [old, today] = syntaxes();
  expect(old.accepts).toContain('cadastre keyspace create --data defaults to "local"');
  expect(old.accepts.filter((line) => !today.accepts.includes(line))).toEqual([]);
});

test("no released verb demands more than it did", () => {
  const [old, today] = syntaxes();
  const isOfOldVerb = (line: string): boolean => old.accepts.includes(line.split(/:| --/)[0] ?? "");
  expect(old.demands).toContain("cadastre split --at");
  expect(today.demands.filter((line) => isOfOldVerb(line) && !old.demands.includes(line))).toEqual(
    [],
  );
});

test("every released setting keeps its path, variable and flag", () => {
  const load = (build: Build) => moduleOf<typeof settings>(build, "server/config/settings.js");
  const [old, today] = [load(released), load(TODAY)];
  for (const { help: _help, kind: _kind, ...names } of old.SETTINGS) {
    expect(today.SETTINGS).toContainEqual(expect.objectContaining(names));
  }
});

test("error reasons keep their statuses and exit codes, and none is added", () => {
  const load = (build: Build) => moduleOf<typeof errors>(build, "wire/errors.js");
  const [old, today] = [load(released), load(TODAY)];
  expect(today.EXIT).toMatchObject(old.EXIT);
  // The released library cannot read a reason that it does not know.
  expect(today.REASON_NAMES).toEqual(old.REASON_NAMES);
  expect(today.REASONS).toMatchObject(old.REASONS);
});
