/** What happens to a fleet, and what must hold meanwhile: properties 54 to 58 (law 44). */

import { must } from "../../properties/must.ts";
import {
  FLEET_SETTLES,
  OTHERS_SERVED,
  RANGES_GO_HOME,
  SUSPECT_NAMED,
} from "../checks/properties.ts";
import { KEYSPACE } from "../layout.ts";
import type { FleetEvent, FleetRun } from "./fleet-run.ts";
import { type Release, SOUND } from "./fleet.ts";

const JUDGED_MS = 600_000;
const SERVED_SHARE = 0.95;
const HOME_SHARE = 0.9;
const RECOVERY_MS = 60_000;

type Way = "same names" | "new names" | "surge, same names" | "surge, new names";

export const EVENTS: Readonly<Record<string, FleetEvent>> = {
  "rolling restart": { mayReplicate: true, mayBeByLoad: true, run: restartInTurn("same names") },
  "surging restart": { run: restartInTurn("surge, same names") },
  "rolling deploy": { run: replaceAll("new names") },
  "surging deploy": { run: replaceAll("surge, new names") },
  "bad release": { mayBeByLoad: true, run: badRelease },
  "bad canaries": { run: badCanaries },
  "poison range": { mayBeByLoad: true, run: (run) => poison(run, 1, 1) },
  "poison ranges": { nodeCountMin: 6, run: (run) => poison(run, 2, 2) },
  "poison from the start": {
    firstRelease: (run) => crashesWith(run, run.availability.keys.slice(7, 8)),
    run: (run) => outlastPoison(run, run.availability.keys.slice(7, 8), 2),
  },
  "crash loop": { mayReplicate: true, mayBeByLoad: true, run: crashLoop },
  "scaling by ten": { run: scaleByTen },
  "cold start": { gathers: true, run: coldStart },
};

/** Replaces these pods one after the other. It does not wait for a crashing pod to recover. */
async function deploy(run: FleetRun, way: Way, release: Release, ids = run.fleet.ids) {
  const { availability, fleet } = run;
  const extra =
    way === "surge, same names" ? [await availability.during(fleet.start(release))] : [];
  const started: string[] = [];
  for (const id of ids) {
    if (way !== "surge, new names") await availability.during(fleet.stop(id));
    const name = way.endsWith("same names") ? id : undefined;
    started.push(await availability.during(fleet.start(release, name)));
    await availability.watch(run.case.stepMs);
    if (way === "surge, new names") await availability.during(fleet.stop(id));
  }
  for (const id of extra) await availability.during(fleet.stop(id));
  return started;
}

function restartInTurn(way: Way): FleetEvent["run"] {
  return async (run) => {
    const { availability } = run;
    const before = availability.servers();
    await run.withoutFailure(async () => {
      for (let round = 0; round < 3; round++) await deploy(run, way, SOUND);
      await availability.watch(15_000);
    });
    // The ranges that an extra pod gets for balance have no home to go back to.
    if (way === "same names") demandHome(run, before);
    await demandCalm(run);
  };
}

function replaceAll(way: Way): FleetEvent["run"] {
  return async (run) => {
    await run.withoutFailure(async () => void (await deploy(run, way, SOUND)));
    await demandCalm(run);
  };
}

function demandHome({ availability, world }: FleetRun, before: ReadonlyMap<string, string>): void {
  const homeCount = [...availability.servers()].filter(
    ([key, id]) => before.get(key) === id,
  ).length;
  const what = `${homeCount} of ${before.size} ranges are where they began`;
  world.events.say(what);
  must(homeCount >= HOME_SHARE * before.size, RANGES_GO_HOME, what);
}

/** Clean stops have piled nothing up, and are held against nobody. */
async function demandCalm(run: FleetRun): Promise<void> {
  const { nodeCount, rangeCount } = run.case;
  const { peak } = run.availability;
  const limit = 2 * Math.ceil(rangeCount / (nodeCount - 1));
  must(peak <= limit, FLEET_SETTLES, `one node had ${peak} of ${rangeCount} ranges`);
  await run.demandEven(20_000);
  const problems = (await run.problems()).filter((one) => !/^(server|copies)/.test(one));
  must(problems.length === 0, SUSPECT_NAMED, `clean stops have left ${problems.join("; ")}`);
}

/** A bug strikes after some time up, or after some time at work. */
function faultyRelease({ case: { killMs }, world }: FleetRun): Release {
  return world.prng.chance(0.5) ? ({ upMs }) => upMs >= killMs : (one) => one.servingMs >= killMs;
}

function anyWay({ world }: FleetRun): Way {
  return world.prng.pick(["same names", "new names", "surge, new names"] as const);
}

async function badRelease(run: FleetRun): Promise<void> {
  await deploy(run, anyWay(run), faultyRelease(run));
  await run.demandNamed(/^releaseSuspect/, 120_000);
  await run.availability.watch(run.world.between(0, 400_000));
  await rollBack(run, run.fleet.ids);
}

/** The sound half of the fleet serves everything, and no range is parked for the bad half. */
async function badCanaries(run: FleetRun): Promise<void> {
  const { availability, fleet } = run;
  const ids = await deploy(
    run,
    anyWay(run),
    faultyRelease(run),
    fleet.ids.slice(0, fleet.ids.length >> 1),
  );
  await availability.watch(JUDGED_MS);
  demandServed(run, 2);
  await rollBack(run, ids);
}

async function rollBack(run: FleetRun, ids: readonly string[]): Promise<void> {
  const { availability, world } = run;
  await deploy(run, anyWay(run), SOUND, [...ids]);
  const [endMs, isWhole] = [world.nowMs, () => availability.servers().size === run.case.rangeCount];
  const isServed = await availability.watch(RECOVERY_MS, isWhole);
  must(
    isServed,
    FLEET_SETTLES,
    `a minute after the rollback, ${availability.servers().size} are served`,
  );
  world.events.say(`all is served ${world.nowMs - endMs} ms after the rollback`);
  await run.demandEven(180_000);
}

function crashesWith({ case: { killMs } }: FleetRun, keys: readonly string[]): Release {
  return ({ holdsMs }) => keys.map(holdsMs).some((ms) => ms >= killMs);
}

async function poison(run: FleetRun, count: number, faultCount: number): Promise<void> {
  const { availability, world } = run;
  const keys = Array.from({ length: count }, () => world.prng.pick(availability.keys));
  const crashes = crashesWith(run, keys);
  let isArmed = false;
  await deploy(run, "same names", (life) => isArmed && crashes(life));
  await availability.watch(60_000);
  isArmed = true;
  await outlastPoison(run, keys, faultCount);
}

async function outlastPoison(run: FleetRun, keys: readonly string[], faultCount: number) {
  const { availability, fleet, world } = run;
  availability.begin(keys);
  await availability.watch(JUDGED_MS);
  demandServed(run, faultCount);
  const rangeIds = keys.map((key) => world.map.rangeOf(KEYSPACE, key)?.rangeId);
  await run.demandNamed(new RegExp(`^rangeSuspect.* (${rangeIds.join("|")})\\b`), 60_000);
  await rollBack(run, fleet.ids);
}

/** Property 55. Each further fault may cost as much again. */
function demandServed(
  { availability: { share }, fleet, world }: FleetRun,
  faultCount: number,
): void {
  const what = `the sound ranges were served ${(100 * share).toFixed(1)} % of the time`;
  world.events.say(`${what}, through ${fleet.crashes.length} crashes`);
  must(1 - share <= faultCount * (1 - SERVED_SHARE), OTHERS_SERVED, what);
}

async function crashLoop(run: FleetRun): Promise<void> {
  const { availability, fleet } = run;
  const ids = await deploy(run, "same names", faultyRelease(run), fleet.ids.slice(0, 1));
  await run.demandNamed(new RegExp(`^nodeCrashing ${ids.join()}:`), 300_000);
  availability.begin();
  await availability.watch(JUDGED_MS / 2);
  demandServed(run, 0.2);
  // Only a clean stop clears a node's record. One that is replaced while down waits for its trial.
  const isUp = (id: string): boolean => run.world.processes.get(id)?.node !== undefined;
  await availability.watch(JUDGED_MS, () => ids.every(isUp));
  await rollBack(run, ids);
}

async function scaleByTen(run: FleetRun): Promise<void> {
  const { availability, fleet } = run;
  await run.withoutFailure(async () => {
    await availability.during(Promise.all(fleet.ids.slice(2).map((id) => fleet.stop(id))));
    const added = Promise.all(Array.from({ length: 18 }, () => fleet.start(SOUND)));
    const ids = await availability.during(added);
    await run.demandEven(15_000);
    await availability.during(Promise.all(ids.map((id) => fleet.stop(id))));
    await run.demandEven(15_000);
  });
}

/** The fleet stops, cleanly or not, and its nodes come back one by one after a long time. */
async function coldStart(run: FleetRun): Promise<void> {
  const { availability, fleet, world } = run;
  const [ids, before] = [fleet.ids, availability.servers()];
  if (world.prng.chance(0.5)) for (const id of ids) fleet.cut(id);
  else await availability.during(Promise.all(ids.map((id) => fleet.stop(id))));
  await availability.watch(world.between(70_000, 300_000));
  availability.begin();
  for (const id of ids.toReversed()) {
    await availability.during(fleet.start(SOUND, id));
    await availability.watch(Math.min(run.case.stepMs, 2_000));
  }
  await run.demandEven(10_000);
  demandHome(run, before);
  const limit = Math.ceil(run.case.rangeCount / ids.length);
  must(availability.peak <= limit, FLEET_SETTLES, `one node had ${availability.peak} ranges`);
}
