/** One seed of the data simulation. A profile sizes the world, and chooses what happens in it. */

import { heartbeatProfile } from "../heartbeats/profile.ts";
import type { ProfileName } from "../runner/options.ts";
import { SeedFailure } from "../runner/seed-failure.ts";
import { appProfile } from "./apps/app-profile.ts";
import { show, type TraceOptions } from "./events.ts";
import { fleetProfile } from "./fleet/fleet-profile.ts";
import { mixedProfile } from "./mixed-profile.ts";
import { moveProfile } from "./move-profile.ts";
import { slowProfile } from "./slow/slow-profile.ts";
import { splitProfile } from "./split-profile.ts";
import { stateProfile } from "./state/profile.ts";
import { toolProfile } from "./tools/profile.ts";
import { DataWorld, type Profile } from "./world.ts";

/** Tests and MUTANTS.md name earlier seeds. */
const SLOW_FROM = 40;

const PROFILES: Readonly<Record<ProfileName, (seed: number) => Profile>> = {
  data: (seed) => {
    if (seed % 7 === 0) return appProfile(seed);
    return seed >= SLOW_FROM && seed % 11 === 0 ? slowProfile(seed) : mixedProfile(seed);
  },
  "slow-nodes": slowProfile,
  fleet: fleetProfile,
  heartbeats: heartbeatProfile,
  "tool-copies": toolProfile,
  state: stateProfile,
  apps: appProfile,
  moves: moveProfile,
  splits: (seed) => splitProfile(seed, 3),
  "shard-moves": (seed) => splitProfile(seed, 7),
};

export interface DataRun {
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly coverage: Readonly<Record<string, number>>;
}

export async function runDataSeed(
  profile: ProfileName,
  seed: number,
  traceOptions: TraceOptions = {},
): Promise<DataRun> {
  const { options, run } = PROFILES[profile](seed);
  const world = new DataWorld(seed, { ...options, ...traceOptions });
  const { coverage, trace } = world.events;
  trace.say(`seed ${seed} of --${profile}: ${show(options)}`);
  // A real storage node would die of it.
  process.on("unhandledRejection", world.pacer.fail);
  try {
    await run(world);
    const events = world.cluster.clock.eventCount;
    return { hash: trace.hash, events, virtualMs: world.nowMs, coverage };
  } catch (error) {
    const { message: what, stack } = error instanceof Error ? error : new Error(String(error));
    const log = `${trace.lastLines()}\nseed ${seed}, at ${world.nowMs.toFixed(0)} ms: ${stack}`;
    throw new SeedFailure({ seed, what, troubles: [] }, log, error);
  } finally {
    process.off("unhandledRejection", world.pacer.fail);
  }
}
