/** The one way to start a process, to wait for what it says, and to stop it. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { type Cleanups, TEST_PROCESSES } from "./cleanups.ts";
import { comesTrue, WAIT_MS } from "./waiting.ts";

export interface StartOptions {
  /** Added to this process's environment. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** The process gets `env` and nothing else. */
  readonly isEnvWhole?: boolean;
  /** Default: the system's temporary folder, where no development cluster is found. */
  readonly cwd?: string;
  /** A program and its arguments that run the command in their turn. */
  readonly by?: readonly string[];
  /** Opens a channel, whose closing ends our own programs. */
  readonly ipc?: boolean;
  /** The process leads a process group, as in a terminal. */
  readonly detached?: boolean;
  /** Opens `child.stdin`. */
  readonly hasInput?: boolean;
  /** Who kills the process if it still runs at the end. Default: `cleanUp`. */
  readonly cleanups?: Cleanups;
  /** Keeps only the end of the output, which in a long run would fill the memory. */
  readonly keepsTail?: boolean;
  readonly onOutput?: (text: string) => void;
}

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface Finished {
  readonly exit: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Running {
  readonly child: ChildProcess;
  readonly pid: number;
  /** Resolves when the process has ended and all its output was read. */
  readonly ended: Promise<Ended>;
  readonly isRunning: () => boolean;
  /** Both streams so far, as they came. */
  readonly output: () => string;
  readonly stdout: () => string;
  readonly stderr: () => string;
  /** Resolves when the output has this text, and rejects if the process ends without it. */
  readonly says: (text: string, timeoutMs?: number) => Promise<void>;
  /** Sends the signal, also to a frozen process, and resolves when the process is gone. */
  readonly stop: (signal: NodeJS.Signals) => Promise<Ended>;
}

const TAIL_CHARS = 16_000;
/** These would change what the programs under test do. */
const NOT_INHERITED = { CADASTRE_SAMPLE_MAPS: undefined, CADASTRE_ENDPOINTS: undefined };

/** Starts a script with Node. */
export function start(script: string, args: readonly string[], options?: StartOptions): Running {
  return startProgram(process.execPath, [script, ...args], options);
}

/** A program that cannot be started ends at once, with the reason as its output. */
export function startProgram(
  program: string,
  args: readonly string[],
  options: StartOptions = {},
): Running {
  const child = spawnChild([...(options.by ?? []), program, ...args], options);
  const said = { output: "", stdout: "", stderr: "" };
  const hear = (stream: "stdout" | "stderr", text: string): void => {
    for (const name of ["output", stream] as const) {
      said[name] += text;
      if (options.keepsTail === true) said[name] = said[name].slice(-TAIL_CHARS);
    }
    options.onOutput?.(text);
  };
  // The child's own "close" never comes once a test has closed the channel itself.
  const heard = (["stdout", "stderr"] as const).map((name) => {
    const stream = child[name]?.setEncoding("utf8").on("data", (text: string) => hear(name, text));
    return new Promise((resolve) => void stream?.once("close", resolve));
  });
  const exited = new Promise<Ended>((resolve) => {
    child.once("exit", (code, signal) => resolve({ code, signal }));
    child.on("error", ({ message }) => {
      hear("stderr", message);
      if (child.pid === undefined) resolve({ code: null, signal: null });
    });
  });
  let hasEnded = false;
  const ended = Promise.all(heard).then(() => exited.finally(() => (hasEnded = true)));
  const isRunning = (): boolean =>
    child.pid !== undefined && child.exitCode === null && child.signalCode === null;
  const stop = (signal: NodeJS.Signals): Promise<Ended> => {
    if (isRunning()) for (const one of [signal, "SIGCONT"] as const) child.kill(one);
    return exited;
  };
  const forget = (options.cleanups ?? TEST_PROCESSES).add(async () => void (await stop("SIGKILL")));
  void exited.then(forget);
  return {
    child,
    pid: child.pid ?? 0,
    ended,
    isRunning,
    output: () => said.output,
    stdout: () => said.stdout,
    stderr: () => said.stderr,
    stop,
    says: async (text, timeoutMs = WAIT_MS) => {
      await comesTrue(() => said.output.includes(text) || hasEnded, timeoutMs);
      if (said.output.includes(text)) return;
      const when = hasEnded ? "before it ended" : `within ${timeoutMs} ms`;
      throw new Error(`the process did not say "${text}" ${when}; it said:\n${said.output}`);
    },
  };
}

function spawnChild([file = "", ...args]: readonly string[], options: StartOptions): ChildProcess {
  const inherited = options.isEnvWhole === true ? {} : { ...process.env, ...NOT_INHERITED };
  const channel = options.ipc === true ? ["ipc" as const] : [];
  return spawn(file, args, {
    stdio: [options.hasInput === true ? "pipe" : "ignore", "pipe", "pipe", ...channel],
    detached: options.detached === true,
    cwd: options.cwd ?? tmpdir(),
    env: { ...inherited, ...options.env },
  });
}

/** Waits for a process that must succeed, and returns its standard output. */
export async function outputOf(running: Running): Promise<string> {
  const { code, signal } = await running.ended;
  if (code === 0) return running.stdout();
  const command = running.child.spawnargs.join(" ");
  throw new Error(`"${command}" ended with ${signal ?? code}: ${running.output()}`);
}

/** A negative id asks for a process group. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** The first line that a program prints when asked for its version; undefined: it is not here. */
export function versionLine(file: string, args: readonly string[]): string | undefined {
  try {
    return execFileSync(file, args, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] })
      .split("\n")[0]
      ?.trim();
  } catch {
    return undefined;
  }
}

/** The commit of this checkout, for reports. */
export function commit(): string {
  const git = ["-C", import.meta.dirname, "describe", "--always", "--dirty", "--abbrev=12"];
  return versionLine("git", git) ?? "unknown";
}
