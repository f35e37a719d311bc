/** A wall clock for other processes that a test sets; their monotonic clocks go on as they were. */

import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";

/** The environment of a process that goes by the file. */
export function wallClockEnv(wallClockFile: string): Record<string, string> {
  return {
    LD_PRELOAD: fakeTimeLibrary(),
    FAKETIME_TIMESTAMP_FILE: wallClockFile,
    // Seconds after which the file is read again.
    FAKETIME_CACHE_DURATION: "1",
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
  };
}

/** Ahead of the true time by so much, within a second. */
export function setWallClock(wallClockFile: string, aheadSeconds: number): void {
  // Whoever reads it meanwhile must not find it empty.
  const draft = `${wallClockFile}.draft`;
  writeFileSync(draft, `${aheadSeconds < 0 ? "" : "+"}${aheadSeconds}\n`);
  renameSync(draft, wallClockFile);
}

/** Removes what the library leaves behind of a process that was killed. */
export function sweepWallClock(pid: number): void {
  for (const name of ["faketime_shm", "sem.faketime_sem"]) {
    rmSync(`/dev/shm/${name}_${pid}`, { force: true });
  }
}

/** Of Debian's package. */
function fakeTimeLibrary(): string {
  const folders = readdirSync("/usr/lib").map((name) => `/usr/lib/${name}/faketime`);
  for (const folder of folders) {
    const file = "libfaketimeMT.so.1";
    if (listed(folder).includes(file)) return path.join(folder, file);
  }
  throw new Error("libfaketime is missing: install Debian's package `faketime`");
}

function listed(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
