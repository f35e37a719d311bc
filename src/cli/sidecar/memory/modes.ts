/**
 * What protects a service from stale memory when keys come from another instance.
 */

import type { Logger } from "../../../directory/replica/ports.ts";
import type { MEMORY_KINDS } from "../limits.ts";

export type MemoryKind = (typeof MEMORY_KINDS)[number];
/** A lazy service has the mode "restart". */
export type MemoryMode = "restart" | "preloaded" | "hooks" | "keep";

export interface MemoryOptions {
  readonly memory?: MemoryKind | undefined;
  readonly keepMemory?: boolean | undefined;
  readonly hooksPath?: string | undefined;
  /** The sidecar keeps the data, and the key's version tells the service if a cache is current. */
  readonly state?: boolean | undefined;
}

const RULES: Readonly<Record<MemoryMode, string>> = {
  restart: "the lazy service is restarted before it gets back keys that another instance has owned",
  preloaded:
    "the service is restarted before it gets keys that another instance has owned since its start",
  hooks: "the service is told by its hooks when to load, save and drop keys",
  keep: "the service keeps its memory when keys come back, so it must not cache data that changes",
};

const STATE_RULE =
  "the sidecar keeps the state, and cadastre-version says whether a cache is current";

/** undefined: the flags do not say what the service keeps, so the sidecar must not start. */
export function memoryModeOf(options: MemoryOptions): MemoryMode | undefined {
  const { hooksPath, keepMemory, memory, state } = options;
  if (hooksPath !== undefined) return "hooks";
  if (keepMemory === true || (state === true && memory === undefined)) return "keep";
  return memory === "lazy" ? "restart" : memory;
}

/** Writes the first line of the log. */
export function logMemoryRule(logger: Logger, memory: MemoryMode, hasState = false): void {
  const rule = hasState && memory === "keep" ? STATE_RULE : RULES[memory];
  logger.info("starting", { memory, rule });
}
