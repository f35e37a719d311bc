// What a service gets from a real sidecar, and a sidecar whose log's reader stands still.

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { start, type StartOptions } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { kill, observed, parentOf, processesIn, SERVICE } from "./support.ts";

const O_NONBLOCK = 0o4_000;
/** Unlike a shell or Node, Perl leaves its descriptors, and all signals but SIGFPE, as they are. */
const INERT = ["perl", "-e", 'exec "sleep", 600 if fork; exec $ARGV[0]', SERVICE];
/** Node itself makes its output non-blocking, which would hide what the sidecar has given it. */
const SILENT = `${SERVICE} > /dev/null 2>&1`;
const OUTPUTS = [
  ["socket", 'exec "$@" 2>&1'],
  ["pipe", 'mkfifo log; cat log & exec "$@" > log 2>&1'],
];
const { verbs } = await RealCluster.start(1);
const BASE_ENV = { CADASTRE_ENDPOINTS: verbs.endpoints.join(), PATH: process.env["PATH"] };
let count = 0;

afterEach(cleanUp);

async function sidecar(command: readonly string[], options: StartOptions) {
  const [listen, cwd, id] = [await freeAddress(), freshFolder(), `n${count++}`];
  const flags = `--keyspace ${id} --key-path /:key --listen ${listen} -o json`;
  const args = ["sidecar", id, "--memory=lazy", ...flags.split(" "), "--", ...command];
  const env = { ...BASE_ENV, ...options.env };
  const one = observed(start(BINARY, args, { ...options, cwd, env, isEnvWhole: true }), cwd);
  await one.untilLogged("listening");
  return { ...one, ask: async () => Number(await (await fetch(`http://${listen}/k`)).text()) };
}

const shell = (script: string): string[] => ["bash", "-c", script, "bash"];
const read = (pid: number, name: string): string => readFileSync(`/proc/${pid}/${name}`, "utf8");
const variablesOf = (pid: number): string[] => read(pid, "environ").split("\0");
const filesOf = (pid: number): string =>
  execFileSync("sh", ["-c", `ls -l /proc/${pid}/fd 2>&1; true`], { encoding: "utf8" });

test.each([undefined, "2"])(
  "each run has only its own things, with a pool size of %s",
  async (size) => {
    const env = { UV_THREADPOOL_SIZE: size, "odd.name": "two\nlines", EMPTY: "" };
    const by = shell('trap "" HUP; exec "$@" 7> extra 12> extra 100> extra');
    const one = await sidecar(INERT, { env, by });
    expect(filesOf(one.pid)).toContain("MANIFEST");
    for (const run of [1, 2, 3]) {
      await one.untilLogged("serviceReady", run);
      const [pid, given] = [one.leader(), variablesOf(one.pid)];
      const watchdog = parentOf(pid);
      const added = variablesOf(pid).filter((word) => !given.includes(word));
      expect(added.map((word) => word.split("=")[0])).toEqual(["HOST", "PORT", "CADASTRE_SERVICE"]);
      expect(variablesOf(pid)).toEqual(expect.arrayContaining(given));
      expect(readdirSync(`/proc/${pid}/fd`)).toEqual(["0", "1", "2"]);
      expect(readlinkSync(`/proc/${pid}/fd/0`)).toBe("/dev/null");
      expect(read(pid, "status")).toMatch(/SigBlk:\s0+\nSigIgn:\s0+\n/);
      for (const own of [watchdog, parentOf(watchdog)]) expect(filesOf(own)).not.toContain(one.cwd);
      // The third run's watchdog is started while the sidecar's stores are open.
      if (run < 3) kill(run === 1 ? pid : watchdog);
    }
    await one.stop("SIGKILL");
    await until(() => processesIn(one.cwd).length === 0);
  },
);

test.each(OUTPUTS)("a sidecar serves and exits while nothing reads its %s", async (_, redirect) => {
  const flood = "until [ -e stalled ]; do sleep 0.02; done; exec yes";
  const script = `(${flood}) & echo $! > flood; ${SILENT}; true`;
  const one = await sidecar(["sh", "-c", script], { by: shell(redirect) });
  const flags = there(/flags:\s(\d+)/.exec(read(one.leader(), "fdinfo/1"))?.[1]);
  expect(parseInt(flags, 8) & O_NONBLOCK).toBe(0);
  one.child.stdout?.pause();
  execFileSync("touch", ["stalled"], { cwd: one.cwd });
  await until(() => /\(yes\) S/.test(read(there(one.pids("flood")[0]), "stat")));
  kill(await one.ask());
  await until(() => one.pids().length === 2);
  expect(await one.ask()).toBe(one.pids()[1]);
  one.child.kill("SIGTERM");
  await until(() => !one.isRunning());
  expect(one.child.exitCode).toBe(0);
});

test.each(OUTPUTS)("the service's output reaches a %s whole and in order", async (_, redirect) => {
  const last = "seq 1000000; echo error >&2; printf 'no line feed'";
  const script = `trap "kill \\$!; ${last}" TERM; ${SILENT} & wait`;
  const one = await sidecar(["sh", "-c", script], { by: shell(redirect) });
  one.child.kill("SIGTERM");
  await one.ended;
  const own = one.stdout().replaceAll(/\{"level.*\n/g, "");
  const numbers = Array.from({ length: 1_000_000 }, (__, n) => n + 1).join("\n");
  expect(own === `${numbers}\nerror\nno line feed`, own.slice(-100)).toBe(true);
});
