/**
 * Even counts (property 30) are owed only to nodes that are not draining (law 34). So healing must
 * end every drain, including the one that a cloned process leaves to its twin.
 */

import { expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { runSeed } from "../run-seed.ts";
import type { SimWorld } from "../world.ts";

/** Its shape has automatic placement and three nodes. */
const SEED = 4_400_051;

interface Twins {
  readonly leaver: "original" | "copy";
  readonly survivor: "original" | "copy" | "later copy";
}

/** The twins wait for their predecessor's session, so no renewal exposes them. */
async function leaveTwin(world: SimWorld, { leaver, survivor }: Twins): Promise<void> {
  const { clock } = world.steward;
  const node = there(world.nodes[1]);
  await clock.passing(5_000);
  const predecessor = there(world.processes.find(({ nodeId }) => nodeId === node.nodeId));
  const original = world.startOwner(node);
  await clock.passing(500);
  const copy = () => {
    world.copyOwner(original);
    return there(world.processes.at(-1));
  };
  const leaving = leaver === "copy" ? copy() : original;
  if (survivor === "copy") copy();
  await leaving.leave();
  if (survivor === "later copy") copy();
  if (leaver === "copy") world.endOwner(leaving);
  if (survivor !== "original") world.endOwner(original);
  world.endOwner(predecessor);
}

test.for<Twins>([
  { leaver: "original", survivor: "copy" },
  { leaver: "original", survivor: "later copy" },
  { leaver: "copy", survivor: "original" },
  { leaver: "copy", survivor: "copy" },
])("counts end even if $leaver leaves and $survivor stays", { timeout: 120_000 }, async (twins) => {
  const harm = (world: SimWorld): void => void leaveTwin(world, twins).catch(world.onBug);
  const run = await runSeed(SEED, { keep: [], plant: { when: "begun", harm } });
  expect(run.coverage.ownerCopies).toBeGreaterThan(0);
});

test.for([
  { seed: SEED, what: "a clone outlives a process that has left" },
  { seed: 4_300_064, what: "a sick node waits for its trial" },
])("seed $seed ends even: $what", { timeout: 120_000 }, async ({ seed }) => {
  await expect(runSeed(seed)).resolves.toMatchObject({ seed });
});

/** Until the faults end, every process that serves the first automatic range crashes. */
async function crashOnRange(world: SimWorld): Promise<void> {
  while (!world.isHealed) {
    const victim = world.processes.find((one) => one.admits("auto/"));
    if (victim !== undefined) {
      world.endOwner(victim);
      world.startOwner(there(world.nodes.find(({ nodeId }) => nodeId === victim.nodeId)));
    }
    await world.steward.clock.passing(200);
  }
}

test("a suspect range is served again at its trial", { timeout: 120_000 }, async () => {
  const harm = (world: SimWorld): void => void crashOnRange(world).catch(world.onBug);
  const run = await runSeed(SEED, { keep: [], plant: { when: "begun", harm } });
  // Any other range must be served within 20 s.
  expect(run.servedAfterMs).toBeGreaterThan(20_000);
});
