// The CLI reference, from the command tree that `--help` is made of. An option or an example
// that several commands share is printed once.

import type { Command } from "commander";
import { COMMANDS } from "../../kit/command-table.ts";
import type { CliContext } from "../../../src/cli/context.ts";
import { createProgram } from "../../../src/cli/program.ts";
import { SETTINGS } from "../../../src/directory/server/config/settings.ts";
import { anchorOf } from "../markdown.ts";
import { code, list } from "./table.ts";

/** The program with all its commands. It is only inspected, so it needs no context. */
export function commandTree(): Command {
  const silent = { write: () => {}, columns: undefined };
  const world = { stdout: silent, stderr: silent, env: {}, cwd: ".", commands: COMMANDS };
  return createProgram({} as CliContext, world);
}

export function withDescendants(command: Command): Command[] {
  return [command, ...subcommands(command).flatMap(withDescendants)];
}

interface Parameter {
  /** As in a usage line: `<id>`, `[command...]` or `--zone <name>`. */
  readonly syntax: string;
  readonly meaning: string;
}

interface Example {
  readonly line: string;
  readonly comment: string;
}

const REQUIRED = " (required)";
/** A meaning of up to this many words is repeated, because a link to it would be no shorter. */
const REPEATED_WORDS_MAX = 3;
/** An option of this many commands, under different verbs, is described in a section of its own. */
const COMMON_COMMANDS_MIN = 5;
/** The words that do not count when an example's comment is compared with its command. */
const FILLER = /^(a|an|and|as|for|in|it|its|of|one|same|show|the|their|this|to)$/;

export function cliReference(): string {
  const program = commandTree();
  const commands = withDescendants(program).slice(1);
  const common = commands.flatMap(parametersOf).filter((one) => isCommon(usersOf(one, commands)));
  return [
    index(subcommands(program)),
    "## Global options",
    list(parametersOf(program).map(itemOf)),
    "## Common options",
    "These apply only to the commands that list them.",
    list([...new Set(common.map(itemOf))]),
    ...commands.map((command) => section(command, commands)),
  ].join("\n\n");
}

/** The groups of `cadastre --help`. */
function index(commands: readonly Command[]): string {
  const headings = [...new Set(commands.map((one) => one.helpGroup()))];
  const linksUnder = (heading: string): string[] =>
    commands.filter((one) => one.helpGroup() === heading).map((one) => linkTo(one));
  return headings.map((heading) => `- ${heading} ${linksUnder(heading).join(", ")}`).join("\n");
}

function section(command: Command, all: readonly Command[]): string {
  const level = command.parent?.parent === null ? "##" : "###";
  const aliases = command.aliases().map((alias) => ` Alias: ${code(alias)}.`);
  return [
    `${level} ${nameOf(command)}`,
    command.description() + aliases.join(""),
    parameterList(command, all),
    exampleBlock(command),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

function parameterList(command: Command, all: readonly Command[]): string {
  const own: string[] = [];
  const elsewhere = new Map<string, string[]>();
  for (const parameter of parametersOf(command)) {
    const pointer = pointerTo(parameter, command, all);
    const flag = code(parameter.syntax) + (parameter.meaning.endsWith(REQUIRED) ? REQUIRED : "");
    if (pointer === undefined) own.push(itemOf(parameter));
    else elsewhere.set(pointer, [...(elsewhere.get(pointer) ?? []), flag]);
  }
  return list([...own, ...[...elsewhere].map(([to, flags]) => `${flags.join(", ")}: ${to}`)]);
}

/** Where the option is described, or undefined if that is under this command. */
function pointerTo(
  { meaning, syntax }: Parameter,
  command: Command,
  all: readonly Command[],
): string | undefined {
  const isSetting = SETTINGS.some(
    ({ flag, help }) => syntax.startsWith(`--${flag} `) && meaning.startsWith(`${help} (else `),
  );
  if (isSetting) return "see [Settings](configuration.md#settings)";
  const users = usersOf({ meaning, syntax }, all);
  if (isCommon(users)) return "see [Common options](#common-options)";
  const [first = command] = users;
  return first === command ? undefined : `see ${linkTo(first)}`;
}

/** The commands that have this option with the same meaning. Arguments are never shared. */
function usersOf({ meaning, syntax }: Parameter, all: readonly Command[]): Command[] {
  if (!syntax.startsWith("-") || meaning.split(" ").length <= REPEATED_WORDS_MAX) return [];
  return all.filter((command) =>
    parametersOf(command).some((one) => one.syntax === syntax && one.meaning === meaning),
  );
}

function isCommon(users: readonly Command[]): boolean {
  const verbs = new Set(users.map((command) => nameOf(command).split(" ")[1]));
  return users.length >= COMMON_COMMANDS_MIN && verbs.size > 1;
}

function parametersOf(command: Command): Parameter[] {
  const help = command.createHelp();
  const positional = command.registeredArguments.map((one) => {
    const name = one.name() + (one.variadic ? "..." : "");
    const syntax = one.required ? `<${name}>` : `[${name}]`;
    return { syntax, meaning: help.argumentDescription(one) };
  });
  const options = help
    .visibleOptions(command)
    .filter(({ long }) => long !== "--help")
    .map((one) => ({
      syntax: one.flags,
      meaning: help.optionDescription(one) + (one.mandatory ? REQUIRED : ""),
    }));
  return [...positional, ...options];
}

function itemOf({ meaning, syntax }: Parameter): string {
  return `${code(syntax)}: ${meaning}`;
}

/** The examples that no subcommand has, each with its comment if that says something new. */
function exampleBlock(command: Command): string {
  const below = new Set(subcommands(command).flatMap((one) => examplesOf(one).map(lineOf)));
  const lines = examplesOf(command)
    .filter(({ line }) => !below.has(line))
    .map(({ comment, line }) => {
      const known = new Set(wordsOf(`${line} ${command.description()}`));
      return wordsOf(comment).every((word) => known.has(word)) ? line : `${line}  # ${comment}`;
    });
  return lines.length === 0 ? "" : ["```sh", ...lines, "```"].join("\n");
}

function examplesOf(command: Command): Example[] {
  let help = "";
  command.configureOutput({ writeOut: (text) => void (help += text) });
  command.outputHelp();
  const [, block] = help.split("\nExamples:\n");
  return (block?.trimEnd().split("\n") ?? []).map((text) => {
    const [line = "", comment = ""] = text.trim().split(/ {2,}/);
    return { line: line.replace(/^npx /, ""), comment };
  });
}

function lineOf({ line }: Example): string {
  return line;
}

function wordsOf(text: string): string[] {
  return (text.toLowerCase().match(/\w+/g) ?? []).filter((word) => !FILLER.test(word));
}

function linkTo(command: Command): string {
  const name = nameOf(command);
  return `[${code(name.replace(/^\S+ /, ""))}](#${anchorOf(name)})`;
}

function subcommands(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((one) => one.name() !== "help");
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}
