// One case of the fleet profile for each rule of law 44, and two for law 54.
// `npm run sim -- --fleet` draws them.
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
  prepares: false,
};

async function coverageOf(chosen: Partial<FleetCase>): Promise<Record<string, number>> {
  const { options, run } = fleetProfile(1, { ...USUAL, ...chosen });
  const world = new DataWorld(1, options);
  await run(world);
  return world.events.coverage;
}

test.for<Partial<FleetCase> & Pick<FleetCase, "name">>([
  { name: "rolling restart", killsLeader: true },
  { name: "surging restart", nodeCount: 6, stepMs: 500 },
  { name: "bad release", isByLoad: true },
  { name: "poison range", killsLeader: true },
  { name: "crash loop" },
  { name: "cold start" },
])("a fleet lives through a $name", { timeout: 240_000 }, async (chosen) => {
  expect(await coverageOf(chosen)).toHaveProperty([chosen.name]);
});

test("stale copies lose no write in upset hand-overs", { timeout: 240_000 }, async () => {
  const chosen = { name: "rolling deploy", rangeCount: 12, prepares: true, flushes: true };
  expect(Object.keys(await coverageOf(chosen))).toEqual(
    expect.arrayContaining(["stale row caught up", "preparation aborted afterwards"]),
  );
});

test("nothing is prepared for local data", { timeout: 240_000 }, async () => {
  const chosen = { name: "rolling restart", rangeCount: 8, prepares: true, isReplicated: true };
  expect(await coverageOf(chosen)).toHaveProperty(["incoming listener with local data"]);
});
