// The mistakes that a sidecar or gateway reports before it joins: flags that contradict each
// other, and a keyspace that it could not serve.
import { mayBeUnder } from "../../../library/request/key/path.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import { isLoopback } from "../../../directory/server/config/complete.ts";
import { splitAddress } from "../../../directory/server/config/schema.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { KeyspaceOptions } from "../../../index.ts";
import { checkLabels } from "../directory/nodes.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { memoryModeOf } from "../../sidecar/memory/modes.ts";
import type { SidecarFlags } from "./flags.ts";

const STATE_FLAGS = [
  ["--replicas", "replicas"],
  ["--transfer-port", "transferPort"],
  ["--allow-unchecked-proxy", "allowUncheckedProxy"],
] as const;

/** What a sidecar needs of its keyspace. */
export type NewKeyspace = Pick<SidecarFlags, "replicas" | "state">;

/** A stray word, as from a flag with a space in its value, must not be run as a program. */
export function checkCommand(command: readonly string[], argv: readonly string[]): void {
  const [program] = command;
  if (program === undefined) return;
  if (!argv.includes("--") || command.length > argv.length - argv.indexOf("--") - 1) {
    throw usageError(
      `too many arguments for 'sidecar': ${JSON.stringify(program.slice(0, 60))}`,
      "put the service's command last, after --",
    );
  }
  if (program === "") throw usageError("the service's command is empty", "give a program after --");
  if (process.platform === "win32") {
    const remedy = "start the service yourself, and give --upstream";
    throw usageError("a sidecar cannot run its service on Windows", remedy);
  }
}

export function checkSidecarFlags(flags: SidecarFlags, hasCommand: boolean): void {
  const { advertise, hooksPath, http, label = {}, listen, upstream } = flags;
  if (upstream === undefined && !hasCommand) {
    throw usageError(
      "the sidecar has no service",
      "give its command after --, or the address of a running one with --upstream",
    );
  }
  if (isWildcard(advertise ?? listen)) {
    throw usageError(
      `other sidecars cannot dial ${advertise ?? listen}`,
      "give --advertise with the host and port at which they reach this one",
    );
  }
  for (const [name, own] of Object.entries({ listen, advertise, http })) {
    if (own === undefined || upstream === undefined || !reaches(upstream, own)) continue;
    throw usageError(
      `--upstream ${upstream} is the sidecar's own --${name}`,
      "give the service and the sidecar different ports",
    );
  }
  if (/[?#]/.test(hooksPath ?? "")) {
    throw usageError(`--hooks-path ${hooksPath} is more than a path`, "give it without ? or #");
  }
  if (hooksPath !== undefined && (flags.keyPath ?? ["/"]).some(mayBeUnder(hooksPath))) {
    throw usageError(
      `--hooks-path ${hooksPath} is closed to callers, and would cover all requests with a key`,
      "give the hooks a path of their own, such as /_cadastre",
    );
  }
  checkLabels(label, "--label");
  checkState(flags);
  checkMemory(flags, hasCommand);
}

function checkState(flags: SidecarFlags): void {
  const { dataDir, state, upstream } = flags;
  if (state !== true) {
    const [flag] = STATE_FLAGS.find(([, name]) => flags[name] !== undefined) ?? [];
    if (flag === undefined) return;
    throw usageError(`${flag} has no effect without --state`, "add --state, or leave it out");
  }
  if (dataDir === undefined) {
    const remedy = "give --data-dir with a directory that outlasts this process and its container";
    throw usageError("--state keeps the service's data, and has no place for it", remedy);
  }
  if (upstream !== undefined && !isLoopback(splitAddress(upstream).host)) {
    throw usageError(
      `the service at ${upstream} could not reach its state, which is served only on loopback`,
      "run it beside the sidecar, and give 127.0.0.1 in --upstream",
    );
  }
}

/** Only the user knows what the service keeps, and a wrong guess would lose writes (law 55). */
function checkMemory(flags: SidecarFlags, hasCommand: boolean): void {
  const { hooksPath, keepMemory, memory } = flags;
  if (keepMemory === true && (memory ?? "keep") !== "keep")
    throw usageError(`--keep-memory contradicts --memory ${memory}`, "give only one of them");
  if (memory === "preloaded" && hooksPath !== undefined) {
    throw usageError(
      "--memory preloaded restarts the service, and one with --hooks-path would lose unsaved state",
      "leave --memory out, and load each span anew in the acquired hook",
    );
  }
  const mode = memoryModeOf(flags);
  const withoutRestarts = "--memory keep if it caches nothing that changes, or --hooks-path";
  if (mode === undefined) {
    const withRestarts =
      "--memory lazy if it caches a key at the key's first request, --memory preloaded if it " +
      "caches keys sooner or you do not know, ";
    throw usageError(
      "the sidecar must be told what the service keeps in memory",
      hasCommand
        ? `give ${withRestarts}${withoutRestarts}`
        : `give ${withoutRestarts}; for a cache without hooks, give --memory lazy or preloaded ` +
            "and the service's command after --",
    );
  }
  if (!hasCommand && mode !== "keep" && mode !== "hooks") {
    throw usageError(
      `--memory ${memory} needs a command, because the sidecar has to restart the service`,
      `give the service's command after --, or else ${withoutRestarts}`,
    );
  }
}

export function missingKeyspace(name: string, isDenied = false, terms: NewKeyspace = {}): CliError {
  return new CliError({
    message: `keyspace ${name} does not exist${isDenied ? ", and a node may not create it" : ""}`,
    remedy: `create it with ${createCommand(name, terms)}`,
    exit: EXIT.notFound,
  });
}

/** A gateway needs no such check, because it can stand in front of any nodes. */
export function checkServable(record: KeyspaceRecord, terms: NewKeyspace = {}): void {
  const { dataKind, hasState = false, name, placement } = record;
  if (hasState && terms.state !== true)
    throw usageError(`keyspace ${name} has state`, "give --state and --data-dir");
  if (!hasState && terms.state === true) {
    throw usageError(
      `keyspace ${name} was created without state, which cannot be added`,
      `leave --state out, or create another with ${createCommand("NAME", terms)}`,
    );
  }
  if (dataKind === "local" && !hasState) {
    throw usageError(
      `keyspace ${name} has local data, which a sidecar cannot move`,
      `create another with ${createCommand("NAME")}`,
    );
  }
  if (placement !== "auto") {
    throw usageError(
      `keyspace ${name} has manual placement, so its ranges would not be assigned or fail over`,
      `run \`${commandLine("keyspace update", [name], { placement: "auto" })}\``,
    );
  }
}

/** The options with which a sidecar creates its keyspace. Two replicas have no safe minimum. */
export function keyspaceOptionsOf(name: string, terms: NewKeyspace): KeyspaceOptions {
  const { replicas, state } = terms;
  if (state !== true) return { data: "none" };
  if (replicas !== 2) return { state, replicas };
  throw usageError(
    "with --replicas 2, writes either stop while a node is down, or go to one disk",
    `use 3, or choose with --min-in-sync in ${createCommand(name, terms)}`,
  );
}

function createCommand(name: string, { replicas, state }: NewKeyspace = {}): string {
  const line =
    state === true
      ? commandLine("keyspace create", [name], { state, ...(replicas && { replicas }) })
      : commandLine("keyspace create", [name], { kind: "hash", data: "none", placement: "auto" });
  return `\`${line}\``;
}

function isWildcard(address: string): boolean {
  return /^[0.:]+$/.test(splitAddress(address).host);
}

/** Whether a connection to `dialled` would arrive at a port that listens on `own`. */
function reaches(dialled: string, own: string): boolean {
  const [to, at] = [splitAddress(dialled.toLowerCase()), splitAddress(own.toLowerCase())];
  const isLocalhost = (host: string): boolean => /^(localhost|127\.0\.0\.1|[0.:]+|::1)$/.test(host);
  if (to.port !== at.port) return false;
  if (to.host === at.host || (isLocalhost(to.host) && isLocalhost(at.host))) return true;
  return isWildcard(own) && isLoopback(to.host);
}
