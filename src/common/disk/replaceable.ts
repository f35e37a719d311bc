/**
 * A rename replaces whatever has the name: a link, a pipe, or a device such as /dev/stdout. So a
 * path that a user has chosen is looked at first.
 */

import { lstatSync, type Stats } from "node:fs";

/** Why nothing may be renamed to this path; undefined: it is free, or a regular file. */
export function whyNotReplaceable(path: string): string | undefined {
  let found: Stats;
  try {
    found = lstatSync(path);
  } catch {
    // The write that follows fails in the same way, and says why.
    return undefined;
  }
  if (found.isFile()) return undefined;
  if (found.isDirectory()) return "it is a folder";
  return found.isSymbolicLink() ? "it is a symbolic link" : "it is not a regular file";
}
