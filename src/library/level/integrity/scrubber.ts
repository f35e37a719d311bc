/**
 * Reads an open store's tables in the background. Data that nobody reads could otherwise rot
 * unnoticed in one copy after another.
 */

import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { tableName } from "../../../common/disk/level/level-files.ts";
import { findTableDamage } from "../../../common/disk/level/table-check.ts";
import { readBytesIfPresent } from "../../../common/disk/paths.ts";
import { readLiveFiles } from "./files.ts";

const REST_MS = 600_000;
/** 2 MB/s, which takes about 1 % of a core. */
const BYTES_PER_MS = 2_000;

/** Runs until `closed` aborts. */
export async function scrubRegularly(
  dir: string,
  onDamage: (what: string) => void,
  closed: AbortSignal,
): Promise<void> {
  const pause = (ms: number): Promise<void> => delay(ms, undefined, { ref: false, signal: closed });
  while (!closed.aborted) {
    try {
      await pause(REST_MS);
      const what = await scrub(dir, pause);
      if (what !== undefined) onDamage(what);
    } catch {
      // The store has closed, or a file cannot be read now. The next round tries again.
    }
  }
}

/** Reads each table once, and returns the first damage. */
export async function scrub(
  dir: string,
  pause: (ms: number) => Promise<void>,
): Promise<string | undefined> {
  for (const [number, { sizeBytes }] of (await readLiveFiles(dir))?.tables ?? []) {
    // A compaction may have replaced the table meanwhile.
    const file = await readBytesIfPresent(path.join(dir, tableName(number)));
    const found = file && findTableDamage(file.subarray(0, sizeBytes));
    if (found !== undefined) return `${found} of ${tableName(number)}`;
    await pause(sizeBytes / BYTES_PER_MS);
  }
  return undefined;
}
