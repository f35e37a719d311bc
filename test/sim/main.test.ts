import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const MAIN = fileURLToPath(new URL("main.ts", import.meta.url));
const TYPESCRIPT = new URL("../typescript.mjs", import.meta.url).href;

test.each([
  ["before it has begun", false],
  ["while it runs", true],
])("a run does not go on if who started it is gone %s", { timeout: 60_000 }, async (_, waits) => {
  const run = fork(MAIN, ["--seed", "1"], { execArgv: ["--import", TYPESCRIPT], silent: true });
  onTestFinished(() => void run.kill());
  const ended = once(run, "exit");
  const events = run.stdout?.resume() ?? expect.fail("its output is piped");
  if (waits) await once(events, "data");
  run.disconnect();
  expect(await ended).toEqual([1, null]);
});
