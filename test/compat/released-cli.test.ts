// The released command line still parses: verbs, arguments, flags, defaults, variables, exit codes.
import { existsSync } from "node:fs";
import path from "node:path";
import type { Command } from "commander";
import { expect, test } from "vitest";
import * as commandTable from "../kit/command-table.ts";
import type * as loaders from "../../src/cli/command-loaders.ts";
import type { CliContext } from "../../src/cli/context.ts";
import * as program from "../../src/cli/program.ts";
import * as settings from "../../src/directory/server/config/settings.ts";
import * as errors from "../../src/common/wire/errors.ts";
import { type Build, moduleOf, releasedBuild, RELEASES } from "../kit/processes/builds.ts";

interface Syntax {
  /** One line for each thing that a script may rely on. */
  readonly accepts: string[];
  /** One line for each thing that a script must give. */
  readonly demands: string[];
}

/** Of the release, and of today. */
async function syntaxes(released: Build): Promise<[Syntax, Syntax]> {
  // The command table of 0.2.0 has a top-level await, so `moduleOf` cannot load it.
  const load = <Module>(file: string) =>
    import(path.join(released.root, "dist/cli", file)) as Promise<Module>;
  // From 0.5.0 on, the package has only the loaders of its commands.
  const table = existsSync(path.join(released.root, "dist/cli/command-table.js"))
    ? await load<typeof commandTable>("command-table.js")
    : { COMMANDS: await (await load<typeof loaders>("command-loaders.js")).loadCommands([]) };
  const old = syntaxOf(await load<typeof program>("program.js"), table);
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

test.each(RELEASES)(
  "%s: every released verb, argument, flag, choice and default is still there",
  async (release) => {
    const released = await releasedBuild(release);
    const [old, today] = await syntaxes(released);
    expect(old.accepts).toContain('cadastre keyspace create --data defaults to "local"');
    expect(old.accepts.filter((line) => !today.accepts.includes(line))).toEqual([]);
  },
);

test.each(RELEASES)("%s: no released verb demands more than it did", async (release) => {
  const released = await releasedBuild(release);
  const [old, today] = await syntaxes(released);
  const isOfOldVerb = (line: string): boolean => old.accepts.includes(line.split(/:| --/)[0] ?? "");
  expect(old.demands).toContain("cadastre split --at");
  expect(today.demands.filter((line) => isOfOldVerb(line) && !old.demands.includes(line))).toEqual(
    [],
  );
});

test.each(RELEASES)(
  "%s: every released setting keeps its path, variable and flag",
  async (release) => {
    const released = await releasedBuild(release);
    const old = moduleOf<typeof settings>(released, "server/config/settings.js");
    for (const { help: _help, kind: _kind, ...names } of old.SETTINGS) {
      expect(settings.SETTINGS).toContainEqual(expect.objectContaining(names));
    }
  },
);

test.each(RELEASES)(
  "%s: error reasons keep their statuses and exit codes, and none is added",
  async (release) => {
    const released = await releasedBuild(release);
    const [old, today] = [moduleOf<typeof errors>(released, "wire/errors.js"), errors];
    expect(today.EXIT).toMatchObject(old.EXIT);
    // The released library cannot read a reason that it does not know.
    expect(today.REASON_NAMES).toEqual(old.REASON_NAMES);
    expect(today.REASONS).toMatchObject(old.REASONS);
  },
);
