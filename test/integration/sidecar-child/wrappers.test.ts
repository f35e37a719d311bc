// A service under real wrappers: it gets its time to flush, and never outlives its run.

import { writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { versionLine } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { until } from "../../kit/processes/waiting.ts";
import { host, kill, processesIn, runs, SERVICE } from "./support.ts";

for (const program of ["tini", "dumb-init", "supervisord"]) {
  if (versionLine(program, ["--version"]) !== undefined) continue;
  throw new Error(`${program} is missing: run .ci/install-tools verify`);
}

const FILES = {
  "package.json": JSON.stringify({ scripts: { start: SERVICE } }),
  ".npmrc": "update-notifier=false\n",
  "supervisord.conf": `[supervisord]\nnodaemon=true\nchildlogdir=.
[program:service]\ncommand=${SERVICE}\nautorestart=true\n`,
};
const FORWARDS = `trap 'kill $!' TERM; ${SERVICE} & wait`;

afterEach(cleanUp);

test.each([
  ["tini", `exec tini -s -- ${SERVICE}`],
  ["tini in a script", `tini -s -- ${SERVICE}; true`],
  ["a script in tini", `exec tini -s -- sh -c '${SERVICE}; true'`],
  ["dumb-init", `exec dumb-init ${SERVICE}`],
  // timeout itself signals twice: its child, and then its process group.
  ["timeout in a script", `TAKES_REPEATS=1 timeout 1h ${SERVICE}; true`],
  ["npm start", "exec npm start"],
  ["supervisord", "exec supervisord -c supervisord.conf"],
  ["a shell that does not forward", `${SERVICE}; true`],
  ["a shell that forwards and waits", `${FORWARDS}; wait`],
  ["a shell that forwards and exits", `export CLOSES_PORT=1 FLUSH_MS=1500; ${FORWARDS}`],
  ["a shell that exits in its trap", `trap exit TERM; ${SERVICE} & wait`],
  ["a shell whose trap waits", `trap true TERM; FLUSH_MS=4000 ${SERVICE}; true`],
])("%s: a restart flushes, and neither a crash nor a kill leaves anything", async (_, script) => {
  const cwd = freshFolder();
  for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(cwd, name), text);
  const one = host(script, { cwd, stopMs: 6_000 });
  await one.untilLogged("onListening");
  one.child.kill("SIGHUP");
  await one.untilLogged("onListening", 2);
  const pids = one.pids();
  expect(one.pids("flushed")).toEqual(pids.slice(0, 1));

  kill(one.leader());
  await one.untilLogged("onCrashEnded");
  expect(pids.filter(runs)).toEqual([]);

  await one.untilLogged("onListening", 3);
  await one.stop("SIGKILL");
  await until(() => processesIn(cwd).length === 0);
  expect(one.stdout()).not.toMatch(/serviceKilled|serviceOutOfReach|serviceNotEnded/);
});
