// A real server that is started from an interactive bash, in a terminal that `script` provides.
// Killing `script` closes the terminal, as closing a window or losing an SSH connection does.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { startProgram } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { holdFor, quietWindow, until } from "../../kit/processes/waiting.ts";
import { kill, processesIn } from "../sidecar-child/support.ts";
import { isReady } from "./lone-server.ts";

/** A server decides about a SIGHUP within half a second. */
const DECIDED_MS = 1_500;
/** A server takes itself for a daemon three seconds after its terminal has closed. */
const DAEMON_MS = 5_000;

afterEach(cleanUp);

/** In `line`, `./serve` stands for the server. It outlives a hang-up to record the exit code. */
async function typed(line: string) {
  const cwd = freshFolder();
  const [grpc, peer, http = ""] = await freeAddresses(3);
  const server = `"${process.execPath}" "${BINARY}" serve --id 1 --data-dir data`;
  const script = `#!/bin/sh
    trap : HUP
    sh -c 'echo $$ > pid; exec "$@"' - ${server} --grpc ${grpc} --peer ${peer} --http ${http}
    echo $? > status`;
  writeFileSync(path.join(cwd, "serve"), script, { mode: 0o755 });
  const args = ["-qc", "exec bash --norc +o history -i", "/dev/null"];
  const terminal = startProgram("script", args, { cwd, hasInput: true });
  TEST_PROCESSES.add(() => processesIn(cwd).forEach(kill));
  terminal.child.stdin?.write(`${line}\n`);
  await until(() => isReady(http), "the server is ready");
  const read = (name: string): string =>
    existsSync(path.join(cwd, name)) ? readFileSync(path.join(cwd, name), "utf8") : "";
  return {
    read,
    close: () => terminal.stop("SIGKILL"),
    hangUp: () => process.kill(Number(read("pid")), "SIGHUP"),
    expectRunning: async () => {
      await quietWindow(DECIDED_MS);
      expect(await isReady(http)).toBe(true);
    },
  };
}

test.each([
  "./serve",
  "./serve 2>&1 | tee log",
  "./serve < /dev/null 2>&1 | tee log",
  "./serve > log 2>&1 &",
])("`%s` stops in order when its terminal closes", async (line) => {
  const { close, read } = await typed(line);
  await close();
  await until(() => read("status") !== "", "the server has ended");
  expect(read("status")).toBe("0\n");
});

test.each([
  "nohup ./serve &",
  "nohup ./serve < /dev/null > log 2>&1 &",
  "nohup ./serve 2>&1 | tee log &",
  "nohup sh -c './serve 2>&1 | tee log' < /dev/null &",
  "setsid ./serve > log 2>&1",
])("`%s` outlives its terminal, and a further SIGHUP", async (line) => {
  const { close, expectRunning, hangUp } = await typed(line);
  await close();
  hangUp();
  await expectRunning();
});

test.each(["./serve >> log 2>&1 &", "./serve 2>&1 | tee log"])(
  "`%s` survives log rotation while its terminal is open",
  async (line) => {
    const { expectRunning, hangUp, read } = await typed(line);
    hangUp();
    await until(() => read("log").includes("copytruncate"), "the signal is logged");
    await expectRunning();
  },
);

test("a disowned server survives log rotation after its terminal has closed", async () => {
  const { close, expectRunning, hangUp } = await typed("./serve >> log 2>&1 & disown");
  await close();
  await holdFor(DAEMON_MS);
  hangUp();
  await expectRunning();
});
