// `cadastre sidecar -- COMMAND` as real processes: the service's start, restarts, crash and end.

import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";
import { there } from "../../kit/there.ts";

const COUNTER = [process.execPath, scriptPath("sidecar/counter.mjs")];
const KEYS = Array.from({ length: 16 }, (_, n) => `k${n}`);
const { verbs } = await RealCluster.start(1);

afterEach(cleanUp);

async function spawn(line: string, cwd = freshFolder(), command = COUNTER, more = {}) {
  const listen = await freeAddress();
  const flags = /--keep-memory|--hooks-path/.test(line) ? line : `${line} --memory lazy`;
  const words = `sidecar ${flags} --key-path /t/:key --listen ${listen} -o json --`.split(" ");
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join(), ...more };
  const running = start(BINARY, [...words, ...command], { cwd, env });
  const ask = async (key: string, method = "GET") => {
    const response = await fetch(`http://${listen}/t/${key}`, { method });
    const body = await response.text();
    expect(response.status, body).toBe(200);
    const { count, pids } = JSON.parse(body) as { count: number; pids: [number, number] };
    return { count, pids, owner: response.headers.get("cadastre-owner") };
  };
  const logged = (event: string): Record<string, string>[] => {
    const lines = running.output().split("\n");
    const own = lines.filter((one) => one.includes(`"event":"${event}"`));
    return own.map((one) => JSON.parse(one) as Record<string, string>);
  };
  return { ...running, ask, cwd, logged, opened: () => running.says('"event":"listening"') };
}

/** A process that nobody has reaped does not run. */
function runs(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

test("a cache loses no write when an instance comes, crashes and goes", async () => {
  const a = await spawn("a --keyspace cached");
  await a.opened();
  expect(a.output().split("\n")[0]).toContain('"memory":"restart"');
  expect(a.logged("keyspaceCreated")).toHaveLength(1);
  let rounds = 0;
  const addToAll = async (): Promise<void> => {
    rounds++;
    const answers = await Promise.all(KEYS.map((key) => a.ask(key, "POST")));
    expect(answers.map(({ count }) => count)).toEqual(KEYS.map(() => rounds));
  };
  const keyOfB = async () => {
    const answers = await Promise.all(KEYS.map(async (key) => ({ key, ...(await a.ask(key)) })));
    return there(answers.find(({ owner }) => owner === "b"));
  };
  await addToAll();
  const b = await spawn("b --keyspace cached", a.cwd);
  await eventually(keyOfB);
  await addToAll();

  const { key, pids } = await keyOfB();
  process.kill(pids[0], "SIGKILL");
  await b.says("serviceCrashed");
  expect((await a.ask(key)).pids).not.toEqual(pids);
  expect(runs(pids[1])).toBe(false);
  await addToAll();
  await eventually(keyOfB);

  b.child.kill("SIGTERM");
  while (b.isRunning()) await addToAll();
  expect(await b.ended).toMatchObject({ code: 0 });
  await addToAll();
  expect(a.logged("restartingService").length).toBeGreaterThan(0);
  expect([...a.logged("serviceCrashed"), ...a.logged("requestsCutOff")]).toEqual([]);
});

test("the service stops after its hooks have run, and may listen on localhost", async () => {
  await verbs.must(
    "keyspace create hooked --kind hash --partitions 1 --data none --placement auto",
  );
  const env = { COUNTER_HOST: "localhost" };
  const one = await spawn("h --keyspace hooked --hooks-path /hooks", freshFolder(), COUNTER, env);
  await one.opened();
  const first = await one.ask("k");
  process.kill(first.pids[1], "SIGKILL");
  await one.says("serviceCrashed");
  const { pids } = await one.ask("k");
  expect(await one.stop("SIGTERM")).toMatchObject({ code: 0 });
  expect(pids.filter(runs)).toEqual([]);
  expect(readFileSync(path.join(one.cwd, "events"), "utf8")).toMatch(
    /^reset acquired reset acquired releasing lost SIGTERM $/,
  );
});

test("a service that is frozen is reported, and none outlives a killed sidecar", async () => {
  const one = await spawn("f --keyspace frozen --keep-memory");
  await one.opened();
  const { pids } = await one.ask("k");
  process.kill(pids[1], "SIGSTOP");
  await one.says("serviceHung");
  await eventually(async () =>
    expect((await verbs.run("status")).stdout).toContain("the service has read no connection"),
  );
  await one.stop("SIGKILL");
  await eventually(() => expect(pids.filter(runs)).toEqual([]));
});

test("a command that cannot run, or whose port answers, is one line", async () => {
  const [used, cwd] = [await Service.start(), freshFolder()];
  writeFileSync(path.join(cwd, "plain.sh"), "#!/bin/sh\n");
  writeFileSync(path.join(cwd, "crlf.sh"), "#!/bin/sh\r\n", { mode: 0o755 });
  for (const [flags, command, code, said] of [
    ["", ["python3 app.py"], 2, "separate words"],
    ["", ["./plain.sh"], 2, "chmod +x"],
    ["", ["./crlf.sh"], 2, "LF line endings"],
    [` --upstream ${used.address}`, COUNTER, 1, `already answers at ${used.address}`],
  ] as const) {
    const one = await spawn(`m --keyspace mistaken${flags}`, cwd, [...command]);
    expect(await one.ended).toMatchObject({ code });
    expect(one.stderr().trimEnd().split("\n").at(-1)).toContain(said);
    expect(one.logged("serviceStarted")).toEqual([]);
  }
});

test("a command that makes itself a daemon is told to stay in the foreground", async () => {
  const one = await spawn("d --keyspace daemon", freshFolder(), ["sh", "-c", "sleep 600 &"]);
  await eventually(() =>
    expect(one.logged("serviceCrashed")[0]?.["remedy"]).toContain("foreground"),
  );
});

test("a service that keeps crashing is started ever more slowly, and its sidecar stops", async () => {
  const one = await spawn("c --keyspace crashing", freshFolder(), ["sh", "-c", "exit 3"]);
  await eventually(() => expect(one.logged("serviceStarted").length).toBeGreaterThan(4));
  const times = one.logged("serviceStarted").map(({ time = "" }) => new Date(time).getTime());
  expect(there(times[4]) - there(times[3])).toBeGreaterThan(700);
  expect(one.logged("serviceCrashed")[0]).toMatchObject({
    problem: "the service exited with code 3",
  });
  expect(await one.stop("SIGTERM")).toMatchObject({ code: 0 });
});

test("a service that waits for its own sidecar is told to listen first", async () => {
  const cwd = freshFolder();
  // The warning is due after 10 s.
  const hurry = `const real = setTimeout;
    globalThis.setTimeout = (run, ms, ...rest) => real(run, ms === 10000 ? 1000 : ms, ...rest);`;
  writeFileSync(path.join(cwd, "hurry.cjs"), hurry);
  const env = { NODE_OPTIONS: "--require ./hurry.cjs" };
  const sidecar = await spawn("early --keyspace early", cwd, ["sleep", "600"], env);
  await sidecar.says("must listen before it calls its sidecar");
});
