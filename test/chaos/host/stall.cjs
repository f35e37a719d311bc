// Loaded into a server's process before its own code: when a file appears, the event loop takes it
// and stands still until it is gone. Unlike under SIGSTOP, the threads that write and sync go on.
"use strict";

const fs = require("node:fs");

const LOOK_MS = 50;
const asked = process.env.CHAOS_STALL;
const taken = `${asked}.taken`;
const never = new Int32Array(new SharedArrayBuffer(4));

setInterval(() => {
  if (!fs.existsSync(asked)) return;
  try {
    fs.renameSync(asked, taken);
  } catch {
    // It was withdrawn just now.
    return;
  }
  while (fs.existsSync(taken)) Atomics.wait(never, 0, 0, LOOK_MS);
}, LOOK_MS).unref();
