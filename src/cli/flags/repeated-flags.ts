// Warnings about a flag that takes one value and was given several. The last value still holds,
// because scripts override a flag by repeating it. A flag that keeps all its values says
// "repeatable" in its help.
import type { Command } from "commander";
import { printableLine } from "../../common/base/text/printable.ts";
import type { CliContext } from "../context.ts";

/** Call it when all verbs are registered, so that their own hooks can reject a command first. */
export function warnOfRepeatedFlags(
  program: Command,
  context: CliContext,
  isService: (verb: Command) => boolean,
): void {
  const warnings = new Map<string, string>();
  const flush = (): void => {
    for (const warning of warnings.values()) {
      const isJson = context.options.output === "json";
      const line = isJson ? JSON.stringify({ warning }) : `warning: ${printableLine(warning)}`;
      context.stderr.write(`${line}\n`);
    }
    warnings.clear();
  };
  for (const command of commandsUnder(program)) {
    for (const option of command.options) {
      if (option.description.includes("; repeatable")) continue;
      const [name, values] = [option.name(), new Set<unknown>()];
      command.on(`option:${name}`, (value: unknown) => {
        if (values.add(value).size === 1) return;
        const used = `only the last value, ${JSON.stringify(value)}, is used`;
        warnings.set(name, `--${name} is given more than once, and ${used}; give it once`);
      });
    }
    command.hook("preAction", (_command, verb) => {
      // With -o json, scripts parse the standard error of a failed verb as one object.
      if (verb === command && (context.options.output !== "json" || isService(verb))) flush();
    });
  }
  program.hook("postAction", flush);
}

export function commandsUnder(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsUnder)];
}
