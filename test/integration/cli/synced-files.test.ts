// What the CLI asks of the file system for the small files that it cannot make again.
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

/** Runs the CLI under strace, and returns its syncs and renames as short lines. */
function traced(cwd: string, words: string, ...flags: string[]) {
  const trace = path.join(freshFolder(), "trace");
  const strace = ["-f", "-y", "-o", trace, "-e", "trace=fsync,/^rename", ...flags];
  const cli = [process.execPath, path.join(ROOT, "src/cli/cadastre.cjs"), ...words.split(" ")];
  const run = spawnSync("strace", [...strace, ...cli], { cwd, encoding: "utf8" });
  const lines = readFileSync(trace, "utf8").matchAll(/(fsync|rename)\w*\(.*?\b(tls[^">]*)/g);
  const calls = [...lines].map(([, call, file]) => `${call} ${file.replace(/\.\d+\.new$/, "")}`);
  return { run, calls };
}

test("an authority's key and certificate are on disk before they get their names", () => {
  expect(traced(freshFolder(), "certs init --dir tls").calls.slice(0, 5)).toEqual([
    "fsync tls/ca-key.pem",
    "fsync tls/ca.pem",
    "rename tls/ca-key.pem",
    "rename tls/ca.pem",
    "fsync tls",
  ]);
});

test("a quota that is used up is named, and no draft of a key stays behind", () => {
  const cwd = freshFolder();
  const { run } = traced(cwd, "certs init --dir tls", "-e", "inject=fsync:error=EDQUOT");
  expect([run.status, run.stderr]).toEqual([1, expect.stringContaining("(EDQUOT)")]);
  expect(readdirSync(path.join(cwd, "tls"))).toEqual([]);
});
