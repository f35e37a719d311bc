/**
 * Estimates what LevelDB's write buffer holds of a span, which its own estimate leaves out. We keep
 * a sample of the latest rows, and the length of the write-ahead logs says how many are unflushed.
 */

import { readdir, stat } from "node:fs/promises";
import path from "node:path";
import type { Bounds } from "./layout.ts";

/** One row is sampled in each stretch of about so many written bytes. */
const STRIDE_BYTES = 8 * 1024;
/** What the write-ahead log adds to a row, roughly. */
const ROW_BYTES = 4;

export class WriteBuffer {
  readonly #dir: string;
  readonly #bytesMax: number;
  /** By name, the oldest first. `at` counts all bytes written before the row. */
  readonly #samples = new Map<string, { readonly at: number; readonly bytes: number }>();
  #written = 0;
  #untilSample = STRIDE_BYTES;

  /** LevelDB holds up to two buffers: one that it fills, and one that it flushes. */
  constructor(dir: string, bufferBytes: number) {
    this.#dir = dir;
    this.#bytesMax = 2 * bufferBytes;
  }

  add(name: string, stored: Uint8Array | undefined): void {
    const [at, bytes] = [this.#written, ROW_BYTES + name.length + (stored?.length ?? 0)];
    this.#written += bytes;
    if (!name.startsWith("value/")) return;
    if (stored === undefined) return void this.#samples.delete(name);
    if (bytes < STRIDE_BYTES) {
      if ((this.#untilSample -= bytes) > 0) return;
      // The gaps vary, so that a periodic workload cannot hide a span.
      this.#untilSample += STRIDE_BYTES * (0.5 + ((at * Math.SQRT2) % 1));
    }
    this.#samples.delete(name);
    this.#samples.set(name, { at, bytes: Math.max(bytes, STRIDE_BYTES) });
    this.#forgetBefore(at - this.#bytesMax);
  }

  /** Opening the database flushes the buffer. */
  clear(): void {
    this.#samples.clear();
  }

  async sizeBytes(bounds: Bounds): Promise<number> {
    if (this.#sum(bounds) === 0) return 0;
    const written = this.#written;
    let unflushed = 0;
    for (const file of await readdir(this.#dir)) {
      if (!file.endsWith(".log")) continue;
      // A log is deleted once its buffer is flushed, which may be just now.
      unflushed += (await stat(path.join(this.#dir, file)).catch(() => undefined))?.size ?? 0;
    }
    this.#forgetBefore(written - unflushed - STRIDE_BYTES);
    return this.#sum(bounds);
  }

  #sum({ gte, lt }: Bounds): number {
    let sum = 0;
    for (const [name, { bytes }] of this.#samples) if (name >= gte && name < lt) sum += bytes;
    return sum;
  }

  #forgetBefore(position: number): void {
    for (const [name, { at }] of this.#samples) {
      if (at >= position) return;
      this.#samples.delete(name);
    }
  }
}
