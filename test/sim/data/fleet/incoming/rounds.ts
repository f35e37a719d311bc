/**
 * The rounds that follow a fleet's event if its nodes prepare their ranges (law 54). Listeners are
 * now as slow as they were drawn, and clients keep writing. Restarts alternate with drains in which
 * something upsets a prepared hand-over. Property 74 is checked here.
 */

import { must } from "../../../properties/must.ts";
import { FLEET_SETTLES, NOT_HELD_UP, WRITES_KEPT } from "../../checks/properties.ts";
import { KEYSPACE } from "../../layout.ts";
import { drain } from "../../operations.ts";
import type { FleetRun } from "../fleet-run.ts";
import { SOUND } from "../fleet.ts";
import { type Application, LISTENERS } from "./application.ts";
import type { Preparation } from "./checks.ts";
import { UPSETS } from "./upsets.ts";

const ROUNDS = 4;
const NODES_MIN = 3;
const LEAVE_MS = 20_000;
/** A node that must flush, and states no limit, has to be done before Docker would kill it. */
const ASSUMED_STOP_MS = 10_000;
/** A drain is called off if no listener has returned by then. */
const DRAIN_MS = 15_000;
const RECOVERY_MS = 60_000;
/** A listener that hangs costs five minutes, and after four its node stops preparing. */
const SETTLE_MS = 1_260_000;

/** What a long run of the profile must have met. */
export const INCOMING_COVERAGE: readonly string[] = [
  ...LISTENERS.map((listener) => `incoming ${listener}`),
  ...Object.keys(UPSETS),
  "incoming listener with local data",
  "four preparations at once",
  "preparation used",
  "preparation spoiled",
  "preparation aborted while running",
  "preparation aborted afterwards",
  "acquired unprepared",
  "stale row caught up",
  "stop that ran out of time to prepare",
];

export async function runRounds(run: FleetRun, application: Application): Promise<void> {
  const { availability, fleet, world } = run;
  while (fleet.ids.length < NODES_MIN) await availability.during(fleet.start(SOUND));
  application.mayBeSlow = true;
  const names = Object.keys(UPSETS);
  const first = world.between(0, names.length - 1);
  for (let round = 0; round < ROUNDS; round++) {
    await run.withoutFailure(() => restart(run));
    application.maySpoil = true;
    for (const at of [2 * round, 2 * round + 1]) {
      const name = names[(first + at) % names.length] ?? "";
      await run.whileCalling(() => availability.during(drainWithUpset(run, application, name)));
      await demandServed(run);
    }
    application.maySpoil = false;
  }
  await run.withoutFailure(() => demandSettled(run, application));
  for (const key of availability.keys) {
    const isAnswered = await availability.during(run.load.read(key));
    must(isAnswered, WRITES_KEPT, `key ${key} cannot be read in the end`);
  }
}

async function restart(run: FleetRun): Promise<void> {
  const { availability, fleet, world } = run;
  const id = busyNode(run);
  const statedMs = world.prng.pick([undefined, undefined, 6_000, 30_000]);
  const limitMs = statedMs ?? (run.case.flushes ? ASSUMED_STOP_MS : LEAVE_MS);
  const startMs = world.nowMs;
  const tookMs = await availability.during(
    fleet.stop(id, statedMs).then(() => Math.round(world.nowMs - startMs)),
  );
  const what = `the stop of ${id} took ${tookMs} of its ${limitMs} ms`;
  world.events.say(what);
  must(tookMs < limitMs, NOT_HELD_UP, what);
  const waitMs = run.case.flushes ? limitMs / 2 : limitMs - 2_000;
  if (tookMs >= waitMs) world.events.count("stop that ran out of time to prepare");
  await availability.during(fleet.start(SOUND, id));
  await availability.watch(run.case.stepMs);
}

/** The upset meets the first listener that returns, whichever hand-over that is for. */
async function drainWithUpset(run: FleetRun, application: Application, name: string) {
  const { world } = run;
  let upset: Promise<void> | undefined;
  application.onPrepared = ({ process, range }: Preparation) => {
    const [key] = application.keysIn(range.span);
    const ownerId = key && world.map.rangeOf(KEYSPACE, key)?.owner?.nodeId;
    if (upset !== undefined || !key || !ownerId || range.signal.aborted) return;
    world.events.act(name, `${range.rangeId} from ${ownerId} to ${process.id}`);
    upset = UPSETS[name]?.({ run, key, rangeId: range.rangeId, ownerId, targetId: process.id });
  };
  await drain(world, busyNode(run), async () => {
    const endMs = world.nowMs + DRAIN_MS;
    while (world.nowMs < endMs && upset === undefined) await world.pass(100);
    application.onPrepared = () => {};
    await upset;
    await world.pass(world.between(0, 3_000));
  });
}

function busyNode({ availability, world }: FleetRun): string {
  return world.prng.pick([...new Set(availability.servers().values())]);
}

async function demandServed({ availability }: FleetRun): Promise<void> {
  const isWhole = (): boolean => availability.servers().size === availability.keys.length;
  const isServed = await availability.watch(RECOVERY_MS, isWhole);
  must(
    isServed,
    FLEET_SETTLES,
    `a minute after an upset, ${availability.servers().size} are served`,
  );
}

/** Ranges are counted in the map, because splits and merges have changed their number. */
async function demandSettled(run: FleetRun, { checks }: Application): Promise<void> {
  const { availability, fleet, world } = run;
  const counts = (): number[] => {
    const ownerIds = world.map.rangesOf(KEYSPACE).map(({ owner }) => owner?.nodeId);
    return fleet.ids.map((id) => ownerIds.filter((one) => one === id).length);
  };
  const isEven = (): boolean =>
    run.case.isByLoad || Math.max(...counts()) - Math.min(...counts()) <= 1;
  await availability.watch(SETTLE_MS, () => isEven() && checks.isAtRest);
  must(isEven(), NOT_HELD_UP, `after 21 minutes the nodes own ${counts().join()} ranges`);
  checks.demandRest();
}
