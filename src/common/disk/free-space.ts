/**
 * The free space of the file system that holds a directory.
 */

import { statfs } from "node:fs/promises";

/** The bytes that a process without privileges can still write. Rejects if that is unknown. */
export async function freeBytesIn(dir: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(dir);
  // Some network and FUSE file systems answer with zeros, which does not mean that they are full.
  if (blocks === 0) throw new Error(`the file system of ${dir} does not state its size`);
  return bavail * bsize;
}
