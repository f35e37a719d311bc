/**
 * Random numbers that a copy of this process does not draw, too (law 13). When a virtual machine is
 * copied or restored, the generator inside the process is copied with it, and the kernel's may be
 * for a while. So each number is drawn anew from both, and hashed with the clocks: two copies never
 * run in step to the nanosecond.
 */

import { createHash, randomBytes } from "node:crypto";
import { openSync, readSync } from "node:fs";

const KERNEL_BYTES = 16;

/** Stays open. Each read still goes to the kernel, so a copied process shares no buffered bytes. */
let kernelFile: number | undefined;

/** A random number below 2^53. Pass this function as {@link SeatOptions.freshNonce}. */
export function freshNonce(): number {
  const hash = createHash("sha256");
  hash.update(randomBytes(16)).update(kernelBytes());
  hash.update(`${process.hrtime.bigint()} ${Date.now()} ${performance.timeOrigin}`);
  return Number(hash.digest().readBigUInt64BE() >> 11n);
}

/** Straight from the kernel, which may have been told of the copying; nothing where it has none. */
function kernelBytes(): Uint8Array {
  const bytes = new Uint8Array(KERNEL_BYTES);
  try {
    readSync((kernelFile ??= openSync("/dev/urandom", "r")), bytes);
  } catch {
    return new Uint8Array(0);
  }
  return bytes;
}
