/**
 * Opens a file that will be synced. Yarn's Plug'n'Play replaces the handles of `node:fs/promises`
 * with its own, whose `sync` and `datasync` throw. Their descriptors are real, so we sync those.
 */

import { fdatasync, fsync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { promisify } from "node:util";

export async function openFile(
  path: string,
  flags: string | number,
  mode?: number,
): Promise<FileHandle> {
  const handle = await open(path, flags, mode);
  if (!("pnp" in process.versions)) return handle;
  const close = handle.close.bind(handle);
  let syncing: Promise<unknown> = Promise.resolve();
  const syncBy = (call: typeof fsync | typeof fdatasync) => (): Promise<void> => {
    const synced = promisify(call)(handle.fd);
    syncing = Promise.allSettled([syncing, synced]).then(() => {});
    return synced;
  };
  return Object.assign(handle, {
    sync: syncBy(fsync),
    datasync: syncBy(fdatasync),
    // As in Node, the descriptor stays open while a sync uses it, so no other file gets its number.
    close: () => syncing.then(close),
  });
}
