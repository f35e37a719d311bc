/** Seeds of one simulation on one mutant, in a process of its own, and what that proves. */

import { fork } from "node:child_process";
import { ENGINE_FLAGS } from "../../engine.ts";
import type { Mutant } from "./mutant.ts";

/** Of Raft cores alone, which is fast, and of whole clusters: the gate runs both. */
export const SIMULATIONS = ["cores", "whole"] as const;
export type Simulation = (typeof SIMULATIONS)[number] | NonNullable<Mutant["simulation"]>;

export interface Trial {
  /** undefined: the source as it is. */
  readonly mutant: Mutant | undefined;
  readonly simulation: Simulation;
  readonly first: number;
  readonly last: number;
}

/** Of the last seed that was run. */
export interface Finding {
  /** accused: by a checker or an assertion. broke: by a TypeError, a hang or the like. */
  readonly kind: "passed" | "accused" | "broke";
  readonly seed: number;
  readonly what: string;
  readonly log: string;
}

export interface Verdict {
  readonly killed: boolean;
  /** Run on the mutant, in all simulations together. */
  readonly seeds: number;
  /** One line. */
  readonly what: string;
  readonly failure?: Finding & { readonly simulation: Simulation };
}

/** A seed takes a few seconds at most; one that takes this long is in a loop. */
const SILENCE_MS_MAX = 120_000;
/** Most mutants die within so many seeds: each simulation has these before any has the rest. */
const EARLY_SEEDS = 200;

export function runTrial(trial: Trial): Promise<Finding> {
  const loader = new URL("../../typescript.mjs", import.meta.url).href;
  const execArgv = ["--import", loader, ...ENGINE_FLAGS];
  const program = new URL("trial-process.ts", import.meta.url);
  const child = fork(program, [JSON.stringify(trial)], { execArgv });
  const kill = (): void => void child.kill("SIGKILL");
  let silence: AbortSignal | undefined;
  const listen = (): void => {
    silence?.removeEventListener("abort", kill);
    silence = AbortSignal.timeout(SILENCE_MS_MAX);
    silence.addEventListener("abort", kill);
  };
  listen();
  let last: Finding | undefined;
  child.on("message", (finding: Finding) => {
    last = finding;
    listen();
  });
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => {
      if (last !== undefined && (last.kind !== "passed" || last.seed === trial.last)) {
        return resolve(last);
      }
      const seed = last === undefined ? trial.first : last.seed + 1;
      resolve({ kind: "broke", seed, what: `its process ended (${signal ?? code})`, log: "" });
    });
  });
}

/** Killed is who is accused at a seed up to which the source as it is passes every one. */
export class Trials {
  readonly #seeds: Pick<Trial, "first" | "last">;
  readonly #run: typeof runTrial;
  /** How far the source as it is was run. */
  readonly #controls = new Map<Simulation, Finding>();

  constructor(seeds: Pick<Trial, "first" | "last">, run: typeof runTrial = runTrial) {
    this.#seeds = seeds;
    this.#run = run;
  }

  async judge(mutant: Mutant, simulations: readonly Simulation[]): Promise<Verdict> {
    const { first, last } = this.#seeds;
    const early = { first, last: Math.min(last, first + EARLY_SEEDS - 1) };
    const rounds = early.last === last ? [early] : [early, { first: early.last + 1, last }];
    const trials = rounds.flatMap((round) =>
      simulations.map((simulation) => ({ mutant, simulation, ...round })),
    );
    let seeds = 0;
    for (const trial of trials) {
      const { simulation } = trial;
      const found = await this.#run(trial);
      seeds += found.seed - trial.first + 1;
      if (found.kind === "passed") continue;
      const doubt =
        found.kind === "broke" ? "no checker spoke" : await this.#control(simulation, found.seed);
      const how = doubt === undefined ? "killed" : `VOID (${doubt})`;
      const what = `${how} at seed ${found.seed} of ${simulation}: ${found.what}`;
      return { killed: doubt === undefined, seeds, what, failure: { ...found, simulation } };
    }
    const what = `SURVIVED seeds ${first} to ${last} of ${simulations.join(" and ")}`;
    return { killed: false, seeds, what };
  }

  /** undefined: the source as it is passes. Each seed is run once for all mutants. */
  async #control(simulation: Simulation, last: number): Promise<string | undefined> {
    let found = this.#controls.get(simulation);
    if (found === undefined || (found.kind === "passed" && found.seed < last)) {
      const first = found === undefined ? this.#seeds.first : found.seed + 1;
      found = await this.#run({ mutant: undefined, simulation, first, last });
      this.#controls.set(simulation, found);
    }
    const isClean = found.kind === "passed" || found.seed > last;
    return isClean ? undefined : `seed ${found.seed} fails without the mutant`;
  }
}
