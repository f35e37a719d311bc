// What the benchmark's command says and leaves behind when it is not understood or stopped.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { BOOTSTRAP } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

function run(folder: string, ...args: string[]) {
  return start(BOOTSTRAP, ["bench", ...args], { env: { TMPDIR: folder } });
}

test("a signal in the middle of it ends the servers and leaves nothing behind", async () => {
  const temporary = freshFolder();
  const bench = run(temporary, "grants-256", "--seconds", "100");
  await bench.says("grants-256: starting");
  bench.child.kill("SIGINT");
  expect((await bench.ended).code).toBe(130);
  expect(readdirSync(temporary)).toEqual([]);
});

test("a scenario that overruns is saved as failed, and the next one still starts", async () => {
  const [temporary, jsonFile] = [freshFolder(), `${freshFolder()}/run.json`];
  const flags = ["--seconds", "100", "--timeout", "2", "--json", jsonFile];
  const bench = run(temporary, "grants-256", "grant-1", ...flags);
  expect((await bench.ended).code).toBe(1);
  const failure = { value: null, note: "FAILED: it did not finish within 2 s (see --timeout)" };
  expect(JSON.parse(readFileSync(jsonFile, "utf8"))).toMatchObject([
    { name: "grants-256", ...failure },
    { name: "grant-1", ...failure },
  ]);
  expect(bench.stderr()).toMatch(/grant-1: took \d+ s and FAILED/);
  expect(readdirSync(temporary)).toEqual([]);
});

test("a command line that is not understood starts nothing", async () => {
  const temporary = freshFolder();
  const bench = run(temporary, "no-such-scenario");
  expect((await bench.ended).code).toBe(2);
  expect(bench.stderr()).toContain("there is no scenario no-such-scenario");
  expect(readdirSync(temporary)).toEqual([]);
});
