// The CLI reference, from the command tree that `--help` is made of.

import type { Command } from "commander";
import { COMMANDS } from "../../kit/command-table.ts";
import type { CliContext } from "../../../src/cli/context.ts";
import { createProgram } from "../../../src/cli/program.ts";
import { anchorOf } from "../markdown.ts";
import { code, table } from "./table.ts";

/** The program with all its commands. It is only inspected, so it needs no context. */
export function commandTree(): Command {
  const silent = { write: () => {}, columns: undefined };
  const world = { stdout: silent, stderr: silent, env: {}, cwd: ".", commands: COMMANDS };
  return createProgram({} as CliContext, world);
}

export function withDescendants(command: Command): Command[] {
  return [command, ...subcommands(command).flatMap(withDescendants)];
}

export function cliReference(): string {
  const program = commandTree();
  const index = subcommands(program).map((command) => [
    `[${code(command.name())}](#${anchorOf(nameOf(command))})`,
    command.description().split(/(?<=\.) /)[0] ?? "",
  ]);
  return [
    table(["Command", "Purpose"], index),
    "## Global options",
    parameters(program),
    ...withDescendants(program).slice(1).map(section),
  ].join("\n\n");
}

function section(command: Command): string {
  const level = command.parent?.parent === null ? "##" : "###";
  const aliases = command.aliases().map((alias) => ` Alias: ${code(alias)}.`);
  return [
    `${level} ${nameOf(command)}`,
    code(`${nameOf(command)} ${command.usage()}`),
    command.description() + aliases.join(""),
    parameters(command),
    examples(command),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

function parameters(command: Command): string {
  const help = command.createHelp();
  const rows = [
    ...help.visibleArguments(command).map((one) => [one.name(), help.argumentDescription(one)]),
    ...help
      .visibleOptions(command)
      .filter(({ long }) => long !== "--help")
      .map((one) => [
        one.flags,
        help.optionDescription(one) + (one.mandatory ? " (required)" : ""),
      ]),
  ];
  const cells = rows.map(([name = "", text = ""]) => [code(name), text]);
  return rows.length === 0 ? "" : table(["Argument or option", "Meaning"], cells);
}

function examples(command: Command): string {
  let help = "";
  command.configureOutput({ writeOut: (text) => void (help += text) });
  command.outputHelp();
  const [, block] = help.split("\nExamples:\n");
  if (block === undefined) return "";
  const lines = block.trimEnd().split("\n");
  const commented = lines.map((line) => line.trim().replace(/(?<=\S {2,})(?=\S)/, "# "));
  return ["```sh", ...commented, "```"].join("\n");
}

function subcommands(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return visible.filter((one) => one.name() !== "help");
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}
