/** The proof that `npm run explore` can find something. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

test.each([
  ["2", "rivals", "election safety"],
  ["15", "figure-8", "leader completeness"],
  ["16", "stale-tail", "state machine safety"],
  ["61", "joint", "leader completeness"],
])("mutant %s is followed in %s until it breaks %s", { timeout: 120_000 }, (row, scope, what) => {
  const loader = new URL("../../typescript.mjs", import.meta.url).href;
  const main = fileURLToPath(new URL("main.ts", import.meta.url));
  const args = ["--import", loader, main, scope, "--mutant", row, "--harm-only", "--states=100000"];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(stdout, stderr).toMatch(new RegExp(`VIOLATED in [1-9].*: ${what}`));
  expect(status).toBe(1);
});
