/** The part of `npm run verify` that some paths, or the changes since a commit, concern. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { isAmong, isWithin, namesIn, SHARED_SOURCES, SLOW_TESTS } from "./slow-tests.ts";
import { isSlow, ROOT, testFiles } from "./tiers.ts";

export interface Selection {
  readonly files: readonly string[];
  readonly hasSeeds: boolean;
}

export function everything(): Selection {
  return { files: testFiles().filter(isSlow), hasSeeds: true };
}

/**
 * A test file selects itself, and a folder the tests in it. A source selects its rows of the table.
 * A helper of tests also selects those that import it, or that lie beside it and may start it.
 */
export function concernedBy(paths: readonly string[]): Selection {
  const others = paths.filter((one) => !one.endsWith(".test.ts"));
  const rows = SLOW_TESTS.filter(({ sources }) =>
    namesIn(`${sources} ${SHARED_SOURCES}`).some((source) =>
      others.some((one) => isWithin(one, source) || isWithin(source, one)),
    ),
  );
  const helpers = others.filter((one) => isWithin(one, "test") && path.extname(one) !== "");
  const usesHelper = (file: string): boolean => {
    const imported = helpersOf(file);
    return helpers.some((one) => imported.has(one) || isWithin(one, path.posix.dirname(file)));
  };
  const files = everything().files.filter(
    (file) =>
      paths.some((one) => isWithin(file, one)) ||
      rows.some(({ tests }) => isAmong(file, tests)) ||
      (helpers.length > 0 && usesHelper(file)),
  );
  return { files, hasSeeds: rows.some((row) => row.hasSeeds) };
}

/** The files of `test` that this one imports, directly or through others. */
function helpersOf(file: string): Set<string> {
  const found = new Set([file]);
  for (const importer of found) {
    if (!existsSync(path.join(ROOT, importer))) continue;
    const text = readFileSync(path.join(ROOT, importer), "utf8");
    for (const specifier of text.match(/(?<=from ")\.[^"]+/g) ?? []) {
      const target = path.posix.join(importer, "..", specifier);
      if (isWithin(target, "test")) found.add(target);
    }
  }
  return found;
}

/** It includes what is not committed yet, and both names of a file that has moved. */
export function changedSince(commit: string, cwd: string = ROOT): string[] {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd, encoding: "utf8", stdio: "pipe", maxBuffer: Infinity });
  const changed = git(
    "diff",
    "--name-only",
    "--no-renames",
    "--merge-base",
    "-z",
    "--end-of-options",
    commit,
    "--",
  );
  const added = git("ls-files", "--others", "--exclude-standard", "-z");
  return (changed + added).split("\0").slice(0, -1);
}
