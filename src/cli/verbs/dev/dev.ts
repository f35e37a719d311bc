// `cadastre dev`: a whole cluster on this machine in one terminal, and the verbs that hurt and
// heal single servers of it, to see what a cluster does when one is gone.
import path from "node:path";
import { Option, type Command } from "commander";
import { EXIT } from "../../../common/wire/errors.ts";
import { nearMiss } from "../../../common/base/text/near-miss.ts";
import { SHARDS_MAX } from "../../../common/wire/limits.ts";
import { parsePort, parseServerId, parseWholeNumber } from "../../flags/arguments.ts";
import { addRestoreOptions, type RestoreFlags } from "../backup/restore-options.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import type { ServerCommand } from "./child-server.ts";
import type { ClusterServerEntry } from "./cluster-file.ts";
import { isPaused, isRunning } from "./processes.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import {
  findLocalCluster,
  noClusterError,
  PACKAGE_ROOT,
  runningClusterIn,
  type LocalCluster,
} from "../../local-cluster.ts";

const DEFAULT_FOLDER = ".cadastre";

/** `command` stands in for this package's own `serve` in tests. */
export function devCommand(command: ServerCommand = OWN_COMMAND): CommandModule {
  return { register: (program, context) => registerDev(program, context, command) };
}

const OWN_COMMAND: ServerCommand = {
  file: process.execPath,
  args: [path.join(PACKAGE_ROOT, "src/cli/cadastre.cjs")],
};

function registerDev(program: Command, context: CliContext, command: ServerCommand): void {
  const dev = program
    .command("dev")
    .description("Run a whole cluster on this machine, until Ctrl-C.")
    .option("--data-dir <dir>", `data directory (default: ${DEFAULT_FOLDER})`)
    .addOption(
      new Option(
        "--base-port <port>",
        "first port; each server uses three, and servers are ten ports apart (default: as " +
          "before, else 7400)",
      ).argParser(parsePort),
    )
    .addOption(
      new Option("--servers <count>", "number of servers (default: as before, else 3)").choices([
        "1",
        "3",
        "5",
        "7",
        "9",
      ]),
    )
    .option("--shards <count>", "number of metadata shards (default: as before, else 1)", (text) =>
      parseWholeNumber(text, { min: 1, max: SHARDS_MAX, what: "a number of shards" }),
    )
    .option("--tls <dir>", "require TLS, with the certificates that `certs init` created there")
    .option("--allowed-hosts <names>", "host names for the HTTP ports, besides localhost")
    .option("--fresh", "delete the existing cluster data first")
    .addOption(
      new Option("--log <format>", "format of the servers' logs").choices(["pretty", "json"]),
    )
    .option("--restore <file>", "begin with the state of a backup; the options below apply to it");
  addRestoreOptions(dev)
    .allowExcessArguments()
    .action(async (options: DevFlags) => {
      const [unknown] = dev.args;
      if (unknown !== undefined) throw unknownVerb(unknown);
      await runDevVerb(options, context, command);
    });
  addExamples(dev, [
    { run: "npx cadastre dev", does: "three servers, data in .cadastre" },
    { run: "npx cadastre dev --base-port 7500 --data-dir other", does: "a second cluster" },
    { run: "npx cadastre dev kill 2", does: "kill server 2" },
    { run: "npx cadastre dev restart 2", does: "start it again" },
  ]);
  for (const verb of VERBS) registerVerb(dev, verb, context);
}

interface DevFlags extends RestoreFlags {
  readonly restore?: string;
  readonly dataDir?: string;
  readonly basePort?: number;
  readonly servers?: string;
  readonly shards?: number;
  readonly fresh?: boolean;
  readonly tls?: string;
  readonly allowedHosts?: string;
  readonly log?: "pretty" | "json";
}

async function runDevVerb(
  flags: DevFlags,
  context: CliContext,
  command: ServerCommand,
): Promise<void> {
  const { acceptDataLoss, generation, oldClusterDead, ownersStopped, restore, waitForNode } = flags;
  const forRestore = acceptDataLoss ?? generation ?? oldClusterDead ?? ownersStopped ?? waitForNode;
  if (restore === undefined && forRestore !== undefined) {
    throw usageError("an option of a restore was given without a backup", "add --restore FILE");
  }
  const { loadHttp } = await import("../../../directory/server/config/load.ts");
  const http = loadHttp(context.env, flags.allowedHosts);
  if (!http.ok) throw usageError(http.error.join("; "));
  const { runDev } = await import("./run-dev.ts");
  await runDev(
    {
      folder: flags.dataDir ?? DEFAULT_FOLDER,
      basePort: flags.basePort,
      servers: flags.servers === undefined ? undefined : Number(flags.servers),
      shards: flags.shards,
      allowedHosts: http.value.allowedHosts ?? [],
      fresh: flags.fresh === true,
      restore:
        restore === undefined ? undefined : { ...flags, file: path.resolve(context.cwd, restore) },
      tls: flags.tls === undefined ? undefined : path.resolve(context.cwd, flags.tls),
      log: flags.log ?? (context.options.output === "json" ? "json" : "pretty"),
    },
    context,
    command,
  );
}

// ---- Verbs on one server of the running cluster.

interface Verb {
  readonly name: "kill" | "pause" | "resume" | "restart";
  readonly description: string;
  /** Answers what has happened, in the past tense. */
  run(server: ClusterServerEntry, cluster: LocalCluster): Promise<Done> | Done;
}

interface Done {
  readonly words: string;
  readonly pid: number;
}

const VERBS: readonly Verb[] = [
  { name: "kill", description: "Kill a server (SIGKILL).", run: kill },
  { name: "pause", description: "Pause a server (SIGSTOP) to simulate a long stall.", run: pause },
  { name: "resume", description: "Resume a paused server (SIGCONT).", run: resume },
  { name: "restart", description: "Restart a server, whether or not it is running.", run: restart },
];

function unknownVerb(word: string): CliError {
  const names = VERBS.map(({ name }) => name);
  const meant = nearMiss(word, names);
  const remedy = meant === undefined ? `there are ${names.join(", ")}` : `did you mean ${meant}?`;
  return usageError(`unknown command 'dev ${word}'`, remedy);
}

function registerVerb(dev: Command, verb: Verb, context: CliContext): void {
  const command = dev
    .command(verb.name)
    .allowExcessArguments(false)
    .description(verb.description)
    .argument("<id>", "server id", parseServerId)
    .action(async (id: number) => {
      const cluster = findCluster(command.optsWithGlobals<DevFlags>().dataDir, context);
      const { words, pid } = await verb.run(serverOf(cluster, id), cluster);
      context.print({
        json: () => ({ id, did: verb.name, pid }),
        text: () => words,
      });
    });
  addExamples(command, [{ run: `npx cadastre dev ${verb.name} 2`, does: `${verb.name} server 2` }]);
}

function findCluster(dataDir: string | undefined, context: CliContext): LocalCluster {
  const folder = dataDir === undefined ? undefined : path.resolve(context.cwd, dataDir);
  const found = folder === undefined ? findLocalCluster(context.cwd) : runningClusterIn(folder);
  if (found !== undefined) return found;
  throw noClusterError(`no development cluster is running in ${folder ?? DEFAULT_FOLDER}`);
}

function serverOf({ file }: LocalCluster, id: number): ClusterServerEntry {
  const found = file.servers.find((server) => server.id === id);
  if (found !== undefined) return found;
  const ids = file.servers.map((server) => server.id).join(", ");
  throw new CliError({
    message: `there is no server ${id}; there are ${ids}`,
    exit: EXIT.notFound,
  });
}

function kill(server: ClusterServerEntry): Done {
  sendSignal(server, "SIGKILL");
  return done(server, `killed server ${server.id} (pid ${server.pid})`);
}

function pause(server: ClusterServerEntry): Done {
  assertRuns(server);
  if (isPaused(server.pid)) return done(server, `server ${server.id} is already paused`);
  sendSignal(server, "SIGSTOP");
  return done(server, `paused server ${server.id} (pid ${server.pid})`);
}

function resume(server: ClusterServerEntry): Done {
  assertRuns(server);
  if (!isPaused(server.pid)) return done(server, `server ${server.id} is not paused`);
  sendSignal(server, "SIGCONT");
  return done(server, `resumed server ${server.id} (pid ${server.pid})`);
}

async function restart(server: ClusterServerEntry, { file }: LocalCluster): Promise<Done> {
  const { requestRestart } = await import("./control.ts");
  const pid = await requestRestart(file, server.id);
  return { words: `restarted server ${server.id} (pid ${pid}); it is ready`, pid };
}

function done(server: ClusterServerEntry, words: string): Done {
  return { words, pid: server.pid };
}

function sendSignal(server: ClusterServerEntry, signal: NodeJS.Signals): void {
  assertRuns(server);
  process.kill(server.pid, signal);
}

function assertRuns(server: ClusterServerEntry): void {
  if (server.ended === undefined && isRunning(server)) return;
  throw new CliError({
    message: `server ${server.id} is not running`,
    remedy: `start it with \`cadastre dev restart ${server.id}\``,
    exit: EXIT.conflict,
  });
}
