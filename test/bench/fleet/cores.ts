/**
 * Gives the servers one half of the cores and the nodes the other. Hundreds of nodes in a process
 * would otherwise take the servers' time just when both are busiest, as no real fleet does.
 */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { there } from "../../kit/there.ts";

/** With a single core, both sides get it. Threads that start later inherit their side. */
export function pin(side: "servers" | "nodes", pids: readonly number[]): void {
  const cores = allowedCores();
  const half = cores.length / 2;
  const own = side === "servers" ? cores.slice(0, Math.ceil(half)) : cores.slice(Math.floor(half));
  for (const pid of pids) {
    execFileSync("taskset", ["--all-tasks", "--pid", "--cpu-list", own.join(), String(pid)]);
  }
}

/** Linux writes them as in "0-3,8". */
function allowedCores(): number[] {
  const list = /^Cpus_allowed_list:\s+(\S+)/m.exec(readFileSync("/proc/self/status", "utf8"));
  return there(list?.[1])
    .split(",")
    .flatMap((run) => {
      const [first = 0, last = first] = run.split("-").map(Number);
      return Array.from({ length: last - first + 1 }, (_, at) => first + at);
    });
}
