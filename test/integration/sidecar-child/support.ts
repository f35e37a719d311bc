/** Runs a shell script as the service of host.mjs, and looks at the processes that it leaves. */

import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import path from "node:path";
import type { SupervisorOptions } from "../../../src/cli/sidecar/child/supervisor.ts";
import { scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start, type StartOptions } from "../../kit/processes/child.ts";
import { freshFolder, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { comesTrue, WAIT_MS } from "../../kit/processes/waiting.ts";

export const HOST: string = scriptPath("sidecar-child/host.mjs");
export const SERVICE: string = `"${process.execPath}" "${scriptPath("sidecar-child/service.mjs")}"`;

type HostOptions = StartOptions & Partial<Pick<SupervisorOptions, "means" | "stopMs" | "upstream">>;

export interface Host extends Running {
  readonly cwd: string;
  logged(event: string): Record<string, unknown>[];
  untilLogged(event: string, count?: number): Promise<void>;
  /** The process id of the latest command. */
  leader(): number;
  /** The process ids that the service has written to a file. */
  pids(file?: string): number[];
}

export function host(script: string, options: HostOptions = {}): Host {
  const { cwd = freshFolder(), means, stopMs, upstream } = options;
  const settings = JSON.stringify({ script, means, stopMs, upstream });
  return observed(start(HOST, [settings], { ...options, cwd }), cwd);
}

export function observed(running: Running, cwd: string): Host {
  TEST_PROCESSES.add(() => processesIn(cwd).forEach(kill));
  const logged = (event: string): Record<string, unknown>[] =>
    running
      .stdout()
      .split("\n")
      .filter((line) => line.includes(`"event":"${event}"`))
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  return {
    ...running,
    cwd,
    logged,
    untilLogged: async (event, count = 1) => {
      if (await comesTrue(() => logged(event).length >= count, WAIT_MS / 2)) return;
      throw new Error(`${event} was not logged ${count} times:\n${running.output().slice(-4_000)}`);
    },
    leader: () => Number(logged("serviceStarted").at(-1)?.["servicePid"]),
    pids: (name = "pids") => {
      const file = path.join(cwd, name);
      return existsSync(file) ? (readFileSync(file, "utf8").match(/\d+/g) ?? []).map(Number) : [];
    },
  };
}

/** The living processes that work in a test's own folder. The product never looks at that. */
export function processesIn(cwd: string): number[] {
  const folder = realpathSync(cwd);
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => attempt(() => readlinkSync(`/proc/${pid}/cwd`)) === folder);
}

export function runs(pid: number): boolean {
  return attempt(() => !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"))) === true;
}

export function parentOf(pid: number): number {
  return Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}

export function kill(pid: number): void {
  attempt(() => process.kill(pid, "SIGKILL"));
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
