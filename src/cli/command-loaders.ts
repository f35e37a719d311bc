// The command table: every top-level command of the CLI, in the order of `cadastre --help`. A new
// file in commands/ is added here and nowhere else. Each command is imported on demand, because
// loading modules is most of what a short command costs.
import { PROCESS_WORLD } from "./connect.ts";
import type { CommandModule } from "./context.ts";
import { commandWords } from "./help.ts";
import type { VerbWorld } from "./verb-world.ts";

const LOADERS: Readonly<Record<string, (world: VerbWorld) => Promise<CommandModule>>> = {
  dev: async () => (await import("./commands/dev.ts")).devCommand(),
  serve: async () => (await import("./commands/serve.ts")).serveCommand,
  router: async (world) => (await import("./commands/router.ts")).routerCommand(world),
  sidecar: async (world) => (await import("./commands/sidecar.ts")).sidecarCommand(world),
  gateway: async (world) => (await import("./commands/gateway.ts")).gatewayCommand(world),
  status: async (world) => (await import("./commands/status.ts")).statusCommand(world),
  cluster: async (world) => (await import("./commands/cluster.ts")).clusterCommand(world),
  backup: async (world) => (await import("./commands/backup.ts")).backupCommand(world),
  data: async (world) => (await import("./commands/data.ts")).dataCommand(world),
  keyspace: async (world) => (await import("./commands/keyspace.ts")).keyspaceCommand(world),
  shard: async (world) => (await import("./commands/shard.ts")).shardCommand(world),
  node: async (world) => (await import("./commands/node.ts")).nodeCommand(world),
  range: async (world) => (await import("./commands/range.ts")).rangeCommand(world),
  route: async (world) => (await import("./commands/route.ts")).routeCommand(world),
  grant: async (world) => (await import("./commands/grant.ts")).grantCommand(world),
  release: async (world) => (await import("./commands/release.ts")).releaseCommand(world),
  split: async (world) => (await import("./commands/split.ts")).splitCommand(world),
  merge: async (world) => (await import("./commands/merge.ts")).mergeCommand(world),
  move: async (world) => (await import("./commands/move.ts")).moveCommand(world),
  balancer: async (world) => (await import("./commands/balancer.ts")).balancerCommand(world),
  watch: async (world) => (await import("./commands/watch.ts")).watchCommand(world),
  top: async (world) => (await import("./commands/top.ts")).topCommand(world),
  demo: async (world) => (await import("./commands/demo.ts")).demoCommand(world),
  explain: async (world) => (await import("./commands/explain.ts")).explainCommand(world),
  import: async (world) => (await import("./commands/import.ts")).importCommand(world),
  certs: async () => (await import("./commands/certs.ts")).certsCommand,
  completion: async () => (await import("./commands/completion.ts")).completionCommand,
  version: async (world) => (await import("./commands/version.ts")).versionCommand(world),
};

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
  const needsAll = asksForHelp || named === "completion" || !Object.hasOwn(LOADERS, named);
  // `version` also registers the global option --version.
  const needed = Object.entries(LOADERS).filter(
    ([name]) => needsAll || name === named || name === "version",
  );
  return Promise.all(needed.map(([, load]) => load(world)));
}
