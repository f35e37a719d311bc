/**
 * Has V8 optimize a server's code sooner. A write runs through many small functions once each, so
 * by default they stay unoptimized for thousands of writes, which a quiet cluster takes hours to
 * see. After 1,000 writes, a single write took a third less CPU with these settings. The price is
 * more compiling on background threads in the first seconds of load.
 */

import { setFlagsFromString } from "node:v8";

/** Call it after the modules are loaded, so that the code that loads them is not optimized. */
export function compileEarly(): void {
  // Measured on Node 20 only. Later versions of V8 have other flags and complain about these.
  if (!process.versions.v8.startsWith("11.3.")) return;
  setFlagsFromString("--interrupt-budget=16000");
  setFlagsFromString("--no-lazy-feedback-allocation");
}
