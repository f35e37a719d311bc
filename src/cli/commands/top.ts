// `cadastre top`: what keeps the servers busy. So far the watches, with the slow readers first,
// which cost a server the most.
import type { Command } from "commander";
import { parseWholeNumber } from "../arguments.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { addExamples } from "../help.ts";
import { listWatchers, watchersJson, watchersText } from "../top/watchers.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

const WATCHES_SHOWN = 20;

export function topCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const top = program.command("top").description("Show what is putting load on the servers.");
      addExamples(top, [{ run: "npx cadastre top watchers", does: "list watches and their lag" }]);
      const watchers = top
        .command("watchers")
        .description("List the watches of all servers, the furthest behind first.")
        .option("--limit <n>", "maximum number of watches to list", parseLimit, WATCHES_SHOWN)
        .action((options: { readonly limit: number }) => showWatchers(world, context, options));
      addExamples(watchers, [
        { run: "npx cadastre top watchers", does: "the 20 furthest behind" },
        { run: "npx cadastre top watchers --limit 1000 -o json", does: "more, as JSON" },
      ]);
    },
  };
}

function parseLimit(text: string): number {
  return parseWholeNumber(text, { min: 1, max: 10_000, what: "a number" });
}

async function showWatchers(
  world: VerbWorld,
  context: CliContext,
  { limit }: { readonly limit: number },
): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const { color, timeoutMs } = context.options;
    const nowMs = (): number => world.wallNow().getTime();
    const watchers = await listWatchers(connection, { limit, timeoutMs, nowMs });
    context.print({
      json: () => watchersJson(watchers),
      text: () => watchersText(watchers, color),
    });
  });
}
