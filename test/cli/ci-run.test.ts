// `.ci/run` with a stand-in for npm: which steps it runs, and the count on its last line.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { testFolder } from "../kit/folders.ts";

const RUN = fileURLToPath(new URL("../../.ci/run", import.meta.url));
const PROGRAMS = {
  npm: `echo "$*" >> "$CALLS"
    if [ "$1" = test ]; then printf '%s' "$LAST_WORDS"; step=test; else step=$3; fi
    case " $FAILING " in *" $step "*) exit 1;; esac`,
  // An ordinary user, so that the script installs nothing.
  id: "echo 1000",
};

test.each([
  ["everything passes", "", "7 passed, 0 failed\n", "7 passed, 0 failed"],
  ["two checks fail", "lint format:check", "7 passed, 0 failed\n", "7 passed, 2 failed"],
  ["a check and tests fail", "typecheck test", "5 passed, 2 failed\n", "5 passed, 3 failed"],
  ["the tests crash in mid-line", "test", "Segmentation", "0 passed, 1 failed"],
  ["the tests print no count", "", "", "0 passed, 1 failed"],
])("every step runs and the last line counts when %s", (_, failing, lastWords, lastLine) => {
  const bin = testFolder();
  for (const [name, text] of Object.entries(PROGRAMS)) {
    writeFileSync(path.join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  const calls = path.join(bin, "calls");
  const PATH = `${bin}:${process.env["PATH"]}`;
  const env = { PATH, CALLS: calls, FAILING: failing, LAST_WORDS: lastWords };
  const { status, stdout } = spawnSync(RUN, { env, encoding: "utf8" });
  expect(stdout.split("\n").slice(-2)).toEqual([lastLine, ""]);
  expect(status).toBe(lastLine.endsWith(" 0 failed") ? 0 : 1);
  expect(readFileSync(calls, "utf8").trimEnd().split("\n")).toEqual([
    "run --silent lint",
    "run --silent typecheck",
    "run --silent format:check",
    "test --silent -- --gate",
  ]);
});
