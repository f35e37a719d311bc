/**
 * Replaces small files by renaming. A rename replaces whatever has the name: a link, a pipe, or a
 * device such as /dev/stdout. So a path that a user has chosen is looked at first.
 */

import * as fs from "node:fs";
import { dirname } from "node:path";

export interface TextFile {
  readonly file: string;
  readonly text: string;
  readonly mode?: number;
}

/** Why nothing may be renamed to this path; undefined: it is free, or a regular file. */
export function whyNotReplaceable(path: string): string | undefined {
  let found: fs.Stats;
  try {
    found = fs.lstatSync(path);
  } catch {
    // The write that follows fails in the same way, and says why.
    return undefined;
  }
  if (found.isFile()) return undefined;
  if (found.isDirectory()) return "it is a folder";
  return found.isSymbolicLink() ? "it is a symbolic link" : "it is not a regular file";
}

/**
 * A reader sees each file whole, old or new, and so does a machine that has lost power. Without the
 * sync, a rename can reach the disk before the text does, and leave an empty file.
 */
export function replaceFilesSync(files: readonly TextFile[]): void {
  const draftOf = (file: string): string => `${file}.${process.pid}.new`;
  const removeDrafts = (): void => {
    for (const { file } of files) fs.rmSync(draftOf(file), { force: true });
  };
  // In a container, a process that was killed has had the same id.
  removeDrafts();
  try {
    for (const { file, mode, text } of files)
      fs.writeFileSync(draftOf(file), text, { flag: "wx", flush: true, mode });
    for (const { file } of files) fs.renameSync(draftOf(file), file);
  } finally {
    removeDrafts();
  }
  // Windows cannot sync a folder.
  if (process.platform === "win32") return;
  for (const folder of new Set(files.map(({ file }) => dirname(file)))) {
    const descriptor = fs.openSync(folder, "r");
    try {
      fs.fsyncSync(descriptor);
    } finally {
      fs.closeSync(descriptor);
    }
  }
}
