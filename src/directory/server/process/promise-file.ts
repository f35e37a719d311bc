/**
 * How long this server's promises to leaders last (raft/reads/read-lease.ts), in a file of its data
 * directory. A core that starts keeps those of its predecessor only as far as its own settings tell
 * of them; this is for the restart that shortens the timeouts or turns lease reads off.
 */

import { utf8ToBytes } from "../../../common/base/bytes.ts";
import type { Timers } from "../../replica/ports.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";

const FILE = "promise-ms";

/**
 * Waits out longer promises of the last process, then notes how long ours are. To be awaited with
 * the store locked, before any group runs. Who never had lease reads on has no file.
 */
export async function takeOverPromises(
  files: FileStore,
  timers: Pick<Timers, "after">,
  promiseMs: number,
): Promise<void> {
  const formerMs = await readPromiseMs(files);
  if (formerMs === promiseMs) return;
  if (formerMs > promiseMs) await new Promise<void>((resolve) => timers.after(formerMs, resolve));
  await publishWhole(files, FILE, utf8ToBytes(`${promiseMs}\n`));
}

async function readPromiseMs(files: FileStore): Promise<number> {
  const content = await files.readWhole(FILE);
  if (content === undefined) return 0;
  const text = new TextDecoder().decode(content);
  if (/^\d{1,7}\n$/.test(text)) return Number(text);
  throw new Error(
    `${FILE} in the data directory is damaged: wait for an election timeout, then remove it`,
  );
}
