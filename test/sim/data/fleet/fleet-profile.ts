/**
 * The profile of law 44: one event in the life of a fleet, with default settings. The seed chooses
 * the event, and draws the size of the fleet, its timing, whether the shard's leader dies, and
 * whether the nodes prepare their ranges (law 54).
 */

import { Prng } from "../../../../src/common/base/prng.ts";
import { there } from "../../../kit/there.ts";
import type { Profile } from "../world.ts";
import { EVENTS } from "./fleet-events.ts";
import { type FleetCase, FleetRun } from "./fleet-run.ts";
import { runRounds } from "./incoming/rounds.ts";

export function fleetProfile(seed: number, chosen: Partial<FleetCase> = {}): Profile {
  const prng = Prng.fromSeed(seed + 2 ** 30);
  const names = Object.keys(EVENTS);
  const name = chosen.name ?? there(names[seed % names.length]);
  const event = there(EVENTS[name]);
  const drawn: FleetCase = {
    name,
    nodeCount: Math.max(prng.pick([3, 4, 6, 6, 9]), event.nodeCountMin ?? 0),
    rangeCount: prng.pick([30, 60, 64]),
    stepMs: prng.pick([500, 2_000, 5_000, 15_000]),
    startMs: prng.pick([300, 1_000, 4_000]),
    killMs: prng.pick([0, 1_000, 1_000, 5_000, 25_000]),
    hasProof: prng.chance(0.6),
    isReplicated: prng.chance(0.25) && event.mayReplicate === true,
    isByLoad: prng.chance(0.15) && event.mayBeByLoad === true,
    killsLeader: prng.chance(0.3),
    prepares: prng.chance(0.6),
    flushes: prng.chance(0.5),
    ...chosen,
  };
  const copies = drawn.isReplicated ? { replicas: 3, minInSync: 2, copyTimeoutMs: 2_000 } : {};
  return {
    options: { ...copies, noAnswerMs: 2_000, patienceMs: 1_200_000 },
    run: async (world) => {
      const run = new FleetRun(world, drawn);
      await run.run(event);
      if (run.application && !drawn.isReplicated) await runRounds(run, run.application);
    },
  };
}
