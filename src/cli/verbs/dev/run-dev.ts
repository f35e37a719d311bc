// `cadastre dev` as a process: prepares the folder, starts the servers, tells the world through
// cluster.json, and ends everything on a signal. What fails leaves no process and no lock behind.
import path from "node:path";
import { optionText, shellWord } from "../../../common/base/text/command-line.ts";
import { SETTINGS } from "../../../directory/server/config/settings.ts";
import { explained } from "../backup/restore-options.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { StopSignals } from "../../process/stop-signals.ts";
import {
  type ClusterFile,
  type ClusterServerEntry,
  readClusterFile,
  removeClusterFile,
  runningServers,
  writeClusterFile,
} from "./cluster-file.ts";
import type { ServerCommand } from "./child-server.ts";
import { startControl, type ControlServer } from "./control.ts";
import {
  claimFolder,
  emptyFolder,
  settleMarker,
  writeServerConfigs,
  type Marker,
  type ServerTls,
} from "./folder.ts";
import { Launcher } from "./launcher.ts";
import { lockFolder } from "./lock.ts";
import { checkPortsFree, serverAddresses } from "./ports.ts";
import { processRef } from "./processes.ts";
import type { DevRestore } from "./restore.ts";
import { createVoice, type Voice } from "./voice.ts";
import { createPrivate } from "../../../common/disk/private-directory.ts";
import { existsSync } from "node:fs";
import { findLocalCluster, PACKAGE_ROOT } from "../../local-cluster.ts";

export interface DevOptions {
  readonly folder: string;
  /** Undefined: as the folder's cluster has it, else the defaults. */
  readonly basePort: number | undefined;
  readonly servers: number | undefined;
  readonly shards?: number | undefined;
  readonly fresh: boolean;
  readonly restore?: DevRestore | undefined;
  /** The absolute path of a folder of certificates. */
  readonly tls?: string | undefined;
  readonly allowedHosts: readonly string[];
  readonly log: "json" | "pretty";
}

const ORPHANS_TIMEOUT_MS = 5_000;
const POLL_INTERVAL_MS = 50;

/** Resolves when the cluster was stopped by a signal. */
export async function runDev(
  options: DevOptions,
  context: CliContext,
  command: ServerCommand,
): Promise<void> {
  const signals = new StopSignals();
  const folder = path.resolve(context.cwd, options.folder);
  const voice = createVoice(context.stdout, options.log);
  claimFolder(folder);
  const unlock = lockFolder(folder);
  try {
    await waitForOrphans(folder, voice);
    removeClusterFile(folder);
    const marker = await prepareFolder(folder, options, voice);
    await checkPortsFree(serverAddresses(marker));
    await runCluster({ options, context, command, signals, folder, voice, marker });
  } finally {
    removeClusterFile(folder);
    unlock();
    signals.dispose();
  }
}

async function prepareFolder(folder: string, options: DevOptions, voice: Voice): Promise<Marker> {
  const { restore } = options;
  if (restore !== undefined) {
    const { restoreFolder } = await import("./restore.ts");
    return explained(() => restoreFolder(folder, options, restore, voice));
  }
  if (options.fresh) {
    voice.say("emptying", `deleting the data of an earlier cluster in ${folder}`, { folder });
    emptyFolder(folder);
  }
  return settleMarker(folder, options);
}

/** Servers of a launcher that was killed end by themselves; a paused one cannot. */
async function waitForOrphans(folder: string, voice: Voice): Promise<void> {
  const file = readClusterFile(folder);
  if (file === undefined) return;
  const startedAtMs = performance.now();
  let hasSaid = false;
  for (;;) {
    const left = runningServers(file);
    if (left.length === 0) return;
    const pids = left.map(({ pid }) => pid);
    if (performance.now() - startedAtMs > ORPHANS_TIMEOUT_MS) {
      throw new CliError({
        message: `servers of an earlier run are still running (pids ${pids.join(", ")})`,
        remedy: `stop them with \`kill -9 ${pids.join(" ")}\``,
      });
    }
    if (!hasSaid) voice.say("orphans", "waiting for servers of an earlier run to exit", { pids });
    hasSaid = true;
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}

interface Prepared {
  readonly options: DevOptions;
  readonly context: CliContext;
  readonly command: ServerCommand;
  readonly signals: StopSignals;
  readonly folder: string;
  readonly voice: Voice;
  readonly marker: Marker;
}

async function runCluster(prepared: Prepared): Promise<void> {
  const { options, context, command, signals, folder, voice, marker } = prepared;
  const startedAtMs = performance.now();
  const count = serverCount(marker.servers);
  voice.note("starting", `starting ${count}, data in ${folder}`, { folder });
  const tls = options.tls === undefined ? undefined : await devTls(options.tls, marker.servers);
  const files = writeServerConfigs(folder, marker, options.log, tls, options.allowedHosts);
  const servers = serverAddresses(marker).map((server, index) => {
    createPrivate(path.join(folder, `s${server.id}`));
    return { ...server, configFile: files[index] ?? "" };
  });
  let publish = (): void => undefined;
  const env = withoutSettings(context.env);
  const launcher = new Launcher({
    command,
    servers,
    env,
    caFile: tls?.[0]?.ca,
    voice,
    restartCommand: (id) => restartCommand(id, folder, context.cwd),
    onChanged: () => publish(),
  });
  signals.onRepeated(() => launcher.kill());
  let control: ControlServer | undefined;
  try {
    const stopped = signals.first.then((signal) => ({ signal }));
    const early = await Promise.race([launcher.start(), stopped]);
    if (early === undefined) {
      if (options.shards !== undefined && options.shards > 1) {
        const { enableShards } = await import("./enable-shards.ts");
        const endpoints = servers.map(({ grpc }) => grpc);
        await explained(() => enableShards(endpoints, options.tls));
      }
      const opened = await startControl((id) => launcher.restart(id));
      control = opened;
      publish = () => writeClusterFile(folder, clusterFile(launcher, marker, opened));
      publish();
      sayReady(prepared, launcher, startedAtMs);
    }
    voice.endStart(early === undefined ? "ready" : "stopped");
    const { signal } = await stopped;
    voice.say("stopping", `stopping (${signal})`, { signal });
  } finally {
    voice.endStart("failed");
    publish = () => undefined;
    control?.close();
    await launcher.stop();
  }
  voice.say("stopped", `stopped; the data is kept in ${folder}`, { folder });
}

/** The TLS files of each server, in the order of ids. Missing certificates are issued. */
async function devTls(certificates: string, servers: number): Promise<readonly ServerTls[]> {
  const { ensureServerCertificate, pathsOf } = await import("../certs/folder.ts");
  const ca = pathsOf(certificates, "ca").cert;
  const ids = Array.from({ length: servers }, (_, at) => at + 1);
  return Promise.all(
    ids.map(async (id) => ({ ca, ...(await ensureServerCertificate(certificates, id)) })),
  );
}

function clusterFile(launcher: Launcher, marker: Marker, control: ControlServer): ClusterFile {
  return {
    servers: launcher.entries(),
    cluster: { id: marker.clusterId, name: marker.name },
    launcher: {
      ...processRef(process.pid),
      control: control.address,
      token: control.token,
    },
  };
}

function sayReady(prepared: Prepared, launcher: Launcher, startedAtMs: number): void {
  const { folder, context, marker, voice } = prepared;
  const servers = launcher.entries();
  const { cwd } = context;
  const endpoints = ` ${optionText("endpoints", servers.map(({ grpc }) => grpc).join(","))}`;
  const words = readyWords({
    name: marker.name,
    clusterId: marker.clusterId,
    folder,
    servers,
    tookMs: performance.now() - startedAtMs,
    command: ownCommand(cwd),
    endpointsFlag: isFoundFrom(cwd, folder) ? "" : endpoints,
    tls: prepared.options.tls,
  });
  voice.say("ready", words, { folder, servers });
}

function restartCommand(id: number, folder: string, cwd: string): string {
  const where = isFoundFrom(cwd, folder) ? "" : ` ${optionText("data-dir", folder)}`;
  return `${ownCommand(cwd)} dev restart ${id}${where}`;
}

function ownCommand(cwd: string): string {
  return commandWords({ script: process.argv[1] ?? "", cwd });
}

/** The servers take everything from their files; a variable of ours must not reach all of them. */
function withoutSettings(env: CliContext["env"]): CliContext["env"] {
  const taken = new Set([...SETTINGS.map(({ variable }) => variable), "CADASTRE_CONFIG"]);
  return Object.fromEntries(Object.entries(env).filter(([name]) => !taken.has(name)));
}

// What is printed when the cluster is ready: addresses, folder, process ids, and three commands
// that can be copied as they stand.

export function readyWords(args: {
  readonly name: string;
  readonly clusterId: string;
  readonly folder: string;
  readonly servers: readonly ClusterServerEntry[];
  readonly tookMs: number;
  readonly command: string;
  /** Empty when the cluster is found without. */
  readonly endpointsFlag: string;
  /** The folder of certificates. */
  readonly tls?: string | undefined;
}): string {
  const { servers, command, endpointsFlag, tls } = args;
  const scheme = tls === undefined ? "http" : "https";
  const count = serverCount(servers.length);
  // A node's directory belongs to one cluster, and `dev --fresh` starts another in this folder.
  const nodeData = shellWord(path.join(args.folder, `n1-${args.clusterId.slice(0, 8)}`));
  const verbs = [
    "status",
    "keyspace create demo --kind hash --partitions 4 --data none --placement auto",
    `node run n1 --keyspace demo --data-dir ${nodeData}`,
  ];
  return [
    `cluster "${args.name}" is ready: ${count} in ${(args.tookMs / 1_000).toFixed(1)} s`,
    ...servers.map(
      ({ id, grpc, peer, http, pid }) =>
        `  s${id}  grpc ${grpc}  peer ${peer}  http ${scheme}://${http}  pid ${pid}`,
    ),
    `  data  ${args.folder}`,
    ...servers.slice(0, 1).map(({ http }) => `  console  ${scheme}://${http}/`),
    "Try in another terminal:",
    ...(tls === undefined ? [] : adminExports(tls)),
    ...verbs.map((verb) => `  ${command} ${verb}${endpointsFlag}`),
    "Ctrl-C stops the cluster and keeps its data.",
  ].join("\n");
}

/** A folder that another CA has filled may have only the three separate files. */
function adminExports(folder: string): readonly string[] {
  const credentials = path.join(folder, "admin.creds");
  if (existsSync(credentials)) return [`  export CADASTRE_CREDENTIALS=${shellWord(credentials)}`];
  const files = { CA: "ca.pem", CERT: "admin.pem", KEY: "admin-key.pem" };
  return Object.entries(files).map(
    ([name, file]) => `  export CADASTRE_TLS_${name}=${shellWord(path.join(folder, file))}`,
  );
}

function serverCount(count: number): string {
  return count === 1 ? "1 server" : `${count} servers`;
}

/** Whether a verb that is started in the same place finds this very cluster by itself. */
function isFoundFrom(cwd: string, folder: string): boolean {
  const found = findLocalCluster(cwd);
  return found !== undefined && path.resolve(found.folder) === path.resolve(folder);
}

/** How the user runs this binary: by its name when installed, by npx in the package, else whole. */
export function commandWords(args: { readonly script: string; readonly cwd: string }): string {
  // Under Plug'n'Play the binary is in a zip file, from which only Yarn can start it.
  if ("pnp" in process.versions) return "yarn cadastre";
  const inside = !path.relative(PACKAGE_ROOT, args.cwd).startsWith("..");
  if (inside || existsSync(path.join(args.cwd, "node_modules/.bin/cadastre")))
    return "npx cadastre";
  if (path.basename(args.script) === "cadastre") return "cadastre";
  return `node ${shellWord(path.join(PACKAGE_ROOT, "src/cli/cadastre.cjs"))}`;
}
