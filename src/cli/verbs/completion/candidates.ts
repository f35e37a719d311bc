// Completion candidates for a partly typed command line, read from the command tree.
// Subcommands, options and their choices need no list of their own.
import type { Command, Option } from "commander";

export interface Candidate {
  readonly word: string;
  readonly description: string;
}

/** "files" leaves the word to the shell's own file name completion. */
export type Completion = readonly Candidate[] | "files";

/** Placeholders, as in `--config <file>`, that stand for a path. */
const PATH_PLACEHOLDER = /[<[](file|dir)[>\]]/;

interface Position {
  readonly command: Command;
  /** The option whose value comes next. */
  readonly awaited: Option | undefined;
  readonly hasArguments: boolean;
  /** After `--`, no word is an option. */
  readonly optionsEnded: boolean;
}

/** `words` follow `cadastre`. The last one is being completed, and may be empty. */
export function complete(program: Command, words: readonly string[]): Completion {
  const typed = words.at(-1) ?? "";
  const { command, awaited, hasArguments, optionsEnded } = walk(program, words.slice(0, -1));
  // Bash splits `--output=json` into three words.
  if (awaited !== undefined) return valuesOf(awaited, "", typed === "=" ? "" : typed);
  if (typed.startsWith("-") && !optionsEnded) return completeOption(command, typed);
  if (PATH_PLACEHOLDER.test(command.usage())) return "files";
  if (hasArguments) return [];
  const help = command.createHelp();
  return help
    .visibleCommands(command)
    .map((one) => ({ word: one.name(), description: help.subcommandDescription(one) }))
    .filter(({ word }) => word.startsWith(typed));
}

function walk(program: Command, words: readonly string[]): Position {
  let command = program;
  let awaited: Option | undefined;
  let hasArguments = false;
  let optionsEnded = false;
  for (const word of words) {
    if (awaited !== undefined) {
      if (word !== "=") awaited = undefined;
    } else if (word === "--") {
      optionsEnded = true;
    } else if (word.startsWith("-") && !optionsEnded) {
      awaited = optionWithValue(command, word);
    } else {
      const next = command.commands.find((one) => one.name() === word);
      // A stray word may be the rest of a value that bash split at a colon, so keep looking.
      if (next === undefined) hasArguments ||= command.parent !== null && word !== "help";
      else [command, hasArguments] = [next, false];
    }
  }
  return { command, awaited, hasArguments, optionsEnded };
}

function completeOption(command: Command, typed: string): Completion {
  const [flag = "", value] = typed.split("=");
  if (value !== undefined) {
    const option = optionWithValue(command, flag);
    return option === undefined ? [] : valuesOf(option, `${flag}=`, value);
  }
  return optionsOf(command)
    .map((option) => ({ word: option.long ?? option.flags, description: option.description }))
    .filter(({ word }) => word.startsWith(typed));
}

function valuesOf(option: Option, prefix: string, typed: string): Completion {
  if (PATH_PLACEHOLDER.test(option.flags)) return "files";
  return (option.argChoices ?? [])
    .filter((choice) => choice.startsWith(typed))
    .map((choice) => ({ word: `${prefix}${choice}`, description: "" }));
}

function optionWithValue(command: Command, flag: string): Option | undefined {
  return optionsOf(command).find((one) => one.required && [one.short, one.long].includes(flag));
}

function optionsOf(command: Command): readonly Option[] {
  const help = command.createHelp();
  const options = [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
  return [...new Map(options.map((option) => [option.long, option])).values()];
}
