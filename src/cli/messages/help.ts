// How help looks, for every verb alike: bold titles on a terminal, examples at the end. The
// examples are run by a test of the documentation, so each is a whole command line.
import { styleText } from "node:util";
import { type Command, Help, type HelpConfiguration } from "commander";

/** A command line, and in a few words what it is for. */
export interface Example {
  readonly run: string;
  readonly does: string;
}

/** Adds the examples that `--help` of this verb ends with. Each verb has at least one. */
export function addExamples(command: Command, examples: readonly Example[]): void {
  command.addHelpText("after", examplesText(examples));
}

/** Exported for its test. */
export function examplesText(examples: readonly Example[]): string {
  const width = Math.max(...examples.map(({ run }) => run.length));
  const lines = examples.map(({ run, does }) => `  ${run.padEnd(width)}  ${does}`);
  return `\nExamples:\n${lines.join("\n")}`;
}

export const HELP_STYLE: HelpConfiguration = {
  showGlobalOptions: true,
  minWidthToWrap: 30,
  styleTitle: (title: string) => styleText("bold", title, { validateStream: false }),
  formatHelp: (command: Command, help: Help) =>
    command.parent === null ? overview(command, help) : new Help().formatHelp(command, help),
};

/** The help of the program itself: one line for each command, in groups, and then the options. */
function overview(program: Command, help: Help): string {
  const commands = help.visibleCommands(program);
  const nameWidth = Math.max(...commands.map((one) => one.name().length));
  // Commander's own `help` has no heading, and joins the last group.
  const lastHeading = program.commandsGroup() || "Commands:";
  const groups = help.groupItems(commands, commands, (one) => one.helpGroup() || lastHeading);
  const lineOf = (one: Command): string =>
    help.formatItem(one.name(), nameWidth, help.subcommandDescription(one), help);
  const flagWidth = help.longestOptionTermLength(program, help);
  const options = help
    .visibleOptions(program)
    .map((one) => help.formatItem(one.flags, flagWidth, help.optionDescription(one), help));
  return [
    `${help.styleTitle("Usage:")} ${help.commandUsage(program)}\n`,
    `${program.description()}\n`,
    ...[...groups].flatMap(([heading, some]) =>
      help.formatItemList(heading, some.map(lineOf), help),
    ),
    ...help.formatItemList("Options:", options, help),
  ].join("\n");
}

/** The global options that take a value. A test compares this with the program. */
export const GLOBAL_VALUE_FLAGS: readonly string[] = [
  "-o",
  "--output",
  "--endpoints",
  "--timeout",
  "--credentials",
  "--tls-ca",
  "--tls-cert",
  "--tls-key",
  "--tls-mode",
  "--token-file",
];

/** The words of a command line without options and the values of global options. */
export function commandWords(argv: readonly string[]): readonly string[] {
  return argv.filter(
    (word, at) => !word.startsWith("-") && !GLOBAL_VALUE_FLAGS.includes(argv[at - 1] ?? ""),
  );
}

/** The verb that a command line names, as far as it names one: for "`cadastre X --help`". */
export function commandPath(program: Command, argv: readonly string[]): string {
  const path = [program.name()];
  let command = program;
  for (const argument of argv) {
    const next = command.commands.find(
      (one) => one.name() === argument || one.aliases().includes(argument),
    );
    if (next === undefined) continue;
    path.push(next.name());
    command = next;
  }
  return path.join(" ");
}
