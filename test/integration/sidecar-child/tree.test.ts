// Every descendant of a service ends with it, and no other process, by each way of finding them.

import { once } from "node:events";
import { createServer } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { systemMeans } from "../../../src/cli/sidecar/child/watchdog.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { cleanUp, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { HOST, type Host, host, kill, parentOf, processesIn, runs, SERVICE } from "./support.ts";

const SLEEPER = "sh -c 'echo $$ >> pids; exec sleep 600'";
const DESCENDANTS = [
  `setsid env -i ${SLEEPER} &`,
  `(setsid ${SLEEPER} &)`,
  `(env -i ${SLEEPER} &)`,
  `(trap "" TERM; setsid ${SLEEPER} &)`,
  "setsid sh -c 'echo $$ >> pids; kill -STOP $$' &",
  `setsid perl -e '$0 = "x" x 99999; system "echo $$ >> pids"; sleep 600' &`,
  `setsid sh -c 'trap "" TERM; echo $$ >> pids; while :; do env -i setsid sleep 600; done' &`,
];
/** Nothing but a subreaper links this one to the service. */
const TRACELESS = `(env -i setsid ${SLEEPER} &)`;

afterEach(cleanUp);

describe.each([
  ["a subreaper", systemMeans(), [...DESCENDANTS, TRACELESS]],
  ["/proc alone", { table: "proc", perl: undefined }, DESCENDANTS],
  ["ps", { table: "ps", perl: undefined }, DESCENDANTS],
] as const)("with %s", (_, means, descendants) => {
  const script = [...descendants, `exec ${SERVICE}`].join("\n");
  const options = { means, stopMs: 1_000 };
  const grown = async (one: Host, run: number): Promise<number[]> => {
    await one.untilLogged("onListening", run);
    await until(() => one.pids().length === run * (descendants.length + 1));
    return one.pids();
  };

  test("a restart, a crash and a stop end the whole tree, and not a neighbour's", async () => {
    const [one, other] = [host(script, options), host(script, options)];
    const [first, others] = [await grown(one, 1), await grown(other, 1)];
    one.child.kill("SIGHUP");
    await one.untilLogged("onStarting", 2);
    expect(first.filter(runs)).toEqual([]);
    expect(one.logged("serviceKilled")).toHaveLength(1);
    await grown(one, 2);
    expect(await one.stop("SIGTERM")).toMatchObject({ code: 0 });
    expect(processesIn(one.cwd)).toEqual([]);
    expect(one.logged("serviceOutOfReach")).toEqual([]);

    expect(others.filter(runs)).toEqual(others);
    kill(other.leader());
    await other.untilLogged("onCrashEnded");
    expect(others.filter(runs)).toEqual([]);
  });

  test("a killed watchdog is replaced, and a killed sidecar leaves nothing", async () => {
    const one = host(script, options);
    const first = await grown(one, 1);
    kill(parentOf(one.leader()));
    await one.untilLogged("onCrashEnded");
    expect(first.filter(runs)).toEqual([]);
    await grown(one, 2);
    await one.stop("SIGKILL");
    await until(() => processesIn(one.cwd).length === 0);
  });

  test("a sidecar kills what its dead predecessor has left, and nothing of a living one", async () => {
    const one = host(script, options);
    const pids = await grown(one, 1);
    const startAnother = (cwd: string | undefined): Promise<void> =>
      host(`exec ${SERVICE}`, { ...options, ...(cwd && { cwd }) }).untilLogged("onStarting");
    await startAnother(one.cwd);
    one.child.kill("SIGSTOP");
    kill(parentOf(one.leader()));
    await one.stop("SIGKILL");
    await startAnother(undefined);
    expect(pids.filter(runs)).toEqual(pids);
    await startAnother(one.cwd);
    expect(pids.filter(runs)).toEqual([]);
  });

  test("a sidecar within a service ends only its own, and ends with the outer one", async () => {
    const INNER = JSON.stringify({ script: `(setsid ${SLEEPER} &); exec ${SERVICE}`, means });
    const inner = `"${process.execPath}" "${HOST}" "$INNER"`;
    const outer = host(`sleep 600 & echo $! > outer; ${inner}; true`, { means, env: { INNER } });
    await outer.untilLogged("onListening");
    kill(outer.leader());
    await outer.untilLogged("onListening", 2);
    expect(outer.pids("outer").map(runs)).toEqual([true]);
    await outer.stop("SIGKILL");
    await until(() => processesIn(outer.cwd).length === 0);
  });

  test.each(["crash", "restart"])(
    "a foreign port is reported, and holds back a %s",
    async (how) => {
      const upstream = await freeAddress();
      const one = host("exec sleep 600", { means, upstream });
      await one.untilLogged("serviceStarted");
      const container = createServer((socket) => socket.destroy()).listen(splitAddress(upstream));
      TEST_PROCESSES.add(() => void container.close());
      await once(container, "listening");
      await one.untilLogged("serviceOutOfReach");
      expect(one.logged("onListening")).toHaveLength(1);
      if (how === "crash") kill(one.leader());
      else one.child.kill("SIGHUP");
      await expectHeldBack(one, `still answers at ${upstream}`, () => container.close());
    },
  );
});

async function expectHeldBack(one: Host, cause: string, end: () => unknown): Promise<void> {
  await one.untilLogged("serviceNotEnded");
  expect(one.logged("serviceNotEnded")[0]?.["problem"]).toContain(cause);
  expect([one.logged("onCrashEnded").length, one.logged("onStarting").length]).toEqual([0, 1]);
  end();
  await one.untilLogged("onStarting", 2);
  expect(one.logged("onCrashEnded")).toHaveLength(1);
}

// Only root can start another user's process. test/cli/sidecar/process-tree.test.ts needs no
// rights.
if (process.getuid?.() === 0) {
  test("another user's process holds back the next run, but not the sidecar's exit", async () => {
    const script = `setpriv --reuid 65534 sleep 600 & echo $! >> other; exec ${SERVICE}`;
    const one = host(script, { by: ["setpriv", "--bounding-set", "-kill"], stopMs: 500 });
    await one.untilLogged("onListening");
    kill(one.leader());
    await expectHeldBack(one, "another user", () => kill(there(one.pids("other")[0])));
    await one.untilLogged("onListening", 2);
    await one.stop("SIGTERM");
    await one.untilLogged("serviceNotEnded", 2);
  });
}

test("a stopped service is woken to flush, also if its watchdog has had SIGTERM", async () => {
  const one = host(`exec ${SERVICE}`);
  await one.untilLogged("onListening");
  process.kill(one.leader(), "SIGSTOP");
  const watchdog = parentOf(one.leader());
  for (const pid of [parentOf(watchdog), watchdog]) process.kill(pid, "SIGTERM");
  await one.stop("SIGTERM");
  expect(one.pids("flushed")).toEqual([one.leader()]);
});

test("without any table of processes, the command's process group still ends", async () => {
  const one = host(`${SERVICE}; true`, { means: { table: "none", perl: undefined } });
  await one.untilLogged("onListening");
  await one.stop("SIGKILL");
  await until(() => processesIn(one.cwd).length === 0);
});
