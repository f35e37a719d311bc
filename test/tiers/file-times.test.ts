// The record of the test files' times, and the order that follows from it, in a run of its own.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { TIMES_FILE } from "./file-times.ts";
import { testFolder } from "../kit/folders.ts";

const VITEST = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
const SUBJECT = fileURLToPath(new URL("file-times.ts", import.meta.url));
const CONFIG = `
  import { LongestFirst, reportFileTimes } from ${JSON.stringify(SUBJECT)};
  const projects = ["[ab]", "[cd]"].map((name) => ({
    plugins: [reportFileTimes],
    test: { name, include: [name + ".test.js"], globals: true },
  }));
  const sequence = { sequencer: LongestFirst };
  export default { test: { projects, sequence, maxWorkers: 1 } };`;

const BEFORE =
  "900.0 other.js\n70.0 gone.test.js\n80.0 a.test.js\n60.0 d.test.js\n50.0 b.test.js\n";

/** The test of file d fails. */
function runWith(RECORD_SECONDS: string) {
  const root = testFolder();
  const write = (name: string, text: string) => writeFileSync(path.join(root, name), text);
  write("vitest.config.mjs", CONFIG);
  for (const name of "abcd") {
    const body = `console.log("ran", "${name}"); expect("${name}").not.toBe("d")`;
    write(`${name}.test.js`, `test("t", () => { ${body} })`);
  }
  write("other.js", "");
  mkdirSync(path.join(root, TIMES_FILE, ".."), { recursive: true });
  write(TIMES_FILE, BEFORE);
  const options = { cwd: root, env: { ...process.env, RECORD_SECONDS }, encoding: "utf8" } as const;
  const { stdout } = spawnSync(process.execPath, [VITEST, "run", "--reporter=default"], options);
  return { stdout, recorded: readFileSync(path.join(root, TIMES_FILE), "utf8") };
}

test("new files start first, then the longest, and the slowest are printed", () => {
  const { recorded, stdout } = runWith("");
  expect(stdout.match(/ran ./g)).toEqual(["ran c", "ran a", "ran d", "ran b"]);
  expect(stdout.match(/The slowest.*\n( +[\d.]+ [a-d]\.test\.js\n){4}/g)).toHaveLength(1);
  expect(recorded).toBe(BEFORE);
});

test("on request, the times of files that passed are recorded, and deleted files dropped", () => {
  expect(runWith("1").recorded).toMatch(
    /^( +(?![58]0\.0)[\d.]+ [abc]\.test\.js\n){3} +60\.0 d\.test\.js\n +900\.0 other\.js\n$/,
  );
});
