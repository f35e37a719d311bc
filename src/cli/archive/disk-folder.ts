/**
 * The folder of an export on a real disk. Only its owner can read the files.
 */

import { readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { codeOf } from "../../common/disk/errors.ts";
import { openFile } from "../../common/disk/open-file.ts";
import { createDirectory, syncPath } from "../../common/disk/paths.ts";
import { ArchiveError, type Folder } from "./ports.ts";
import { keepPrivate } from "../../common/disk/private-directory.ts";

const NOT_A_FOLDER = ["it is not a folder", "check the path"] as const;
const PROBLEMS: Readonly<Record<string, readonly [string, string]>> = {
  EEXIST: NOT_A_FOLDER,
  ENOTDIR: NOT_A_FOLDER,
  EACCES: ["permission denied", "check its owner and mode"],
  EROFS: ["the file system is read-only", "choose another folder"],
  ENOSPC: ["the disk is full", "free some space, or choose another folder"],
  EDQUOT: ["the disk quota is used up", "free some space, or choose another folder"],
};

/** `name` is the path as the operator gave it. */
export function diskFolder(path: string, name: string): Folder {
  const onDisk = <T>(verb: "read" | "write", work: () => Promise<T>): Promise<T> =>
    work().catch((error: unknown) => {
      const code = codeOf(error);
      if (code === undefined || !(error instanceof Error && "syscall" in error)) throw error;
      const [problem, remedy] = PROBLEMS[code] ?? [code, "check the path and the disk"];
      throw new ArchiveError("disk", `cannot ${verb} ${name}: ${problem}`, remedy);
    });
  const move = async (file: string, to: string): Promise<void> => {
    await rename(join(path, file), join(path, to));
    await syncPath(path);
  };
  return {
    name,
    prepare: () =>
      onDisk("write", async () => {
        await createDirectory(path);
        const names = await readdir(path);
        if (names.length === 0) keepPrivate(path);
        return names;
      }),
    write: (file, pieces) =>
      onDisk("write", async () => {
        const partial = `${file}.partial`;
        const handle = await openFile(join(path, partial), "wx", 0o600);
        try {
          for await (const piece of pieces) await handle.writeFile(piece);
          await handle.sync();
          await move(partial, file);
        } finally {
          await handle.close();
          await rm(join(path, partial), { force: true });
        }
      }),
    read: (file, offset, length) => onDisk("read", () => readAt(join(path, file), offset, length)),
    rename: (file, to) => onDisk("write", () => move(file, to)),
    remove: (file) => onDisk("write", () => rm(join(path, file), { force: true })),
  };
}

async function readAt(path: string, offset: number, length: number): Promise<Buffer | undefined> {
  const handle = await openFile(path, "r").catch((error: unknown) => {
    if (codeOf(error) === "ENOENT") return undefined;
    throw error;
  });
  if (handle === undefined) return undefined;
  try {
    const buffer = Buffer.allocUnsafe(length);
    let filled = 0;
    while (filled < length) {
      const { bytesRead } = await handle.read(buffer, filled, length - filled, offset + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return buffer.subarray(0, filled);
  } finally {
    await handle.close();
  }
}
