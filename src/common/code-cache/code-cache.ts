/**
 * The code cache of a starting process (decision 0093). It is open for the first seconds, and is
 * saved when it closes, so it also holds the functions that V8 compiled at their first call.
 * Any failure of the cache leaves a module to Node's own loader.
 */

import Module, { createRequire } from "node:module";
import path from "node:path";
import { clearTimeout, setTimeout } from "node:timers";
import { CacheFile } from "./cache-file.ts";
import { CompiledModules } from "./compiled-modules.ts";

/** A start is over by then, even on a busy machine. */
const OPEN_MS = 8_000;
const NODE_WRAPPER = "(function (exports, require, module, __filename, __dirname) { \n});";

/** Node has no public way to give a CommonJS module its compiled code. */
interface Loader {
  _compile: (this: Module, source: string, file: string, ...rest: unknown[]) => unknown;
}

interface OpenCache {
  readonly modules: CompiledModules;
  readonly timer: NodeJS.Timeout;
  readonly onClosed: (() => void)[];
}

let wasOpened = false;
let cache: OpenCache | undefined;
let isIntercepting = false;

/**
 * Runs a `require` of the module `caller`. What it loads comes from the cache, and so does what
 * those modules require later. The first call's `name` chooses the file for the whole process.
 */
export function withCodeCache<Exports>(
  caller: unknown,
  name: string,
  load: () => Exports,
): Exports {
  // Jest and bundlers have modules of their own kind, and compile them themselves.
  if (!wasOpened && caller instanceof Module) {
    wasOpened = true;
    open(name, caller.filename);
  }
  return intercepting(load);
}

/** Saves what is new, and frees the memory. Call it before changing a flag of V8. */
export function closeCodeCache(): void {
  if (cache === undefined) return;
  const { modules, timer, onClosed } = cache;
  cache = undefined;
  clearTimeout(timer);
  process.off("exit", closeCodeCache);
  modules.save();
  for (const run of onClosed) run();
}

/** Closes the cache now, unless this start is filling it, and calls `then` once it is closed. */
export function closeCodeCacheSoon(then: () => void): void {
  if (cache === undefined) return then();
  cache.onClosed.push(then);
  if (!cache.modules.isFilling) closeCodeCache();
}

function open(name: string, installation: string): void {
  const file = isWanted() ? CacheFile.open({ name, installation }) : undefined;
  if (file === undefined) return;
  const timer = setTimeout(closeCodeCache, OPEN_MS).unref();
  cache = { modules: new CompiledModules(file), timer, onClosed: [] };
  process.on("exit", closeCodeCache);
}

function isWanted(): boolean {
  const { env, execArgv, versions } = process;
  if (env["NODE_DISABLE_COMPILE_CACHE"] || "bun" in versions || "deno" in versions) return false;
  // Coverage, source maps and the integrity checks of a policy all need Node's own compilation.
  if (env["NODE_V8_COVERAGE"] || process.sourceMapsEnabled) return false;
  if (`${execArgv.join()} ${env["NODE_OPTIONS"]}`.includes("--experimental-policy")) return false;
  const compile = Object.getOwnPropertyDescriptor(Module.prototype, "_compile");
  // A tool that rewrites modules replaces one of these methods, and must see every module.
  if (typeof Module.wrap !== "function" || Module.wrap("") !== NODE_WRAPPER) return false;
  return compile?.writable === true && String(compile.value).includes("wrapSafe(");
}

/** Node's loader is changed only while `load` runs, so the application's modules never meet it. */
function intercepting<Exports>(load: () => Exports): Exports {
  if (cache === undefined || isIntercepting || !isWanted()) return load();
  const loader = Module.prototype as unknown as Loader;
  const original = loader._compile;
  const compileCached: Loader["_compile"] = function (source, file, ...rest) {
    const [format = "commonjs"] = rest;
    const isOurs = isIntercepting && format === "commonjs";
    const body = isOurs ? cache?.modules.compile({ source, file }) : undefined;
    if (body === undefined) return original.call(this, source, file, ...rest);
    const require = Object.assign(
      (id: string): unknown => intercepting((): unknown => this.require(id)),
      createRequire(file),
    );
    return body.call(this.exports, this.exports, require, this, file, path.dirname(file));
  };
  loader._compile = compileCached;
  isIntercepting = true;
  try {
    return load();
  } finally {
    isIntercepting = false;
    // A hook that a tool has installed meanwhile stays, and calls through ours.
    if (loader._compile === compileCached) loader._compile = original;
  }
}
