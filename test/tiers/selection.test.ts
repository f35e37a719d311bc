// What `npm run verify` selects for a path or a commit, and what it says to wrong arguments.
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { testFolder } from "../kit/folders.ts";
import { filesUnder } from "../tidy/source.ts";
import { changedSince, concernedBy, everything } from "./selection.ts";
import { ROOT } from "./tiers.ts";

const DRILL = "test/integration/backup/drill.test.ts";

function verify(...args: string[]) {
  const file = path.join(testFolder(), "plan.json");
  const words = ["--import", "./test/typescript.mjs", "test/tiers/main.ts", "--plan", file];
  const env = { ...process.env, INIT_CWD: path.join(ROOT, "test") };
  const ended = spawnSync(process.execPath, [...words, ...args], { cwd: ROOT, env });
  const plan: unknown = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : undefined;
  return { plan, status: ended.status, said: String(ended.stdout) + String(ended.stderr) };
}

test.each([
  ["a source file", "src/directory/backup/load.ts", true],
  ["a folder above the source", "src/directory", true],
  ["its own folder", "test/integration/backup", true],
  ["a script beside it", "test/integration/backup/new.mjs", true],
  ["a helper that it imports", "test/kit/there.ts", true],
  ["other source", "src/directory/console", false],
  ["a folder whose name begins alike", "src/directory/backups", false],
  ["a test beside it", "test/integration/backup/placed.test.ts", false],
])("%s (%s) selects the disaster drill: %s", (_, changed, isSelected) => {
  expect(concernedBy([changed]).files.includes(DRILL)).toBe(isSelected);
});

test("shared source selects everything, Raft the seeds, and the license nothing", () => {
  expect(concernedBy(["src/common/wire/api.ts"])).toEqual(everything());
  expect(concernedBy(["src/directory/raft/core.ts"]).hasSeeds).toBe(true);
  expect(concernedBy(["LICENSE"])).toEqual({ files: [], hasSeeds: false });
});

test("every part of the source has slow tests", () => {
  const parts = new Set(
    filesUnder(ROOT, "src").flatMap((one) => /^src(\/[\w-]+){2}(?=\/)/.exec(one)?.[0] ?? []),
  );
  expect(parts).toContain("src/directory/raft");
  expect([...parts].filter((part) => concernedBy([part]).files.length === 0)).toEqual([]);
});

test("changes count whether they are committed, edited, new or moved", () => {
  const cwd = testFolder();
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.invalid"];
  const git = (...args: string[]) => execFileSync("git", [...author, ...args], { cwd });
  const write = (name: string, text = name) => writeFileSync(path.join(cwd, name), text);
  git("init", "--quiet");
  for (const name of ["same", "edited", "old"]) write(name);
  git("add", ".");
  git("commit", "--no-gpg-sign", "--message=first");
  git("mv", "old", "moved");
  git("commit", "--no-gpg-sign", "--message=second");
  expect(changedSince("HEAD", cwd)).toEqual([]);
  write("edited", "again");
  write("new größe");
  expect(changedSince("HEAD~1", cwd)).toEqual(["edited", "moved", "old", "new größe"]);
});

test("no argument selects everything, and a path counts from where npm was started", () => {
  expect(verify().plan).toEqual(everything());
  expect(verify("./integration/backup/drill").plan).toEqual({ files: [DRILL], hasSeeds: false });
});

test.each([
  [["--list", DRILL], 0, /^ +\d+ \S+drill.test.ts\nverify: selected 1 of \d+ slow test files\n$/],
  [["src/nowhere"], 2, /^verify: "src\/nowhere" is no path in this checkout; .*\n$/],
  [["test/directory/raft"], 2, /^verify: "test\/directory\/raft" has no slow tests; .*\n$/],
  [["--since", "no-commit"], 2, /^verify: git cannot compare with "no-commit"; .*\n$/],
])("%j runs nothing, and exits with %i", (args, status, said) => {
  const ended = verify(...args);
  expect(ended).toMatchObject({ plan: undefined, status });
  expect(ended.said).toMatch(said);
});
