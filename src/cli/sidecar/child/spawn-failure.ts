/**
 * Why a service's command or its watchdog could not be started, and what to do about it.
 */

import type { ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import path from "node:path";
import { shellWord } from "../../../common/base/text/command-line.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import { usageError } from "../../messages/failure.ts";
import type { Command } from "./protocol.ts";

/** A shell, and our subreaper, report a signal as an exit code above this one. */
const SIGNAL_CODES_BASE = 128;
/** The system's errors for a limit, and the ways in which Node and the kernel react to one. */
const LIMIT_REACHED = /\b(?:EAGAIN|EMFILE|ENFILE|ENOMEM|OOM|SIG(?:ABRT|KILL|TRAP))\b|out of memory/;

export function spawnFailure({ cwd, program }: Command, code: string): Error {
  const because = (cause: string, remedy: string): Error =>
    usageError(`cannot run ${printableLine(JSON.stringify(program))}: ${cause}`, remedy);
  if (code === "EACCES")
    return because("it is not executable", "use chmod +x, or put its interpreter before it");
  if (code === "ENOENT" && program.includes("/") && existsSync(path.resolve(cwd, program)))
    return because(
      "its interpreter was not found",
      "check its #! line, and save it with LF line endings",
    );
  return because(
    code === "ENOENT" ? "it was not found" : code,
    "give a program after --, and then its arguments as separate words",
  );
}

/** Says in one line how a Node process has ended, given what it wrote to standard error. */
export function causeOfExit({ exitCode, signalCode }: ChildProcess, errors: string): string {
  const reported = Object.entries(constants.signals).find(
    ([, number]) => SIGNAL_CODES_BASE + number === exitCode,
  );
  const signal = signalCode ?? reported?.[0];
  const status = exitCode === null ? "it has ended" : `it exited with code ${exitCode}`;
  const how = signal === undefined ? status : `it was ended by ${signal}`;
  // Node prints a line of source before an uncaught error, and statistics before a fatal one.
  const [line] = /^(?:\w*Error\b|FATAL).*/m.exec(errors) ?? /[\w/].*/.exec(errors) ?? [];
  return line === undefined ? how : `${how}: ${printableLine(line)}`;
}

export function watchdogRemedy(cause: string): string {
  if (LIMIT_REACHED.test(cause)) return "check the limits on memory, processes and open files";
  if (cause.includes("watchdog-main.js")) return "install the package again";
  return `check that the sidecar may run \`env -i ${shellWord(process.execPath)} -e 0\``;
}
