/**
 * What protects a service from stale memory when keys come back from another instance.
 */

export type MemoryMode = "restart" | "hooks" | "keep" | "unprotected";

/** For the first line of the log. */
export const MEMORY_RULES: Readonly<Record<MemoryMode, string>> = {
  restart:
    "the service is restarted before it gets back keys that another instance has owned; " +
    "one that saves late needs --hooks-path, and one without a cache can take --keep-memory",
  hooks: "the service is told by its hooks when to load, save and drop keys",
  keep: "the service keeps its memory when keys come back, so it must not cache data that changes",
  unprotected:
    "nothing clears the service's cache when keys come back; " +
    "let the sidecar run the service, or give --hooks-path or --keep-memory",
};

export function memoryModeOf(options: {
  readonly hooksPath?: string | undefined;
  readonly keepMemory?: boolean | undefined;
  readonly command?: object | undefined;
}): MemoryMode {
  if (options.hooksPath !== undefined) return "hooks";
  if (options.keepMemory === true) return "keep";
  return options.command === undefined ? "unprotected" : "restart";
}
