// SIGKILL for either side at each step of a prepared hand-over of the SQLite example.
import { describe, expect, test } from "vitest";
import { holdFor } from "../../kit/processes/waiting.ts";
import { acquiredBy, type Hold, type Pair, prepare, startPair } from "./site.ts";

/** Long enough for the planner to hear of the preparation, and well within the owner's drain. */
const SLOW_WRITE_MS = 1_000;

interface Step {
  readonly step: string;
  /** Brings the hand-over to the step, and keeps it there. */
  readonly reach: (pair: Pair) => Promise<Hold>;
  readonly ownersEnv?: Record<string, string>;
  readonly isAcquired?: true;
}

/** Lets a prepared hand-over go on until one side comes to the step. */
async function goOnTo(pair: Pair, side: "owner" | "successor", step: RegExp): Promise<Hold> {
  const preparation = await prepare(pair);
  const hold = await pair[side].holdAt(step);
  preparation.resume();
  await hold.reached();
  return hold;
}

const STEPS: readonly Step[] = [
  {
    step: "during incoming",
    reach: async ({ drain, site, successor }) => {
      const hold = await successor.holdAt(/^incoming readFile .*\/steady1\//);
      await drain();
      await hold.reached();
      await site.moreWrites();
      return hold;
    },
  },
  {
    step: "after incoming, while the owner finishes a write",
    reach: async (pair) => {
      const preparation = await prepare(pair);
      const hold = await pair.owner.holdAt(/^request link /);
      await hold.reached();
      preparation.resume();
      await holdFor(SLOW_WRITE_MS);
      return hold;
    },
  },
  {
    step: "during releasing",
    reach: (pair) => goOnTo(pair, "owner", /^releasing ends/),
    ownersEnv: { HAS_RELEASING: "1" },
  },
  {
    step: "in acquired, with some tenants fenced",
    reach: (pair) => goOnTo(pair, "successor", /^acquired rename .*\/steady1\//),
  },
  {
    step: "during the catch-up",
    reach: (pair) => goOnTo(pair, "successor", /^acquired readFile /),
  },
  {
    step: "just after, with a write that is published but not acknowledged",
    reach: (pair) => goOnTo(pair, "successor", /^request unlink .*\.json\./),
    isAcquired: true,
  },
];

describe.each(["owner", "successor"] as const)("a kill of the %s", (victim) => {
  test.each(STEPS)("loses no write $step", async ({ isAcquired, ownersEnv, reach }) => {
    const pair = await startPair("--lease 4s", ownersEnv);
    const { site, successor } = pair;
    const hold = await reach(pair);
    expect(acquiredBy(successor).prepared).toBe(isAcquired ? 3 : 0);
    await site.stop(pair[victim], "SIGKILL");
    hold.resume();
    // The owner is drained, so it cannot take the range back.
    if (victim === "successor") await site.startInstance();
    await site.write("late", 2);
    await site.moreWrites();
    await site.expectEveryNoteOnce();
  });
});
