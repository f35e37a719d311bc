/**
 * V8's settings for a process that only proxies requests. Under load, V8 begins to allocate some of
 * a request's objects in the old generation, where they keep all its others alive after it has
 * ended. Each minor collection then promoted 2 MB, against 0.1 MB without that heuristic.
 */

import { setFlagsFromString } from "node:v8";
import { compileEarly } from "../early-compilation.ts";

/** V8 complains about a flag that it does not know, and later versions have not been tried. */
const NODE_MAJOR_MAX = 24;

export function tuneForProxying(): void {
  compileEarly();
  if (parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return;
  setFlagsFromString("--no-allocation-site-pretenuring");
}
