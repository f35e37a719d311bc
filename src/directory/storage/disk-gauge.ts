/**
 * Measures the free space under a server's data directory, for `status` and the metrics. A server
 * writes each checkpoint before it deletes the last one, and LevelDB compacts in the same way. So
 * the reserve is as large as the directory itself.
 */

import { readdir, stat } from "node:fs/promises";
import path from "node:path";
import { type DiskSpace, MIB } from "../../common/base/room.ts";
import { freeBytesIn } from "../../common/disk/free-space.ts";
import type { Timers } from "../replica/ports.ts";

const MEASURE_EVERY_MS = 5_000;
/** The directory of a new server is tiny, but its log grows until the first checkpoints. */
const RESERVE_BYTES_MIN = 256 * MIB;

export class DiskGauge {
  /** undefined: it has not been measured yet, or the last measurement failed. */
  space: DiskSpace | undefined;
  readonly #measure: () => Promise<DiskSpace>;
  readonly #timers: Timers;
  #cancel: () => void = () => {};
  #isStopped = false;

  constructor(measure: () => Promise<DiskSpace>, timers: Timers) {
    this.#measure = measure;
    this.#timers = timers;
    void this.#refresh();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  /** Measurements never overlap, so a disk that hangs holds only one thread of the pool. */
  async #refresh(): Promise<void> {
    this.space = await this.#measure().catch(() => undefined);
    if (this.#isStopped) return;
    this.#cancel = this.#timers.after(MEASURE_EVERY_MS, () => void this.#refresh());
  }
}

export async function measureDataDir(dir: string): Promise<DiskSpace> {
  const reserveBytes = Math.max(RESERVE_BYTES_MIN, await bytesUnder(dir));
  return { freeBytes: await freeBytesIn(dir), reserveBytes };
}

/** What is deleted meanwhile or cannot be read, such as `lost+found`, counts as empty. */
async function bytesUnder(dir: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(dir, { withFileTypes: true }).catch(() => [])) {
    const name = path.join(dir, entry.name);
    if (entry.isDirectory()) bytes += await bytesUnder(name);
    else bytes += (await stat(name).catch(() => undefined))?.size ?? 0;
  }
  return bytes;
}
