/**
 * One run of a service's command, in a process group of its own. The group includes what the
 * command forks, such as gunicorn's workers, and a terminal's Ctrl-C does not reach it. A watchdog
 * holds a pipe from this process, and kills the group if that pipe closes without a word.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

const LOOK_MS = 10;
/** A process that outlasts SIGKILL is stuck in the kernel, and never runs its own code again. */
const KILL_MS = 2_000;
const HAS_PROC = process.platform === "linux" && existsSync("/proc/self/stat");
const SHELL = "/bin/sh";
/** The first line names the group. A second line says that it has ended. */
const SHELL_WATCHDOG = 'trap "" HUP INT TERM; read group && { read _ || kill -9 "-$group"; }';
/** The same for an image without a shell. It takes far more memory. */
const NODE_WATCHDOG = `
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.on(signal, () => {});
  const lines = require("node:fs").readFileSync(0, "utf8").split("\\n");
  if (lines.length === 2) process.kill(-lines[0], "SIGKILL");`;

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

export class ProcessGroup {
  readonly id: number;
  /** Resolves when the command's own process has ended, with a phrase that says how. */
  readonly exited: Promise<string>;
  readonly #watchdog: ChildProcess;

  private constructor(leader: ChildProcess, id: number, watchdog: ChildProcess) {
    this.id = id;
    this.#watchdog = watchdog;
    this.exited = new Promise((resolve) => {
      leader.once("exit", (code, signal) =>
        resolve(signal === null ? `exited with code ${code}` : `was ended by ${signal}`),
      );
    });
  }

  /** Rejects with the system's error if the command cannot be run. */
  static async start(
    { args, cwd, env, program }: Command,
    hasShell: boolean = existsSync(SHELL),
  ): Promise<ProcessGroup> {
    const watchdog = await startWatchdog(hasShell);
    try {
      const stdio = ["ignore", "inherit", "inherit"] as const;
      const leader = spawn(program, args, { cwd, env, detached: true, stdio: [...stdio] });
      if (leader.pid === undefined) throw (await once(leader, "error"))[0];
      watchdog.stdin?.write(`${leader.pid}\n`);
      return new ProcessGroup(leader, leader.pid, watchdog);
    } catch (error) {
      watchdog.stdin?.end();
      throw error;
    }
  }

  /** Sends SIGTERM, and kills what is left after `limitMs`. Resolves to false if it had to. */
  async stop(limitMs: number): Promise<boolean> {
    this.#signal("SIGTERM");
    const isGraceful = await this.#untilEmpty(limitMs);
    await this.kill();
    return isGraceful;
  }

  /** Resolves when none of the processes can do anything more. */
  async kill(): Promise<void> {
    this.#signal("SIGKILL");
    await this.#untilEmpty(KILL_MS);
    this.#watchdog.stdin?.end("ended\n");
  }

  async #untilEmpty(limitMs: number): Promise<boolean> {
    const endMs = performance.now() + limitMs;
    let members: readonly string[] = [];
    while (this.#signal(0)) {
      if (performance.now() >= endMs) return false;
      await delay(LOOK_MS);
      if (!HAS_PROC || !this.#signal(0)) continue;
      // The whole list of processes is read again only when the known members have gone.
      if (!members.some((pid) => isLivingMember(pid, this.id)))
        members = readdirSync("/proc").filter((name) => isLivingMember(name, this.id));
      if (members.length === 0) break;
    }
    return true;
  }

  /** False: the group has no process that we may signal. */
  #signal(signal: NodeJS.Signals | 0): boolean {
    try {
      return process.kill(-this.id, signal);
    } catch {
      return false;
    }
  }
}

async function startWatchdog(hasShell: boolean): Promise<ChildProcess> {
  const [program, ...args] = hasShell
    ? ([SHELL, "-c", SHELL_WATCHDOG] as const)
    : ([process.execPath, "-e", NODE_WATCHDOG] as const);
  const watchdog = spawn(program, args, {
    detached: true,
    env: {},
    stdio: ["pipe", "ignore", "ignore"],
  });
  await once(watchdog, "spawn");
  watchdog.stdin.on("error", () => {});
  watchdog.unref();
  return watchdog;
}

/** A dead process stays in its group until it is reaped, which in a container may be never. */
function isLivingMember(pid: string, groupId: number): boolean {
  try {
    const stat = /^\d+$/.test(pid) ? readFileSync(`/proc/${pid}/stat`, "latin1") : "";
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // A process whose first thread has ended shows as a zombie while its other threads run.
    const isDead = fields[0] === "Z" && Number(fields[17]) <= 1;
    return Number(fields[2]) === groupId && !isDead;
  } catch {
    return false;
  }
}
