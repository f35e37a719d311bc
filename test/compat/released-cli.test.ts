// The last release's command line still parses: verbs, flags, defaults, variables and exit codes.
import type { Command } from "commander";
import { expect, test } from "vitest";
import * as commandTable from "../kit/command-table.ts";
import type * as loaders from "../../src/cli/command-loaders.ts";
import type { CliContext } from "../../src/cli/context.ts";
import * as program from "../../src/cli/program.ts";
import * as settings from "../../src/directory/server/config/settings.ts";
import * as errors from "../../src/common/wire/errors.ts";
import { LAST_RELEASE, moduleOf, releasedBuild } from "../kit/processes/builds.ts";

interface Syntax {
  /** One line for each thing that a script may rely on. */
  readonly accepts: string[];
  /** One line for each thing that a script must give. */
  readonly demands: string[];
}

const released = await releasedBuild(LAST_RELEASE);

/** Of the release, and of today. */
async function syntaxes(): Promise<[Syntax, Syntax]> {
  const { loadCommands } = (await import(
    `${released.root}/dist/cli/command-loaders.js`
  )) as typeof loaders;
  const oldProgram = (await import(`${released.root}/dist/cli/program.js`)) as typeof program;
  const old = syntaxOf(oldProgram, { COMMANDS: await loadCommands([]) });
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

test("every released verb, argument, flag, choice and default is still there", async () => {
  const [old, today] = await syntaxes();
  expect(old.accepts).toContain('cadastre keyspace create --data defaults to "local"');
  expect(old.accepts.filter((line) => !today.accepts.includes(line))).toEqual([]);
});

test("no released verb demands more than it did", async () => {
  const [old, today] = await syntaxes();
  const isOfOldVerb = (line: string): boolean => old.accepts.includes(line.split(/:| --/)[0] ?? "");
  expect(old.demands).toContain("cadastre split --at");
  expect(today.demands.filter((line) => isOfOldVerb(line) && !old.demands.includes(line))).toEqual(
    [],
  );
});

test("every released setting keeps its path, variable and flag", () => {
  const old = moduleOf<typeof settings>(released, "server/config/settings.js");
  for (const { help: _help, kind: _kind, ...names } of old.SETTINGS) {
    expect(settings.SETTINGS).toContainEqual(expect.objectContaining(names));
  }
});

test("error reasons keep their statuses and exit codes, and none is added", () => {
  const [old, today] = [moduleOf<typeof errors>(released, "wire/errors.js"), errors];
  expect(today.EXIT).toMatchObject(old.EXIT);
  // The released library cannot read a reason that it does not know.
  expect(today.REASON_NAMES).toEqual(old.REASON_NAMES);
  expect(today.REASONS).toMatchObject(old.REASONS);
});
