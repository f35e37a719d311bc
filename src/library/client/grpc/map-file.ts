/**
 * A route cache's last map in a file, which is written beside its place, synced and renamed.
 * Processes may share one: the last to save has its way.
 */

import { randomUUID } from "node:crypto";
import { readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { whyNotReplaceable } from "../../../common/disk/replaceable.ts";
import type { MapStore } from "../routing/types.ts";
import { createPrivate } from "../../../common/disk/private-directory.ts";

/** No save takes so long: its process was killed. */
const ABANDONED_MS = 3_600_000;

/**
 * Stores a keyspace's map in a file; use one file per keyspace. Creates the folder if needed. A
 * crash leaves either the old map or the new one. The file holds the keyspace's caller secret, and
 * other users cannot read it.
 */
export function mapFile(file: string): MapStore {
  return {
    isPrivate: true,
    load: () =>
      readFile(file).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return undefined;
        throw error;
      }),
    save: async (parts) => {
      const problem = whyNotReplaceable(file);
      if (problem !== undefined) throw new Error(`cannot write ${file}: ${problem}; name a file`);
      const draft = `${file}.draft-${randomUUID()}`;
      createPrivate(path.dirname(file));
      await removeAbandonedDrafts(file);
      try {
        await writeFile(draft, parts, { flush: true, mode: 0o600 });
        await rename(draft, file);
      } finally {
        await rm(draft, { force: true });
      }
    },
  };
}

async function removeAbandonedDrafts(file: string): Promise<void> {
  for (const name of await readdir(path.dirname(file))) {
    if (!name.startsWith(`${path.basename(file)}.draft-`)) continue;
    const draft = path.join(path.dirname(file), name);
    const found = await stat(draft).catch(() => undefined);
    if (found && Date.now() - found.mtimeMs > ABANDONED_MS) await rm(draft, { force: true });
  }
}
