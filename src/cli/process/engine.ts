/**
 * V8's settings for our own processes that serve requests: servers, sidecars and gateways.
 */

import { availableParallelism } from "node:os";
import { setFlagsFromString } from "node:v8";
import { closeCodeCache } from "../../common/code-cache/code-cache.ts";

/** V8 complains about a flag that it does not know, and later versions have not been tried. */
const NODE_MAJOR_MAX = 24;

/** Call it after the modules are loaded, so that the code that loads them is not optimized. */
export function tuneEngine(): void {
  // V8 would reject a cache that was written under the flags below.
  closeCodeCache();
  // Measured on Node 20 only. Later versions of V8 have other flags and complain about these.
  if (process.versions.v8.startsWith("11.3.")) {
    compileEarly();
    // With few cores, a minor collection waits for helper threads that are not running.
    if (availableParallelism() <= 2) setFlagsFromString("--no-parallel-scavenge");
  }
  if (parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return;
  // Under load, V8 begins to allocate some of a request's objects in the old generation, where they
  // keep all its others alive after it has ended. That multiplies what a minor collection promotes.
  setFlagsFromString("--no-allocation-site-pretenuring");
}

/**
 * A write runs through many small functions once each, so by default they stay unoptimized for
 * thousands of writes, which a quiet cluster takes hours to see. After 1,000 writes, a single write
 * took a third less CPU with these settings. The price is more compiling on background threads in
 * the first seconds of load.
 */
function compileEarly(): void {
  setFlagsFromString("--interrupt-budget=16000");
  setFlagsFromString("--no-lazy-feedback-allocation");
}
