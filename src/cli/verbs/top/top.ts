// `cadastre top`: the busiest ranges, keys, tenants and storage nodes, and the servers' watches
// with the slow readers first.
import { type Command, InvalidArgumentError } from "commander";
import { parseWholeNumber } from "../../flags/arguments.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { parseName } from "../directory/options.ts";
import { addExamples } from "../../messages/help.ts";
import {
  keysView,
  type LoadFlags,
  type LoadView,
  nodesView,
  rangesView,
  readLoad,
  tenantsView,
} from "./load.ts";
import { listWatchers, watchersJson, watchersText } from "./watchers.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const WATCHES_SHOWN = 20;
const LOADS_SHOWN = 20;

const LOAD_VERBS: readonly (readonly [name: string, shows: string, view: LoadView])[] = [
  ["ranges", "the busiest ranges", rangesView],
  ["keys", "the hottest keys", keysView],
  ["tenants", "the busiest key prefixes", tenantsView],
  ["nodes", "the load of storage nodes, and their headroom", nodesView],
];

export function topCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const top = program
        .command("top")
        .description("Show the busiest ranges, keys, tenants, nodes and watches.");
      addExamples(top, [
        { run: "npx cadastre top keys --keyspace demo", does: "list the hottest keys" },
        { run: "npx cadastre top watchers", does: "list watches and their lag" },
      ]);
      const watchers = top
        .command("watchers")
        .description("List the watches of all servers, the furthest behind first.")
        .option("--limit <n>", "maximum number of watches to list", parseLimit, WATCHES_SHOWN)
        .action((options: { readonly limit: number }) => showWatchers(world, context, options));
      addExamples(watchers, [
        { run: "npx cadastre top watchers", does: "the 20 furthest behind" },
        { run: "npx cadastre top watchers --limit 1000 -o json", does: "more, as JSON" },
      ]);
      for (const [name, shows, view] of LOAD_VERBS) {
        const verb = top
          .command(name)
          .description(`Show ${shows}, over the last minute.`)
          .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
          .option("--limit <n>", `maximum number of ${name} to list`, parseLoadLimit, LOADS_SHOWN)
          .action((flags: LoadFlags, command: Command) =>
            withConnection(world, context, async ({ client }, call) => {
              const isDefaultSeparator = command.getOptionValueSource("separator") === "default";
              const load = await readLoad(client, { ...flags, isDefaultSeparator }, call, (ms) =>
                world.sleep(ms),
              );
              context.print(view(load, context.options.color));
            }),
          );
        if (view === tenantsView) {
          verb.option(
            "--separator <char>",
            "ends the tenant in a key; replaces the keyspace's setting",
            parseSeparator,
            "/",
          );
        }
        addExamples(verb, [{ run: `npx cadastre top ${name} --keyspace demo`, does: shows }]);
      }
    },
  };
}

function parseLimit(text: string): number {
  return parseWholeNumber(text, { min: 1, max: 10_000, what: "a number" });
}

function parseSeparator(text: string): string {
  if (Buffer.byteLength(text) === 1) return text;
  throw new InvalidArgumentError("Give one ASCII character, for example /.");
}

function parseLoadLimit(text: string): number {
  return parseWholeNumber(text, { min: 1, max: 200, what: "a number" });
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
