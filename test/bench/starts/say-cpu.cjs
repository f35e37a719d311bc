// Loaded into every process of the scenario `start`. It prints the CPU time of all threads when the
// process ends, or at once on SIGUSR2.
"use strict";

function say() {
  const { system, user } = process.cpuUsage();
  require("node:fs").writeSync(1, `\ncpu ${system + user} us\n`);
}

process.on("exit", say).on("SIGUSR2", say);
