/**
 * Seeds on several cores: each worker is a process of its own that runs one seed after the other.
 * The parent hands out seeds and gathers what they found; the order of ending decides nothing.
 */

import { type ChildProcess, fork } from "node:child_process";
import { ENGINE_FLAGS } from "../../engine.ts";
import type { TraceOptions } from "../data/events.ts";
import { type DataRun, runDataSeed } from "../data/run-data-seed.ts";
import { runOverloadSeed } from "../gray/overload/run-overload-seed.ts";
import { runGraySeed } from "../gray/run-gray-seed.ts";
import { runWaitSeed } from "../gray/waits/run-wait-seed.ts";
import { runPlannerSeed } from "../planner/run-planner-seed.ts";
import { type Choices, commandOf } from "./options.ts";
import { runSeed, type SeedRun } from "../run-seed.ts";
import { type Failure, SeedFailure } from "./seed-failure.ts";

export type SeedResult =
  | { readonly kind: "passed"; readonly run: SeedRun | DataRun }
  | ({ readonly kind: "failed"; readonly log: string } & Failure);

interface Task {
  readonly seed: number;
  readonly chosen: Choices;
}

/** What a worker's process does: `main` calls it when it was started as one. */
export function serveSeeds(): void {
  process.on("message", (task: Task) => {
    void runOne(task).then((result) => process.send?.(result));
  });
  process.on("disconnect", () => process.exit());
}

/** One seed of the simulation that was chosen. */
export function runChosen(
  seed: number,
  { profile, ...chosen }: Choices & TraceOptions,
): Promise<SeedRun | DataRun> {
  const { mode, clocks, keep, print, details } = chosen;
  if (profile === undefined) return runSeed(seed, { mode, clocks, keep, print });
  if (profile === "heartbeats" && seed % 3 === 0)
    return runSeed(seed, { heartbeats: true, clocks: "within", print });
  if (profile === "gray") return runGraySeed(seed, chosen);
  if (profile === "overload") return runOverloadSeed(seed, chosen);
  if (profile === "waits") return runWaitSeed(seed, chosen);
  if (profile === "planner") return runPlannerSeed(seed, { print });
  return runDataSeed(profile, seed, print && { print, details });
}

async function runOne({ seed, chosen }: Task): Promise<SeedResult> {
  try {
    return { kind: "passed", run: await runChosen(seed, chosen) };
  } catch (error) {
    if (error instanceof SeedFailure) {
      return {
        kind: "failed",
        seed,
        what: error.what,
        troubles: error.troubles,
        log: error.message,
      };
    }
    const log = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { kind: "failed", seed, what: log.split("\n")[0] ?? log, troubles: [], log };
  }
}

export interface PoolOptions {
  readonly workers: number;
  /** The program whose workers serve seeds, and how Node is started for it. */
  readonly program: string;
  readonly nodeArgs: readonly string[];
  readonly chosen: Choices;
  /** undefined: there are no more. */
  readonly nextSeed: () => number | undefined;
  readonly onResult: (result: SeedResult) => void;
}

/** Resolves when all seeds have been run. */
export async function runOnWorkers(options: PoolOptions): Promise<void> {
  const { workers, program, nodeArgs } = options;
  const pool = Array.from({ length: workers }, () => {
    return fork(program, ["--worker"], { execArgv: [...nodeArgs, ...ENGINE_FLAGS] });
  });
  try {
    await Promise.all(pool.map((worker) => drive(worker, options)));
  } finally {
    for (const worker of pool) worker.disconnect();
  }
}

/** One seed after the other on one worker. */
function drive(worker: ChildProcess, { chosen, nextSeed, onResult }: PoolOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    let present: number | undefined;
    const next = (): void => {
      present = nextSeed();
      if (present === undefined) resolve();
      else worker.send({ seed: present, chosen });
    };
    worker.on("message", (result: SeedResult) => {
      onResult(result);
      next();
    });
    worker.once("error", reject);
    worker.once("exit", (code, signal) => {
      if (present === undefined) return;
      reject(new Error(`a worker ended (${signal ?? code}); again: ${commandOf(present, chosen)}`));
    });
    next();
  });
}
