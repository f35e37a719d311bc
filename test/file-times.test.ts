// The record of the test files' times, and the order that follows from it, in a run of its own.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { TIMES_FILE } from "./file-times.ts";
import { testFolder } from "./kit/folders.ts";

const VITEST = fileURLToPath(new URL("../node_modules/vitest/vitest.mjs", import.meta.url));
const SUBJECT = fileURLToPath(new URL("file-times.ts", import.meta.url));
const CONFIG = `
  import { longestFirst, recordFileTimes } from ${JSON.stringify(SUBJECT)};
  const projects = ["[ab]", "[cd]"].map((name) => ({
    plugins: [recordFileTimes],
    test: { name, include: [name + ".test.js"], globals: true },
  }));
  const sequence = { sequencer: longestFirst(["c.test.js", "a.test.js"]) };
  export default { test: { projects, sequence, maxWorkers: 1 } };`;

test("files start longest first, and their times are kept and printed", () => {
  const root = testFolder();
  const write = (name: string, text: string) => writeFileSync(path.join(root, name), text);
  write("vitest.config.mjs", CONFIG);
  for (const name of "abcd")
    write(`${name}.test.js`, `test("t", () => console.log("ran ${name}"))`);
  write("other.js", "");
  write(TIMES_FILE, "900.0 other.js\n70.0 gone.test.js\n60.0 d.test.js\n50.0 b.test.js\n");
  const args = [VITEST, "run", "--reporter=default"];
  const printed = execFileSync(process.execPath, args, { cwd: root, encoding: "utf8" });
  expect(printed.match(/ran ./g)).toEqual(["ran c", "ran a", "ran d", "ran b"]);
  expect(printed.match(/The slowest.*\n( +[\d.]+ [a-d]\.test\.js\n){4}/g)).toHaveLength(1);
  const recorded = readFileSync(path.join(root, TIMES_FILE), "utf8");
  expect(recorded).toMatch(/^ +900\.0 other\.js\n( +[\d.]+ [a-d]\.test\.js\n){4}$/);
}, 120_000);
