/**
 * The watchdog process. It starts the service for its sidecar, ends it when asked to, and kills it
 * when the channel to the sidecar closes. It opens no store, so the service inherits none.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { GracefulStop } from "./graceful-stop.ts";
import {
  type HoldsPort,
  linkOf,
  numbersIn,
  sendSignal,
  type TableKind,
  tableOf,
  textOf,
} from "./process-table.ts";
import { ProcessTree } from "./process-tree.ts";
import {
  type CallMessage,
  type Calls,
  OUTPUT_FDS,
  REAPER_VARIABLE,
  WATCHDOG_MARKER,
  type WatchdogMessage,
} from "./protocol.ts";

const LOOK_MS = 10;
const KILL_MS = 1_000;
/** Without a subreaper the tree is sampled this often, or less to stay below 0.5 % of a core. */
const SAMPLE_MS = 1_000;
const SAMPLE_REST_FACTOR = 200;
const O_CLOEXEC = 0o2_000_000;
/** A service manager may send these to every process of the sidecar. */
const IGNORED_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGUSR2"];

const table = tableOf(process.argv[2] as TableKind);
const reaperPid = Number(process.env[REAPER_VARIABLE]);
const reaper = (): number | undefined => (process.ppid === reaperPid ? reaperPid : undefined);
const tree = new ProcessTree({ table, mark: process.env[WATCHDOG_MARKER] ?? "", reaper });
let group: number | undefined;
let holdsPort: HoldsPort | undefined;

const calls: Calls = {
  async start({ command: { args, cwd, env, program }, hasOneOutput }) {
    const stdio = ["ignore" as const, OUTPUT_FDS[0], OUTPUT_FDS[hasOneOutput ? 0 : 1]];
    try {
      const child = spawn(program, args, { cwd, env, detached: true, stdio });
      if (child.pid === undefined) throw (await once(child, "error"))[0];
      [group, holdsPort] = [child.pid, undefined];
      child.once("exit", (code, signal) => {
        if (group !== child.pid) return;
        send({ exited: signal === null ? `exited with code ${code}` : `was ended by ${signal}` });
      });
    } catch (error) {
      return (error as NodeJS.ErrnoException).code ?? String(error);
    }
    const leader = { pid: group, start: table.startOf(group) ?? "" };
    tree.onStarted(leader);
    return leader;
  },

  ownsPort(port) {
    const holds = (holdsPort = table.holdersOf(port));
    const killable = tree.members().filter(({ pid }) => sendSignal(pid, 0) === "sent");
    return Promise.resolve(killable.some(({ pid }) => holds(pid) !== false));
  },

  async terminate(limitMs) {
    let members = tree.members();
    const stop = new GracefulStop(members, {
      limitMs,
      group,
      traitsOf: (entry) => ({
        handlesTerm: table.handlesTerm(entry),
        holdsPort: holdsPort?.(entry.pid) === true,
      }),
    });
    for (const { isStopped, pid } of members) if (isStopped) sendSignal(pid, "SIGCONT");
    let lateMs = 0;
    for (const startMs = performance.now(); members.length > 0; members = tree.members()) {
      const nowMs = performance.now() - startMs;
      for (const { pid } of stop.due(members, nowMs)) {
        sendSignal(pid, "SIGTERM");
        // The wait for a wrapper to forward the signal does not count against the service.
        lateMs = Math.min(nowMs, limitMs / 2);
      }
      if (nowMs >= limitMs + lateMs) return false;
      await delay(LOOK_MS);
    }
    return true;
  },

  kill({ leader }) {
    // The command's exit is no news from here on, and must not be taken for that of the next run.
    group = undefined;
    if (leader !== undefined) tree.adopt(leader);
    return tree.kill(KILL_MS);
  },
};

function send(message: WatchdogMessage): void {
  process.send?.(message, () => {});
}

/** LevelDB opens its files without close-on-exec, and the sidecar may have inherited others. */
function closeInherited(): void {
  for (const fd of numbersIn("/proc/self/fd") ?? []) {
    const flags = /^flags:\s+(\d+)/m.exec(textOf(`/proc/self/fdinfo/${fd}`))?.[1];
    if (fd <= OUTPUT_FDS[1] || flags === undefined) continue;
    // Node sets the flag on the lowest descriptors when it starts, but keeps no file of its own.
    if ((parseInt(flags, 8) & O_CLOEXEC) === 0 || isFile(fd)) closeSync(fd);
  }
}

function isFile(fd: number): boolean {
  return linkOf(`/proc/self/fd/${fd}`)?.startsWith("/") === true && fstatSync(fd).isFile();
}

function sample(): void {
  const startMs = performance.now();
  try {
    if (group !== undefined && reaper() === undefined) tree.members();
  } catch {
    // The machine may be out of processes for a moment. That is no reason to end the service.
  }
  const restMs = SAMPLE_REST_FACTOR * (performance.now() - startMs);
  setTimeout(sample, Math.max(SAMPLE_MS, restMs)).unref();
}

// Killing every process with "node" or "cadastre" in its name must leave the watchdog to clean up.
process.title = "service-watchdog";
for (const signal of IGNORED_SIGNALS) process.on(signal, () => {});
closeInherited();
sample();
process.on("message", ({ argument, id, name }: CallMessage) => {
  void calls[name](argument as never).then((result) => send({ id, result }));
});
process.once("disconnect", () => void tree.kill(KILL_MS).then(() => process.exit()));
