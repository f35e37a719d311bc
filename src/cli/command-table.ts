// Every verb of the CLI, in the order of `cadastre --help`. A new file in commands/ is added here
// and nowhere else.
import { clusterCommand } from "./commands/cluster.ts";
import { demoCommand } from "./commands/demo.ts";
import { devCommand } from "./commands/dev.ts";
import { explainCommand } from "./commands/explain.ts";
import { grantCommand } from "./commands/grant.ts";
import { importCommand } from "./commands/import.ts";
import { keyspaceCommand } from "./commands/keyspace.ts";
import { mergeCommand } from "./commands/merge.ts";
import { nodeCommand } from "./commands/node.ts";
import { rangeCommand } from "./commands/range.ts";
import { releaseCommand } from "./commands/release.ts";
import { routeCommand } from "./commands/route.ts";
import { routerCommand } from "./commands/router.ts";
import { serveCommand } from "./commands/serve.ts";
import { splitCommand } from "./commands/split.ts";
import { statusCommand } from "./commands/status.ts";
import { topCommand } from "./commands/top.ts";
import { versionCommand } from "./commands/version.ts";
import { watchCommand } from "./commands/watch.ts";
import { PROCESS_WORLD } from "./connect.ts";
import type { CommandModule } from "./context.ts";

export const COMMANDS: readonly CommandModule[] = [
  devCommand(),
  serveCommand,
  routerCommand(PROCESS_WORLD),
  statusCommand(PROCESS_WORLD),
  clusterCommand(PROCESS_WORLD),
  keyspaceCommand(PROCESS_WORLD),
  nodeCommand(PROCESS_WORLD),
  rangeCommand(PROCESS_WORLD),
  routeCommand(PROCESS_WORLD),
  grantCommand(PROCESS_WORLD),
  releaseCommand(PROCESS_WORLD),
  splitCommand(PROCESS_WORLD),
  mergeCommand(PROCESS_WORLD),
  watchCommand(PROCESS_WORLD),
  topCommand(PROCESS_WORLD),
  demoCommand(PROCESS_WORLD),
  explainCommand(PROCESS_WORLD),
  importCommand(PROCESS_WORLD),
  versionCommand(PROCESS_WORLD),
];
