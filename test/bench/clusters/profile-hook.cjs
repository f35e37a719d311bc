// Loaded into the servers by profiles.ts. SIGUSR2 starts the CPU profiler, and the next one stops it
// and writes PID.cpuprofile. PID.running exists in between.
"use strict";

const fs = require("node:fs");
const { Session } = require("node:inspector");
const path = require("node:path");

const base = path.join(process.env.BENCH_PROFILE_FOLDER, String(process.pid));
let session;

process.on("SIGUSR2", () => {
  if (session === undefined) {
    session = new Session();
    session.connect();
    session.post("Profiler.enable");
    session.post("Profiler.start", () => fs.writeFileSync(`${base}.running`, ""));
    return;
  }
  session.post("Profiler.stop", (error, answer) => {
    if (error) throw error;
    fs.writeFileSync(`${base}.cpuprofile`, JSON.stringify(answer.profile));
    fs.rmSync(`${base}.running`);
  });
  session.disconnect();
  session = undefined;
});
