// Loaded into every Node process of the integration tests, through NODE_OPTIONS. Most of these
// processes live for seconds, and a third of a server's start goes into optimizing code that never
// runs again. So V8 optimizes later here, and in smaller pieces. That changes nothing that a program
// does, and nothing that is measured runs so.
"use strict";

const { setFlagsFromString } = require("node:v8");

// These flags come and go with V8, which complains about one that it does not know.
if (process.versions.v8.startsWith("11.3.")) {
  setFlagsFromString("--ticks-before-optimization=40");
  setFlagsFromString("--max-bytecode-size-for-early-opt=0");
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=200");
}
