/**
 * The sidecar's handle on its watchdog process, through which it starts and ends the service
 * (decision 0101). The watchdog has a session of its own, so a terminal's Ctrl-C does not reach it.
 *
 * The watchdog does not get NODE_OPTIONS, whose agents, debug port and heap sizes are meant for the
 * service. So it also lacks any loader that this package needs, such as Yarn's for its zip files.
 * The sidecar therefore reads the watchdog's script, and passes it on standard input.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { closeSync, existsSync, readFileSync } from "node:fs";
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
import { causeOfExit } from "./spawn-failure.ts";

/** How long a stopping sidecar waits for the watchdog's end and the service's last output. */
const CLOSE_MS = 1_000;
const ERROR_CHARS_MAX = 8_000;
const PERL = "/usr/bin/perl";
/** The number of Linux's system call `prctl`. */
const PRCTL = ({ x64: 157, arm64: 167 } as Partial<Record<string, number>>)[process.arch];
const PR_SET_CHILD_SUBREAPER = 36;
/**
 * Node cannot become a subreaper, nor reap a process that it has not started. This parent of the
 * watchdog does both, and ends with its last descendant. It gets the watchdog's command line in a
 * variable, so that a search for the sidecar's processes by name does not find it. It exits with
 * the watchdog's status, as a shell would.
 */
const REAPER = `
  $SIG{$_} = "IGNORE" for qw(HUP INT QUIT TERM USR1 USR2);
  $ENV{${REAPER_VARIABLE}} = $$ if syscall(${PRCTL}, ${PR_SET_CHILD_SUBREAPER}, 1, 0, 0, 0) == 0;
  @words = split /\\n/, $ENV{WORDS};
  unless ($watchdog = fork) { exec @words; die "cannot run $words[0]: $!\\n" }
  opendir FDS, "/proc/self/fd";
  for (readdir FDS) { $_ > 2 and open FD, "<&=$_" and close FD }
  while (($pid = wait) > 0) { $status //= $? if $pid == $watchdog }
  exit($status & 127 ? 128 + ($status & 127) : $status >> 8)`;
/** What Node may need in order to start, and the marks of sidecars around this one. */
const PASSED_VARIABLES = ["LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", SERVICE_MARKER];

/** The script is read once, because an upgrade may replace or remove it while the sidecar runs. */
let script: string | undefined;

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
  #hasAnswered = false;

  constructor(mark: string, means: Means) {
    const child = (this.#child = spawnWatchdog(mark, means));
    child.on("error", ({ message }) => this.#onLost(message));
    child.on("message", (message: WatchdogMessage) => {
      this.#hasAnswered = true;
      if ("exited" in message) this.onExit(message.exited);
      else this.#waiting.get(message.id)?.(message.result);
    });
    if (child.pid === undefined) return;
    const exited = new Promise((resolve) => child.once("exit", resolve));
    const errorsEnded = new Promise((resolve) => child.stderr?.once("close", resolve));
    let errors = "";
    child.stderr?.on("error", () => {}).setEncoding("utf8");
    child.stderr?.on(
      "data",
      (text: string) => (errors = (errors + text).slice(0, ERROR_CHARS_MAX)),
    );
    child.once("disconnect", () => {
      // The subreaper lives as long as the service, whose end must not wait for an explanation.
      if (this.#hasAnswered) return this.#onLost("it has ended");
      const ended = Promise.all([exited, errorsEnded]).then(() => {});
      void within(CLOSE_MS, ended).then(() => this.#onLost(causeOfExit(child, errors)));
    });
    this.#ends.push(exited);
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
  // The script is passed as text, so the source also starts the built script.
  const folder = import.meta.url.endsWith(".ts") ? "../../../../dist/bundle" : ".";
  const file = fileURLToPath(new URL(`${folder}/watchdog-main.js`, import.meta.url));
  script ??= readFileSync(file, "utf8");
  const args = ["--max-semi-space-size=1", "--v8-pool-size=1", "-", table];
  const env = {
    ...Object.fromEntries(PASSED_VARIABLES.map((name) => [name, process.env[name]])),
    [WATCHDOG_MARKER]: mark,
    WORDS: [process.execPath, ...args].join("\n"),
  };
  const outputs = [outputFor(1), outputFor(2)];
  try {
    const child = spawn(perl ?? process.execPath, perl === undefined ? args : ["-e", REAPER], {
      detached: true,
      env,
      stdio: ["pipe", "ignore", "pipe", "ipc", ...outputs],
    });
    child.stdin?.on("error", () => {}).end(script);
    return child;
  } finally {
    for (const fd of outputs) if (fd !== "pipe" && fd > 2) closeSync(fd);
  }
}
