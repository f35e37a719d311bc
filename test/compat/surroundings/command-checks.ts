/** What is asked of the commands that keep running: `sidecar`, `serve` and `dev`. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { CLUSTER_ID } from "../../kit/processes/cluster.ts";
import { freeAddress, freeClusterPort, freePort } from "../../kit/processes/ports.ts";
import { comesTrue, quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { kill, textAt, type Trial } from "./trial.ts";

interface Command {
  readonly words: readonly string[];
  readonly isServing: () => Promise<boolean>;
}

/** A command that stops at SIGHUP has closed its ports long before. */
const SURVIVAL_MS = 3_000;

const COMMANDS = {
  serve: async (trial: Trial): Promise<Command> => {
    const port = await freePort();
    const grpc = await freeAddress();
    const servers = [{ id: 1, grpc, peer: await freeAddress(), http: `127.0.0.1:${port}` }];
    const server = { id: 1, dataDir: path.join(trial.folder, "serve") };
    const file = path.join(trial.folder, "serve.yaml");
    const cluster = { name: "test", id: CLUSTER_ID, servers };
    writeFileSync(file, JSON.stringify({ server, cluster }));
    return { words: ["cadastre", "serve", "--config", file], isServing: () => isReady(port) };
  },
  dev: async (trial: Trial): Promise<Command> => {
    const port = await freeClusterPort();
    const folder = path.join(trial.folder, "dev");
    const isServing = async () =>
      existsSync(path.join(folder, "cluster.json")) && isReady(port + 2);
    const flags = ["--servers=1", `--base-port=${port}`, `--data-dir=${folder}`];
    return { words: ["cadastre", "dev", ...flags], isServing };
  },
  sidecar: async (trial: Trial): Promise<Command> => {
    const port = await freePort();
    const flags = [
      `--endpoints=${trial.endpoint}`,
      `--data-dir=${path.join(trial.folder, "sidecar")}`,
      "--keyspace=tenants",
      "--memory=lazy",
      "--key-path=/tenants/:key",
      `--listen=127.0.0.1:${port}`,
    ];
    return {
      words: ["cadastre", "sidecar", "a", ...flags, "--", "node", "service.cjs"],
      isServing: async () => (await textAt(port, "/tenants/acme")) === "acme",
    };
  },
} as const;

export type CommandName = keyof typeof COMMANDS;

/** `dev` must become ready, and a sidecar must start its service and pass a request to it. */
export async function commands(trial: Trial): Promise<void> {
  const checks = (["dev", "sidecar"] as const).map(async (name) => {
    const { words, isServing } = await COMMANDS[name](trial);
    const running = trial.start(words);
    await comesTrue(async () => !running.isRunning() || (await isServing()), WAIT_MS);
    if (!(await isServing())) trial.symptoms[name] = `it does not serve: ${running.output()}`;
  });
  await Promise.all(checks);
}

/**
 * Types a line for each command into a shell on a terminal of its own, and closes the terminal once
 * the command serves. COMMAND in the line stands for the command, and LOG for a file.
 */
export function closedTerminal(
  line: string,
  fates: Readonly<Partial<Record<CommandName, "stops" | "keeps serving">>>,
): (trial: Trial) => Promise<void> {
  return async (trial) => {
    const names = Object.keys(fates) as CommandName[];
    const shells = await Promise.all(names.map((name) => typeIntoTerminal(trial, line, name)));
    const checks = shells.map(async ({ name, pid, terminal, isServing }) => {
      await terminal.stop("SIGKILL");
      if (fates[name] === "stops") {
        return trial.check(name, () => until(() => !isRunning(pid), WAIT_MS), "it keeps running");
      }
      await quietWindow(SURVIVAL_MS);
      if (!(await isServing())) trial.symptoms[name] = "it has stopped";
    });
    await Promise.all(checks);
  };
}

async function typeIntoTerminal(trial: Trial, line: string, name: CommandName) {
  const { words, isServing } = await COMMANDS[name](trial);
  const file = path.join(trial.folder, name);
  const script = `echo $$ >${quoted(`${file}.pid`)}; exec ${words.map(quoted).join(" ")}`;
  writeFileSync(`${file}.sh`, script);
  const typed = line
    .replace("COMMAND", `sh ${quoted(`${file}.sh`)}`)
    .replace("LOG", quoted(`${file}.log`));
  const shell = ["script", "--quiet", "--command", "exec bash --norc -i", "/dev/null"];
  const terminal = trial.start(shell, { SHELL: "/bin/sh", HISTFILE: "/dev/null" });
  terminal.child.stdin?.write(`${typed}\n`);
  const pidOf = (): number => Number(readFileSync(`${file}.pid`, "utf8"));
  trial.cleanups.add(() => {
    if (existsSync(`${file}.pid`)) kill(pidOf());
  });
  await until(isServing, `${name} serves`, WAIT_MS);
  return { name, pid: pidOf(), terminal, isServing };
}

async function isReady(port: number): Promise<boolean> {
  return fetch(`http://127.0.0.1:${port}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

/** An orphan that has ended stays a zombie in a container whose first process reaps none. */
function isRunning(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
