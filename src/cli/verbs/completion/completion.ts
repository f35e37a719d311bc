// `cadastre completion SHELL` prints a completion script. The script calls `completion words`.
// Nothing here contacts a server, so completion works offline.
import type { Command } from "commander";
import { type Completion, complete } from "./candidates.ts";
import { FILES, SHELLS } from "./scripts.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { addExamples } from "../../messages/help.ts";

export const completionCommand: CommandModule = {
  register(program: Command, context: CliContext): void {
    const completion = program
      .command("completion")
      .description("Print a completion script for bash, zsh or fish.");
    addExamples(completion, [{ run: "npx cadastre completion bash", does: "the script for bash" }]);
    for (const [name, { script, setUp }] of Object.entries(SHELLS)) {
      const shell = completion
        .command(name)
        .summary(`Print the script for ${name}.`)
        .description(`Print the script for ${name}. With \`cadastre\` on your PATH, ${setUp}.`)
        .action(() => context.stdout.write(script));
      addExamples(shell, [{ run: `npx cadastre completion ${name}`, does: "print the script" }]);
    }
    const words = completion
      .command("words", { hidden: true })
      .description("List the completions of the last word. The completion scripts call this.")
      .argument("[words...]", "the words typed after `cadastre`")
      .action((typed: string[]) => context.stdout.write(replyOf(complete(program, typed))));
    addExamples(words, [
      { run: "npx cadastre completion words -- cluster re", does: "remove and replace" },
    ]);
  },
};

function replyOf(completion: Completion): string {
  if (completion === "files") return `${FILES}\n`;
  return completion.map(({ word, description }) => `${word}\t${description}\n`).join("");
}
