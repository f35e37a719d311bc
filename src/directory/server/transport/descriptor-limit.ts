/**
 * How many connections a process can afford. Each takes a file descriptor, and a server that runs
 * out of descriptors cannot open its next log file, so a reserve is kept from clients.
 */

import { readFileSync } from "node:fs";

/** For Node itself (about 25), LevelDB, snapshot files and the connections between servers. */
const RESERVE_MIN = 128;
const RESERVE_MAX = 1_024;
const HTTP_CONNECTIONS_MIN = 8;
const HTTP_CONNECTIONS_MAX = 256;
const CLIENT_CONNECTIONS_DEFAULT = 16_384;

export interface ConnectionCounts {
  readonly grpc: number;
  readonly http: number;
}

/** The most connections on each port: what is wanted, or fewer if descriptors are scarce. */
export function connectionCounts(
  wanted: number = CLIENT_CONNECTIONS_DEFAULT,
  descriptors: number = descriptorLimit(),
): ConnectionCounts {
  const reserve = Math.min(clamp(descriptors / 8, RESERVE_MIN, RESERVE_MAX), descriptors * 0.75);
  const spare = descriptors === Infinity ? Infinity : Math.floor(descriptors - reserve);
  const http = clamp(Math.floor(spare / 16), HTTP_CONNECTIONS_MIN, HTTP_CONNECTIONS_MAX);
  return { grpc: clamp(spare - http, 1, wanted), http };
}

/** `ulimit -n` of this process; Infinity where there is none. */
export function descriptorLimit(): number {
  const soft = Number(softLimit());
  return soft > 0 ? soft : Infinity;
}

function softLimit(): string | number | undefined {
  try {
    return /^Max open files +(\S+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
  } catch {
    // Only Linux has the file. The diagnostic report is slower, but every platform has it.
    const report: { userLimits?: { open_files?: { soft: string | number } } } =
      process.report.getReport();
    return report.userLimits?.open_files?.soft;
  }
}

function clamp(value: number, least: number, most: number): number {
  return Math.max(least, Math.min(most, value));
}
