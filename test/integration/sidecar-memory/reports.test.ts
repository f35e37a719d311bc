// What a real sidecar says about its service's memory: the rule in its first line, and the ranges
// whose flush a stop has lost. The service's own record of its hooks says which those are.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { holdFor, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { eventsOf } from "../sidecar-software/log-events.ts";

const COMMAND = [process.execPath, scriptPath("sidecar-memory/apps/flusher.mjs")];
const HOOKS = "--hooks-path /_cadastre";
const RANGE_COUNT = 64;

const { endpoints } = await RealCluster.start(1);
const cwd = freshFolder();
let nameCount = 0;

interface Sidecar extends Running {
  readonly id: string;
  readonly address: string;
}

interface Hook {
  readonly event: string;
  readonly range: string;
  readonly span: string;
  readonly count: number;
}

interface Stop {
  readonly flags?: string;
  /** The only instance releases its ranges, and one of two hands them over. */
  readonly instanceCount?: number;
  /** The number of ranges that the service gets to save, if the stop decides it. */
  readonly savedCount?: number;
  readonly run: (sidecar: Sidecar) => Promise<void> | void;
}

const LOSING_STOPS: Readonly<Record<string, Stop>> = {
  "SIGTERM to the service and the sidecar": { run: (it) => terminate(serviceOf(it), it.pid) },
  "SIGTERM to the sidecar and the service": { run: (it) => terminate(it.pid, serviceOf(it)) },
  "SIGTERM to the service amid its flushes": {
    instanceCount: 2,
    savedCount: 5,
    run: async (sidecar) => {
      await fetch(`http://${sidecar.address}/stall`);
      terminate(sidecar.pid);
      // Four hooks run at a time, so the sidecar has read the answers to all others by then.
      await until(() => hooksOf(sidecar, "stalled").length === 4, "the flushes stall");
      terminate(serviceOf(sidecar));
    },
  },
  "a releasing hook that always fails": {
    flags: "--drain 1s",
    savedCount: 0,
    run: async (sidecar) => {
      await fetch(`http://${sidecar.address}/fail`);
      terminate(sidecar.pid);
    },
  },
};

for (const [name, { flags = "", instanceCount = 1, run, savedCount }] of Object.entries(
  LOSING_STOPS,
)) {
  test.concurrent(`a stop names the unsaved ranges and exits 1 after ${name}`, async () => {
    const sidecar = await startInstances(instanceCount, `${HOOKS} ${flags}`);
    const [held, { length }] = [heldBy(sidecar), hooksOf(sidecar, "releasing")];
    await run(sidecar);
    expect((await sidecar.ended).code, sidecar.output()).toBe(1);
    const saved = hooksOf(sidecar, "releasing").slice(length).map(nameOf);
    if (savedCount !== undefined) expect(saved).toHaveLength(savedCount);
    expect(reportedBy(sidecar)).toEqual(held.filter((range) => !saved.includes(range)));
    expect(sidecar.output()).toContain("KillMode=mixed");
  });
}

for (const [loadMs, otherCount] of [
  [100, 0],
  [1_000, 0],
  [100, 1],
  [1_000, 1],
] as const) {
  test.concurrent(`a stop amid loads of ${loadMs} ms, beside ${otherCount}, exits 0`, async () => {
    const keyspace = `keyspace-${nameCount++}`;
    if (otherCount > 0) await startSidecar(keyspace, HOOKS);
    const sidecar = await startSidecar(keyspace, HOOKS, loadMs);
    await sidecar.says('"event":"listening"');
    await until(() => hooksOf(sidecar, "acquired").length > 0, "a range is loaded");
    expect([(await sidecar.stop("SIGTERM")).code, reportedBy(sidecar)]).toEqual([0, []]);
  });
}

test.concurrent("a second signal names the ranges that it leaves unsaved", async () => {
  const sidecar = await startInstances(1, HOOKS);
  const held = heldBy(sidecar);
  await fetch(`http://${sidecar.address}/stall`);
  terminate(sidecar.pid);
  await until(() => hooksOf(sidecar, "stalled").length === 4, "the flushes stall");
  // A signal within a second of the first counts as the same one.
  await holdFor(1_100);
  expect((await sidecar.stop("SIGTERM")).code).toBe(143);
  const saved = hooksOf(sidecar, "releasing").map(nameOf);
  expect(saved).toHaveLength(5);
  expect(reportedBy(sidecar)).toEqual(held.filter((range) => !saved.includes(range)));
});

// It runs alone, because the first grants must follow the join within seconds.
test("the first preloaded instance starts once, and the second twice", async () => {
  const [keyspace, counts] = [`keyspace-${nameCount++}`, [] as number[]];
  while (counts.length < 2) {
    const { address, id, says, stdout } = await startSidecar(keyspace, "--memory preloaded");
    await says('"event":"listening"');
    let key = 0;
    await until(async () => {
      const { headers } = await fetch(`http://${address}/keys/${key++}`, { method: "POST" });
      return headers.get("cadastre-owner") === id;
    }, `${id} serves a key`);
    await until(() => eventsOf(stdout(), "serviceStarted").length > counts.length, "its starts");
    counts.push(eventsOf(stdout(), "serviceStarted").length);
  }
  expect(counts).toEqual([1, 2]);
});

test.concurrent("after SIGTERM to the sidecar alone, it saves everything and exits 0", async () => {
  const sidecar = await startInstances(2, HOOKS);
  const [held, { length }] = [heldBy(sidecar), hooksOf(sidecar, "releasing")];
  let servedCount = 0;
  for (let key = 0; key < 20; key++) {
    const { headers } = await fetch(`http://${sidecar.address}/keys/${key}`, { method: "POST" });
    if (headers.get("cadastre-owner") === sidecar.id) servedCount++;
  }
  terminate(sidecar.pid);
  expect([(await sidecar.ended).code, reportedBy(sidecar)], sidecar.output()).toEqual([0, []]);
  const saved = hooksOf(sidecar, "releasing").slice(length);
  expect(saved.map(nameOf).sort(byText)).toEqual(held);
  expect(servedCount).toBeGreaterThan(0);
  expect(saved.reduce((sum, { count }) => sum + count, 0)).toBe(servedCount);
});

test.concurrent("without --memory or hooks, the sidecar names the choices and exits", async () => {
  const sidecar = await startSidecar(`keyspace-${nameCount++}`, "");
  expect(await sidecar.ended).toMatchObject({ code: 2 });
  for (const kind of ["lazy", "preloaded", "keep"])
    expect(sidecar.output()).toContain(`--memory ${kind}`);
});

for (const flags of [
  "--memory lazy",
  "--memory preloaded",
  "--memory keep",
  "--keep-memory",
  HOOKS,
]) {
  test.concurrent(`with ${flags}, the first line is no warning`, async () => {
    const line = await firstLineWith(flags);
    expect(JSON.parse(line)).toMatchObject({ event: "starting", level: "info" });
  });
}

async function startSidecar(keyspace: string, flags: string, loadMs = 0): Promise<Sidecar> {
  const [id, address] = [`node-${nameCount++}`, await freeAddress()];
  const line = `${id} --keyspace ${keyspace} --key-path /keys/:key --listen ${address} ${flags}`;
  const args = ["sidecar", ...line.trim().split(" "), "-o", "json", "--", ...COMMAND];
  const env = { CADASTRE_ENDPOINTS: endpoints.join(), LOAD_MS: String(loadMs) };
  return { ...start(BINARY, args, { cwd, env }), id, address };
}

async function firstLineWith(flags: string): Promise<string> {
  const sidecar = await startSidecar(`keyspace-${nameCount++}`, flags);
  await sidecar.says("\n");
  await sidecar.stop("SIGTERM");
  return there(sidecar.output().split("\n")[0]);
}

/** Starts instances in a new keyspace, and returns the first when each has loaded its share. */
async function startInstances(length: number, flags: string): Promise<Sidecar> {
  const keyspace = `keyspace-${nameCount++}`;
  const all = await Promise.all(Array.from({ length }, () => startSidecar(keyspace, flags)));
  for (const sidecar of all) await sidecar.says('"event":"listening"');
  const hasShare = (sidecar: Sidecar): boolean => heldBy(sidecar).length === RANGE_COUNT / length;
  await until(() => all.every(hasShare), "the ranges are balanced", WAIT_MS);
  const first = there(all[0]);
  // A round trip through the sidecar, so that it has read the answer to the last hook.
  await fetch(`http://${first.address}/`);
  return first;
}

function terminate(...pids: number[]): void {
  for (const pid of pids) process.kill(pid, "SIGTERM");
}

/** The first process. One that replaces it cannot save what it had counted. */
function serviceOf(sidecar: Sidecar): number {
  return there(eventsOf(sidecar.stdout(), "serviceStarted")[0]?.servicePid);
}

function hooksOf(sidecar: Sidecar, ...events: string[]): Hook[] {
  const file = path.join(cwd, `${serviceOf(sidecar)}.hooks`);
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  return lines
    .map((line) => JSON.parse(line) as Hook)
    .filter(({ event }) => events.includes(event));
}

function nameOf({ range, span }: Hook): string {
  return `${range} ${span}`;
}

function heldBy(sidecar: Sidecar): string[] {
  const latest = new Map(hooksOf(sidecar, "acquired", "lost").map((it) => [nameOf(it), it.event]));
  return [...latest.keys()].filter((name) => latest.get(name) === "acquired").sort(byText);
}

function reportedBy(sidecar: Sidecar): string[] {
  const names = eventsOf(sidecar.stdout(), "flushLost").flatMap(({ ranges = "", spans = "" }) =>
    ranges.split(",").map((range, at) => `${range} ${spans.split(",")[at]}`),
  );
  return names.sort(byText);
}

function byText(one: string, other: string): number {
  return one.localeCompare(other);
}
