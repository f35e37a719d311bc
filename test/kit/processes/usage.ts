/** The processor time and the memory that processes have used, as Linux reports them. */

import { readFileSync } from "node:fs";

/** What /proc counts processor time in, on every Linux that Node runs on. */
const CLOCK_TICKS_PER_SECOND = 100;

/** Processor time of all threads of these processes so far; undefined where /proc is not. */
export function cpuMsOf(pids: readonly number[]): number | undefined {
  let ticks = 0;
  try {
    for (const pid of pids) ticks += ticksOf(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return undefined;
  }
  return (ticks * 1_000) / CLOCK_TICKS_PER_SECOND;
}

/** Fields 14 and 15; the name in field 2 may hold anything, in parentheses. */
function ticksOf(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

/** Resident memory of a process: now (VmRSS), or the most that it has had (VmHWM). */
export function memoryMbOf(pid: number, field: "VmRSS" | "VmHWM"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return (Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(status)?.[1]) * 1_024) / 1e6;
}

export function residentBytes(pid: number): number {
  return memoryMbOf(pid, "VmRSS") * 1e6;
}
