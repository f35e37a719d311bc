/**
 * What protects a service from stale memory when keys come from another instance.
 */

import type { Logger } from "../../../directory/replica/ports.ts";
import type { MEMORY_KINDS } from "../limits.ts";

export type MemoryKind = (typeof MEMORY_KINDS)[number];
/** A lazy service has the mode "restart" if the sidecar runs it, and "unprotected" otherwise. */
export type MemoryMode = "restart" | "preloaded" | "hooks" | "keep" | "unprotected";

export interface MemoryOptions {
  readonly memory?: MemoryKind | undefined;
  readonly keepMemory?: boolean | undefined;
  readonly hooksPath?: string | undefined;
  readonly command?: object | undefined;
}

export const UNPROTECTED_REMEDY =
  "let the sidecar run the service, or give --hooks-path or --memory keep";

const RULES: Readonly<Record<MemoryMode, string>> = {
  restart: "the lazy service is restarted before it gets back keys that another instance has owned",
  preloaded:
    "the service is restarted before it gets keys that another instance has owned since its start",
  hooks: "the service is told by its hooks when to load, save and drop keys",
  keep: "the service keeps its memory when keys come back, so it must not cache data that changes",
  unprotected: `nothing clears the service's cache when keys come back; ${UNPROTECTED_REMEDY}`,
};

const UNSTATED = {
  problem: "--memory is not given, so a service that loads its data at its start can lose writes",
  remedy:
    "give --memory lazy if it loads a key at the key's first request, --memory preloaded if it " +
    "loads keys sooner, or --memory keep if it caches nothing",
};

export function memoryModeOf({
  command,
  hooksPath,
  keepMemory,
  memory,
}: MemoryOptions): MemoryMode {
  if (hooksPath !== undefined) return "hooks";
  if (keepMemory === true || memory === "keep") return "keep";
  if (command === undefined) return "unprotected";
  return memory === "preloaded" ? memory : "restart";
}

/** Writes the first line of the log. */
export function logMemoryRule(logger: Logger, options: MemoryOptions): void {
  const memory = memoryModeOf(options);
  const fields = { memory, rule: RULES[memory] };
  if (options.memory === undefined && memory !== "hooks" && memory !== "keep")
    logger.warn("starting", { ...fields, ...UNSTATED });
  else logger[memory === "unprotected" ? "warn" : "info"]("starting", fields);
}
