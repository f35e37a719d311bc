/**
 * V8's settings for our own processes that serve requests: servers, sidecars and gateways.
 */

import { setFlagsFromString } from "node:v8";
import { closeCodeCache } from "../../common/code-cache/code-cache.ts";

/** V8 complains about a flag that it does not know, and later versions have not been tried. */
const NODE_MAJOR_MAX = 26;

/** Call it after the modules are loaded, so that the code that loads them is not optimized. */
export function tuneEngine(): void {
  // V8 would reject a cache that was written under the flag below.
  closeCodeCache();
  if (parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return;
  // Under load, V8 begins to allocate some of a request's objects in the old generation, where they
  // keep all its others alive after it has ended. That multiplies what a minor collection promotes.
  setFlagsFromString("--no-allocation-site-pretenuring");
}
