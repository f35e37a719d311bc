// Loaded through NODE_OPTIONS into processes that live for seconds. A third of a server's start
// goes into optimizing code that never runs again, so V8 optimizes later here, and in smaller
// pieces. That changes nothing that a program does. The benchmark, and the tests that run alone
// because they measure speed, keep V8's own settings.
"use strict";

const { setFlagsFromString } = require("node:v8");

// These flags come and go with V8, which complains about one that it does not know.
if (process.versions.v8.startsWith("11.3.")) {
  setFlagsFromString("--ticks-before-optimization=40");
  setFlagsFromString("--max-bytecode-size-for-early-opt=0");
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=200");
}
