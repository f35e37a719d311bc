// One case of the slow profile for each rule of law 43. `npm run sim -- --slow-nodes` draws them.
import { expect, test } from "vitest";
import { DataWorld } from "../world.ts";
import { type SlowCase, slowProfile } from "./slow-profile.ts";

const USUAL = { nodeCount: 3, minInSync: 2, splitAt: ["j", "t"], recurs: false };

test.for<Partial<SlowCase> & Pick<SlowCase, "name">>([
  { name: "slow disk", size: 500, recurs: true },
  { name: "slow links", size: 600, splitAt: [] },
  { name: "slow link", size: 900 },
  { name: "blocking process", size: 800 },
  { name: "all disks slow", size: 500 },
])("$name of $size ms costs no more than a death", { timeout: 180_000 }, async (chosen) => {
  const { options, run } = slowProfile(1, { ...USUAL, ...chosen });
  const world = new DataWorld(1, options);
  await run(world);
  expect(world.events.coverage).toHaveProperty([chosen.name]);
});
