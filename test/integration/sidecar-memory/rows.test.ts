// Each row of the guide's table of services, with its flags and a service of its kind. Under steady
// use it goes through two scale-outs, a scale-in, a killed service and a killed sidecar.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, onTestFailed, test } from "vitest";
import { scriptPath } from "../../kit/processes/builds.ts";
import { cleanUp, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Users } from "../sidecar-software/changes.ts";
import { Deployment, type Instance } from "../sidecar-software/deployment.ts";
import { rowsUnder } from "../sidecar-software/guide.ts";
import { WEBSOCKET_SETTINGS } from "../sidecar-software/nginx.ts";
import { audit, type Clients, KEYS, ledgerClients, roomClients, type Write } from "./clients.ts";

interface Scenario {
  /** "rooms", or the argument of apps/ledger.mjs. */
  readonly app: "on-demand" | "at-start" | "nothing" | "rooms" | "saves-late";
  readonly restarts: "when keys come back" | "whenever it gains keys" | "never";
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "Fills a write-through cache at each key's first request": {
    app: "on-demand",
    restarts: "when keys come back",
  },
  "Fills a write-through cache when it starts, or in the background": {
    app: "at-start",
    restarts: "whenever it gains keys",
  },
  "Keeps nothing between requests": { app: "nothing", restarts: "never" },
  "Keeps rooms or documents only in memory": { app: "rooms", restarts: "never" },
  "Keeps changes in memory and saves them later, or takes long to start": {
    app: "saves-late",
    restarts: "never",
  },
};

interface Change {
  readonly name: string;
  readonly make: (deployment: Deployment) => Promise<void>;
  /** The instances that gain keys, each in one hand-over. */
  readonly gainers: readonly Instance[];
  /** The instance whose service starts for the first time, or after its death. */
  readonly started?: Instance;
  readonly killed?: Instance;
}

const CHANGES: readonly Change[] = [
  { name: "b joins", make: (it) => it.run("b"), gainers: ["b"], started: "b" },
  { name: "c joins", make: (it) => it.run("c"), gainers: ["c"], started: "c" },
  { name: "c leaves", make: (it) => it.stop("c", "SIGTERM"), gainers: ["a", "b"] },
  {
    name: "the service of a is killed",
    make: (it) => it.killService("a"),
    // Its keys go to b, and come home later.
    gainers: ["b", "a"],
    started: "a",
    killed: "a",
  },
  { name: "a is killed", make: (it) => it.stop("a", "SIGKILL"), gainers: ["b"], killed: "a" },
];

const ROWS = rowsUnder("Which services it suits");
const PAUSE_MS = 400;

afterEach(cleanUp);

test("every row has a scenario, which expects the restarts that the row states", () => {
  expect(ROWS.map(({ service }) => service)).toEqual(Object.keys(SCENARIOS));
  for (const { remark, service } of ROWS) {
    const stated = /restarted\S* ([^.]*)/.exec(remark)?.[1] ?? "never";
    expect(stated).toBe(SCENARIOS[service]?.restarts);
  }
});

for (const { flags, service } of ROWS) {
  test(`${service}: ${flags.join(" ")}`, { timeout: 300_000 }, async () => {
    const scenario = there(SCENARIOS[service]);
    const run = await deploy(scenario.app, flags);
    for (const change of CHANGES) {
      const checks = [watchWrites(run, scenario, change), watchRestarts(run, scenario, change)];
      const failures = await goThrough(run, change);
      if (change.killed === undefined) expect.soft(failures, change.name).toEqual([]);
      for (const check of checks) await check();
    }
    // The changes must have given a lazy service a reason to restart.
    const hasRestarted = run.deployment.log.includes("restartingService");
    expect(hasRestarted).toBe(scenario.restarts !== "never");
  });
}

test("with --memory lazy, a service that preloads loses writes in a scale-out", async () => {
  const run = await deploy("at-start", ["--memory", "lazy"]);
  expect(await goThrough(run, there(CHANGES[0]))).toEqual([]);
  expect((await audit(run.deployment.nginx.address, run.clients)).lost).not.toEqual([]);
});

test(
  "a scale-out while flushes fail loses and doubles no write",
  { timeout: 300_000 },
  async () => {
    const run = await deploy("saves-late", ["--hooks-path", "/_cadastre"]);
    const outage = path.join(run.deployment.folder, "read-only");
    const make = async (deployment: Deployment): Promise<void> => {
      writeFileSync(outage, "");
      await deployment.run("b");
      await until(() => deployment.log.includes("until it can be saved"), "a flush fails");
      await run.users.untilServed();
      expect(deployment.events("b", "rangeAcquired")).toEqual([]);
      rmSync(outage);
    };
    expect(await goThrough(run, { name: "b joins", make, gainers: ["b"] })).toEqual([]);
    const { doubled, lost } = await audit(run.deployment.nginx.address, run.clients);
    expect([doubled, lost]).toEqual([[], []]);
    expect(run.deployment.events("b", "rangeAcquired")).not.toEqual([]);
  },
);

interface Run {
  readonly deployment: Deployment;
  readonly clients: Clients;
  readonly users: Users;
  /** The writes whose loss an earlier change has accounted for. */
  readonly gone: Set<Write>;
}

async function deploy(app: Scenario["app"], flags: readonly string[]): Promise<Run> {
  const script = scriptPath(`sidecar-memory/apps/${app === "rooms" ? app : "ledger"}.mjs`);
  const deployment = await Deployment.start({
    flags: ["--key-path", "/keys/:key", ...flags],
    command: [process.execPath, script, app],
    nginxSettings: WEBSOCKET_SETTINGS,
  });
  onTestFailed(() => void process.stdout.write(deployment.log));
  const clients = (app === "rooms" ? roomClients : ledgerClients)(deployment.nginx.address);
  const users = new Users(KEYS);
  users.start(clients.use, PAUSE_MS);
  TEST_PROCESSES.add(() => users.stop());
  await deployment.untilBalanced();
  await users.untilServed();
  return { deployment, clients, users, gone: new Set() };
}

/** Makes the change, waits until its last key has moved, and returns the failed requests. */
async function goThrough({ deployment, users }: Run, { make }: Change): Promise<string[]> {
  await make(deployment);
  await users.untilServed();
  await deployment.untilBalanced();
  await users.untilServed();
  return [...users.failures.splice(0), ...deployment.nginx.takeErrors()];
}

/** It is made before a change, and called after it. */
type Check = () => Promise<void> | void;

function watchWrites(run: Run, { app }: Scenario, { killed, name }: Change): Check {
  const { clients, deployment, gone } = run;
  const victim = app === "saves-late" && killed ? deployment.serviceOf(killed) : undefined;
  const saved = readdirSync(deployment.folder)
    .filter((file) => file.endsWith(".json"))
    .map((file) => readFileSync(path.join(deployment.folder, file), "utf8"))
    .join();
  const mustLast = ({ entry, pid }: Write): boolean =>
    victim === undefined || pid !== victim || saved.includes(entry);
  return async () => {
    const { doubled, lost } = await audit(deployment.nginx.address, clients);
    const newlyLost = lost.filter((write) => !gone.has(write));
    expect.soft(doubled, `${name}: doubled writes`).toEqual([]);
    expect.soft(newlyLost.filter(mustLast), `${name}: lost writes`).toEqual([]);
    if (victim !== undefined) expect.soft(newlyLost, `${name}: unsaved writes`).not.toEqual([]);
    for (const write of lost) gone.add(write);
  };
}

function watchRestarts({ clients, deployment }: Run, scenario: Scenario, change: Change): Check {
  const sinceMs = Date.now();
  const pids = new Map(deployment.running().map((id) => [id, deployment.serviceOf(id)]));
  const timesOf = (id: Instance, event: string): number[] =>
    deployment
      .events(id, event)
      .map(({ time }) => Date.parse(time))
      .filter((atMs) => atMs >= sinceMs);
  const mustRestart = (id: Instance): boolean => {
    if (scenario.restarts === "never" || !change.gainers.includes(id)) return false;
    if (scenario.restarts === "whenever it gains keys") return true;
    return id !== change.started && hasKeyBack(clients.acknowledged, id, there(pids.get(id)));
  };
  return () => {
    for (const id of new Set([...pids.keys(), ...deployment.running()])) {
      const count = timesOf(id, "serviceStarted").length - Number(id === change.started);
      expect.soft(count, `${change.name}: restarts of ${id}`).toBe(Number(mustRestart(id)));
    }
    if (change.killed !== undefined) return;
    const pauses = deployment.running().flatMap((id) =>
      timesOf(id, "restartingService").map((fromMs) => {
        const toMs = timesOf(id, "serviceReady").find((atMs) => atMs > fromMs) ?? Infinity;
        return { id, fromMs, toMs };
      }),
    );
    const overlapping = pauses.filter((one) =>
      pauses.some(
        ({ fromMs, id, toMs }) => id !== one.id && fromMs < one.toMs && one.fromMs < toMs,
      ),
    );
    expect.soft(overlapping, `${change.name}: restarts at the same time`).toEqual([]);
  };
}

/** Whether some key went from this process to another instance, and then back to its own. */
function hasKeyBack(acknowledged: readonly Write[], id: Instance, pid: number): boolean {
  return KEYS.some((key) => {
    const writes = acknowledged.filter((write) => write.key === key);
    const firstAt = writes.findIndex((write) => write.pid === pid);
    const lastAt = writes.findLastIndex(({ owner }) => owner === id);
    return firstAt >= 0 && writes.slice(firstAt, lastAt).some(({ owner }) => owner !== id);
  });
}
