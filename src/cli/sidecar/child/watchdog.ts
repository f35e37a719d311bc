/**
 * The sidecar's handle on its watchdog process, through which it starts and ends the service
 * (decision 0101). The watchdog has a session of its own, so a terminal's Ctrl-C does not reach it.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { closeSync, existsSync } from "node:fs";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { within } from "../../../directory/server/transport/system.ts";
import { linkOf, systemTableKind, tableOf } from "./process-table.ts";
import {
  type Calls,
  type Means,
  OUTPUT_FDS,
  REAPER_VARIABLE,
  SERVICE_MARKER,
  WATCHDOG_MARKER,
  type WatchdogMessage,
} from "./protocol.ts";
import { copyOutput, outputFor } from "./service-output.ts";

/** How long a stopping sidecar waits for the watchdog's end and the service's last output. */
const CLOSE_MS = 1_000;
const PERL = "/usr/bin/perl";
/** The number of Linux's system call `prctl`. */
const PRCTL = ({ x64: 157, arm64: 167 } as Partial<Record<string, number>>)[process.arch];
const PR_SET_CHILD_SUBREAPER = 36;
/**
 * Node cannot become a subreaper, nor reap a process that it has not started. This parent of the
 * watchdog does both, and ends with its last descendant. It gets the watchdog's command line in a
 * variable, so that a search for the sidecar's processes by name does not find it.
 */
const REAPER = `
  $SIG{$_} = "IGNORE" for qw(HUP INT QUIT TERM USR1 USR2);
  $ENV{${REAPER_VARIABLE}} = $$ if syscall(${PRCTL}, ${PR_SET_CHILD_SUBREAPER}, 1, 0, 0, 0) == 0;
  unless (fork) { exec split /\\n/, $ENV{WORDS}; exit 1 }
  opendir FDS, "/proc/self/fd";
  for (readdir FDS) { $_ > 2 and open FD, "<&=$_" and close FD }
  1 while wait > 0`;
/** What Node may need in order to start, and the marks of sidecars around this one. */
const PASSED_VARIABLES = ["LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", SERVICE_MARKER];

export function systemMeans(): Means {
  const table = systemTableKind();
  const canReap = table === "proc" && PRCTL !== undefined && existsSync(PERL);
  return { table, perl: canReap ? PERL : undefined };
}

/** Containers may share paths and process ids, so the identity includes the PID namespace. */
export function markOf(identity: string, { table }: Means): string {
  const whole = `${identity}\0${linkOf("/proc/self/ns/pid")}\0${process.getuid?.()}`;
  const digest = createHash("sha256").update(whole).digest("hex").slice(0, 16);
  return `${digest}.${process.pid}.${tableOf(table).startOf(process.pid) ?? ""}`;
}

export class Watchdog {
  /** Why this watchdog answers no more. */
  failure: string | undefined;
  /** Called when the command's own process has ended, with a phrase that says how. */
  onExit: (how: string) => void = () => {};
  readonly #child: ChildProcess;
  readonly #ends: Promise<unknown>[] = [];
  readonly #waiting = new Map<number, (result: unknown) => void>();
  #lastId = 0;

  constructor(mark: string, means: Means) {
    const child = (this.#child = spawnWatchdog(mark, means));
    child.on("error", (error: NodeJS.ErrnoException) => this.#onLost(error.code ?? error.message));
    child.once("disconnect", () => this.#onLost("it has ended"));
    child.on("message", (message: WatchdogMessage) => {
      if ("exited" in message) this.onExit(message.exited);
      else this.#waiting.get(message.id)?.(message.result);
    });
    if (child.pid === undefined) return;
    this.#ends.push(new Promise((resolve) => child.once("exit", resolve)));
    for (const [index, fd] of OUTPUT_FDS.entries()) {
      const source = child.stdio.at(fd) as Readable | null;
      if (source !== null) this.#ends.push(copyOutput(source, index === 0 ? 1 : 2));
    }
  }

  /** Resolves to undefined if the watchdog is lost. */
  async call<Name extends keyof Calls>(
    name: Name,
    argument: Parameters<Calls[Name]>[0],
  ): Promise<Awaited<ReturnType<Calls[Name]>> | undefined> {
    if (this.failure !== undefined) return undefined;
    const id = ++this.#lastId;
    const answer = new Promise((resolve) => this.#waiting.set(id, resolve));
    if (this.#child.connected) this.#child.send({ id, name, argument }, () => {});
    const result = await answer;
    this.#waiting.delete(id);
    return result as Awaited<ReturnType<Calls[Name]>> | undefined;
  }

  async close(): Promise<void> {
    const child = this.#child;
    if (child.pid === undefined) return;
    if (child.connected) child.disconnect();
    const ended = Promise.all(this.#ends).then(() => {});
    await within(CLOSE_MS, ended);
    for (const stream of child.stdio) stream?.destroy();
    child.unref();
  }

  #onLost(cause: string): void {
    this.failure ??= cause;
    this.onExit("has lost its watchdog process");
    for (const resolve of this.#waiting.values()) resolve(undefined);
  }
}

function spawnWatchdog(mark: string, { perl, table }: Means): ChildProcess {
  // Node 20 cannot run TypeScript, so the source also starts the built script.
  const folder = import.meta.url.endsWith(".ts") ? "../../../../dist/bundle" : ".";
  const script = fileURLToPath(new URL(`${folder}/watchdog-main.js`, import.meta.url));
  const args = ["--max-semi-space-size=1", "--v8-pool-size=1", script, table];
  const env = {
    ...Object.fromEntries(PASSED_VARIABLES.map((name) => [name, process.env[name]])),
    [WATCHDOG_MARKER]: mark,
    WORDS: [process.execPath, ...args].join("\n"),
  };
  const outputs = [outputFor(1), outputFor(2)];
  try {
    return spawn(perl ?? process.execPath, perl === undefined ? args : ["-e", REAPER], {
      detached: true,
      env,
      stdio: ["ignore", "ignore", "ignore", "ipc", ...outputs],
    });
  } finally {
    for (const fd of outputs) if (fd !== "pipe" && fd > 2) closeSync(fd);
  }
}
