// The short form of the week: the same churn, for as long as it takes to tell a leak from a cache.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { ENGINE_FLAGS } from "../../engine.ts";

const TYPESCRIPT = new URL("../../typescript.mjs", import.meta.url).href;
const MAIN = fileURLToPath(new URL("main.ts", import.meta.url));
const LIMIT_MS = 600_000;

test("servers, nodes and clients level off under churn (law 45)", { timeout: LIMIT_MS }, () => {
  const flags = [...ENGINE_FLAGS, "--import", TYPESCRIPT];
  const run = spawnSync(process.execPath, [...flags, MAIN], {
    encoding: "utf8",
    timeout: LIMIT_MS,
  });
  expect(run.status, run.stdout + run.stderr).toBe(0);
  expect(run.stdout).toContain("Everything has levelled off.");
});
