/**
 * A route cache's last map in a file, which is written beside its place, synced and renamed.
 * Processes may share one: the last to save has its way.
 */

import { randomUUID } from "node:crypto";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import type { MapStore } from "../routing/types.ts";

/** One file for each keyspace. Its folder is made; a crash leaves the old map or the new one. */
export function mapFile(file: string): MapStore {
  return {
    load: () =>
      readFile(file).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ENOENT") return undefined;
        throw error;
      }),
    save: async (parts) => {
      const draft = `${file}.${randomUUID()}`;
      await mkdir(path.dirname(file), { recursive: true });
      try {
        await writeFile(draft, parts, { flush: true });
        await rename(draft, file);
      } finally {
        await rm(draft, { force: true });
      }
    },
  };
}
