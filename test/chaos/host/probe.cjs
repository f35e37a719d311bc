// What the instruments are tried on: at each message it syncs a file, and answers how that went and
// what its clocks say.
"use strict";

const fs = require("node:fs");

const file = fs.openSync(process.argv[2], "w");

process.on("message", () => {
  fs.fdatasync(file, (error) => {
    process.send({ failure: error?.code, wallMs: Date.now(), monotonicMs: performance.now() });
  });
});
