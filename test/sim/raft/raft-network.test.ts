import { expect, onTestFinished, test, vi } from "vitest";
import { minimise } from "../runner/minimise.ts";
import { RaftCheckers } from "./raft-checkers.ts";
import { addCoverage, newCoverage } from "./raft-trace.ts";
import { type RaftRun, runRaftSeed } from "./raft-simulation.ts";
import { SeedFailure } from "../runner/seed-failure.ts";
import { seedsToRun, troublesToKeep } from "../runner/seeds.ts";

const SEEDS_USUAL = 30;
/** `npm run verify` runs this many, which is enough to reach every counted event. */
const SEEDS_COVERING = 200;
const FIRST_TEST = 'npx vitest run -c test/vitest.config.ts raft-network -t "and heal"';
/** Its clocks jump often, and its load is light. */
const SEED_OF_JUMPS = 155;

test("groups under faults keep every invariant, and heal", { timeout: 86_400_000 }, async () => {
  const total = newCoverage();
  const seeds = seedsToRun(SEEDS_USUAL);
  for (const seed of seeds) {
    const run = await runOrMinimise(seed, (line) => process.stderr.write(`${line}\n`));
    expect(run.events, `seed ${seed} is a full run`).toBeGreaterThan(3_000);
    addCoverage(total, run.coverage);
  }
  if (seeds.length < SEEDS_COVERING) return;
  for (const [what, count] of Object.entries(total)) expect(count, what).toBeGreaterThan(0);
});

test("the same seed gives the same run", () => {
  for (const seed of [7, 8, 9]) expect(runRaftSeed(seed)).toEqual(runRaftSeed(seed));
});

test("different seeds give different runs", () => {
  expect(runRaftSeed(1).traceHash).not.toBe(runRaftSeed(2).traceHash);
});

test("a seed that fails by the second jump of a clock gets a command with two", async () => {
  const jumped = new WeakSet<RaftCheckers>();
  const { clockJumped } = Object.getOwnPropertyDescriptors(RaftCheckers.prototype);
  const planted = vi.spyOn(RaftCheckers.prototype, "clockJumped");
  onTestFinished(() => planted.mockRestore());
  planted.mockImplementation(function (this: RaftCheckers) {
    if (jumped.has(this)) throw new Error("jumped twice");
    jumped.add(this);
    clockJumped.value?.call(this);
  });
  const said: string[] = [];
  await expect(runOrMinimise(SEED_OF_JUMPS, (line) => said.push(line))).rejects.toThrow(
    "jumped twice",
  );
  expect(said[0]).toContain(`again: SIM_SEED=${SEED_OF_JUMPS} npx`);
  const keep = troublesToKeep(/SIM_KEEP=(\S+)/.exec(said[1] ?? "")?.[1]);
  expect(keep?.filter((name) => name.endsWith(":clockJump"))).toHaveLength(2);
  expect(keep?.length).toBeLessThan(5);
  expect(() => runRaftSeed(SEED_OF_JUMPS, keep)).toThrow("jumped twice");
}, 120_000);

/** The first command is said at once: minimising may take long, and is interrupted without loss. */
async function runOrMinimise(seed: number, say: (line: string) => void): Promise<RaftRun> {
  const given = troublesToKeep(process.env["SIM_KEEP"]);
  try {
    return runRaftSeed(seed, given);
  } catch (error) {
    if (!(error instanceof SeedFailure)) throw error;
    say(`seed ${seed} FAILED: ${error.what}\nagain: ${commandOf(seed, given)}`);
    if (given !== undefined) throw error;
    const needed = await minimise(error, (keep) => runRaftSeed(seed, keep));
    say(
      `it needs ${needed.length} of ${error.troubles.length} troubles: ${commandOf(seed, needed)}`,
    );
    throw error;
  }
}

function commandOf(seed: number, keep: readonly string[] | undefined): string {
  const kept = keep === undefined ? "" : ` SIM_KEEP=${keep.join(",") || "none"}`;
  return `SIM_SEED=${seed}${kept} ${FIRST_TEST}`;
}
