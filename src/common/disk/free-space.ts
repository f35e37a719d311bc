/**
 * The free space of the file system that holds a directory.
 */

import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";

const FUSE_TYPE = 0x65735546;
const PAGE_BYTES = 4096;

/** The bytes that a process without privileges can still write. Rejects if that is unknown. */
export async function freeBytesIn(dir: string): Promise<number> {
  const bytes = freeBytesOf(await statfs(dir));
  if (bytes === undefined) throw new Error(`the file system of ${dir} does not state its size`);
  return bytes;
}

/** Blocks are counted in `frsize`. `bsize` is the best size for a write: 1 MiB on virtiofs. */
export function freeBytesOf({ bavail, blocks, bsize, frsize, type }: StatsFs): number | undefined {
  // Some network and FUSE file systems answer with zeros, which does not mean that they are full.
  if (blocks === 0) return undefined;
  if (frsize > 0) return bavail * frsize;
  // Node 22 has no `frsize`. A FUSE server, such as that of virtiofs, chooses both sizes freely.
  return type === FUSE_TYPE && bsize > PAGE_BYTES ? undefined : bavail * bsize;
}
