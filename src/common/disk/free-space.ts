/**
 * The free space of the file system that holds a directory.
 */

import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";

/** The bytes that a process without privileges can still write. Rejects if that is unknown. */
export async function freeBytesIn(dir: string): Promise<number> {
  const bytes = freeBytesOf(await statfs(dir));
  if (bytes === undefined) throw new Error(`the file system of ${dir} does not state its size`);
  return bytes;
}

/** Blocks are counted in `frsize`. `bsize` is the best size for a write: 1 MiB on virtiofs. */
export function freeBytesOf({ bavail, blocks, frsize }: StatsFs): number | undefined {
  // Some network and FUSE file systems answer with zeros, which does not mean that they are full.
  return blocks === 0 || frsize === 0 ? undefined : bavail * frsize;
}
