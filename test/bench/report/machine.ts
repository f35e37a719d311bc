/** What the numbers of a run were measured on. */

import { closeSync, fdatasyncSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { etcdVersion } from "../clusters/etcd-cluster.ts";
import { versionLine } from "../../kit/processes/child.ts";

const SYNC_BYTES = 512;
const SYNC_MEASURE_MS = 500;
/** Of statfs, for a file system in memory, on which nothing is ever synced. */
const TMPFS_MAGIC = 0x0102_1994;

export function machineFacts(cleanups: Cleanups): string {
  const cpus = os.cpus();
  const git = ["-C", fileURLToPath(new URL(".", import.meta.url)), "rev-parse", "--short", "HEAD"];
  return [
    new Date().toISOString().slice(0, 10),
    `commit ${versionLine("git", git) ?? "unknown"}`,
    `${cpus.length} cores of ${cpus[0]?.model ?? "an unknown processor"}`,
    `${Math.round(os.totalmem() / 1024 ** 3)} GiB`,
    `${os.type()} with a load of ${os.loadavg()[0]?.toFixed(1)} beforehand`,
    diskFacts(cleanups),
    `Node ${process.version}`,
    etcdVersion()?.replace(" Version:", "") ?? "no etcd",
  ].join(", ");
}

/** One after another, as a lone writer would: append, sync, append. */
function diskFacts(cleanups: Cleanups): string {
  const folder = temporaryFolder("sync", cleanups);
  if (statfsSync(folder).type === TMPFS_MAGIC) {
    return "data in memory, where nothing is synced (set TMPDIR to a folder on a disk)";
  }
  const file = path.join(folder, "appends");
  const descriptor = openSync(file, "a");
  const bytes = Buffer.alloc(SYNC_BYTES, 1);
  const startedAtMs = performance.now();
  let appends = 0;
  while (performance.now() - startedAtMs < SYNC_MEASURE_MS) {
    writeSync(descriptor, bytes);
    fdatasyncSync(descriptor);
    appends++;
  }
  const perSecond = (appends * 1_000) / (performance.now() - startedAtMs);
  closeSync(descriptor);
  rmSync(file);
  return `a disk that syncs ${Math.round(perSecond)} appends a second`;
}
