// One case of the fleet profile for each rule of law 44. `npm run sim -- --fleet` draws them.
import { expect, test } from "vitest";
import { DataWorld } from "../world.ts";
import { fleetProfile } from "./fleet-profile.ts";
import type { FleetCase } from "./fleet-run.ts";

const USUAL = {
  nodeCount: 4,
  rangeCount: 24,
  stepMs: 2_000,
  startMs: 1_000,
  killMs: 1_000,
  hasProof: true,
  isReplicated: false,
  isByLoad: false,
  killsLeader: false,
};

test.for<Partial<FleetCase> & Pick<FleetCase, "name">>([
  { name: "rolling restart", killsLeader: true },
  { name: "surging restart", nodeCount: 6, stepMs: 500 },
  { name: "bad release", isByLoad: true },
  { name: "poison range", killsLeader: true },
  { name: "crash loop" },
  { name: "cold start" },
])("a fleet lives through a $name", { timeout: 240_000 }, async (chosen) => {
  const { options, run } = fleetProfile(1, { ...USUAL, ...chosen });
  const world = new DataWorld(1, options);
  await run(world);
  expect(world.events.coverage).toHaveProperty([chosen.name]);
});
