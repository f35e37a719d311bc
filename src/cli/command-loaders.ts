// The command table: every top-level command of the CLI, under its heading in `cadastre --help`.
// A new command in verbs/ is added here and nowhere else. Each command is imported on demand,
// because loading modules is most of what a short command costs.
import { PROCESS_WORLD } from "./connect.ts";
import type { CommandModule } from "./context.ts";
import { commandWords } from "./messages/help.ts";
import type { VerbWorld } from "./verb-world.ts";

type Loader = (world: VerbWorld) => Promise<CommandModule>;

const GROUPS: Readonly<Record<string, Readonly<Record<string, Loader>>>> = {
  "To try it out:": {
    dev: async () => (await import("./verbs/dev/dev.ts")).devCommand(),
    demo: async (world) => (await import("./verbs/demo/demo.ts")).demoCommand(world),
    certs: async () => (await import("./verbs/certs/certs.ts")).certsCommand,
  },
  "For application developers:": {
    keyspace: async (world) =>
      (await import("./verbs/keyspace/keyspace.ts")).keyspaceCommand(world),
    sidecar: async (world) => (await import("./verbs/sidecar/sidecar.ts")).sidecarCommand(world),
    gateway: async (world) => (await import("./verbs/gateway.ts")).gatewayCommand(world),
    route: async (world) => (await import("./verbs/route.ts")).routeCommand(world),
    watch: async (world) => (await import("./verbs/watch/watch.ts")).watchCommand(world),
    explain: async (world) => (await import("./verbs/explain/explain.ts")).explainCommand(world),
  },
  "For operators of storage nodes:": {
    node: async (world) => (await import("./verbs/node/node.ts")).nodeCommand(world),
    range: async (world) => (await import("./verbs/range.ts")).rangeCommand(world),
    top: async (world) => (await import("./verbs/top/top.ts")).topCommand(world),
    balancer: async (world) => (await import("./verbs/balancer.ts")).balancerCommand(world),
    grant: async (world) => (await import("./verbs/grant/grant.ts")).grantCommand(world),
    release: async (world) => (await import("./verbs/release.ts")).releaseCommand(world),
    split: async (world) => (await import("./verbs/bounds/split.ts")).splitCommand(world),
    merge: async (world) => (await import("./verbs/bounds/merge.ts")).mergeCommand(world),
    move: async (world) => (await import("./verbs/move/move.ts")).moveCommand(world),
    data: async (world) => (await import("./verbs/data.ts")).dataCommand(world),
    import: async (world) => (await import("./verbs/import/import.ts")).importCommand(world),
  },
  "For operators of the servers:": {
    serve: async () => (await import("./verbs/serve.ts")).serveCommand,
    status: async (world) => (await import("./verbs/status/status.ts")).statusCommand(world),
    cluster: async (world) => (await import("./verbs/cluster/cluster.ts")).clusterCommand(world),
    shard: async (world) => (await import("./verbs/shard/shard.ts")).shardCommand(world),
    backup: async (world) => (await import("./verbs/backup/backup.ts")).backupCommand(world),
    router: async (world) => (await import("./verbs/router.ts")).routerCommand(world),
  },
  "For everybody:": {
    completion: async () => (await import("./verbs/completion/completion.ts")).completionCommand,
    version: async (world) => (await import("./verbs/version.ts")).versionCommand(world),
  },
};

const TABLE = Object.entries(GROUPS).flatMap(([heading, loaders]) =>
  Object.entries(loaders).map(([name, load]) => ({ heading, name, load })),
);

/**
 * Loads the commands that this command line needs. If it names no known command, that is all of
 * them: help and spelling suggestions list every command. Completion walks them all as well.
 */
export function loadCommands(
  argv: readonly string[],
  world: VerbWorld = PROCESS_WORLD,
): Promise<CommandModule[]> {
  const [named = ""] = commandWords(argv);
  // In `cadastre --help status`, the help is that of the whole program.
  const asksForHelp = argv.includes("--help") || argv.includes("-h");
  const isKnown = TABLE.some(({ name }) => name === named);
  const needsAll = asksForHelp || named === "completion" || !isKnown;
  // `version` also registers the global option --version.
  const needed = TABLE.filter(({ name }) => needsAll || name === named || name === "version");
  return Promise.all(needed.map(async ({ heading, load }) => under(heading, await load(world))));
}

function under(heading: string, command: CommandModule): CommandModule {
  return {
    register: (program, context) => command.register(program.commandsGroup(heading), context),
  };
}
