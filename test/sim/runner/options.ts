/**
 * The arguments of `npm run sim`.
 */

import { OVERLOADS } from "../gray/overload/triggers.ts";
import { SCENARIOS } from "../gray/scenarios.ts";
import { WAITS } from "../gray/waits/points.ts";
import { type Chosen, CLOCKS, MODES } from "../shape.ts";
import { isTrouble } from "../troubles.ts";

export const USAGE =
  "usage: npm run sim -- [--seeds N | --minutes M | --seed S] [--first S]" +
  " [--mode safety|liveness] [--clocks within|beyond] [--keep TROUBLE,...|none]" +
  " [--workers W] [--data | --apps | --moves | --splits | --shard-moves | --slow-nodes | --fleet" +
  " | --heartbeats | --tool-copies | --state]" +
  " [--gray | --overload [--fault NAME] [--severity N]]" +
  " [--waits [--fault NAME]] [--planner]" +
  " [--trace TEXT,...] [--json FILE]";

/** The profiles of the data simulation. Each has a flag of its name. */
const PROFILE_NAMES = [
  "data",
  "apps",
  "moves",
  "splits",
  "shard-moves",
  "slow-nodes",
  "fleet",
  "heartbeats",
  "tool-copies",
  "state",
] as const;
export type ProfileName = (typeof PROFILE_NAMES)[number];
const FLAGS = [...PROFILE_NAMES, "gray", "waits", "overload", "planner"] as const;

const SEEDS_DEFAULT = 100;
const WORKERS_MAX = 64;

export class UsageError extends Error {
  override readonly name = "UsageError";
}

export interface Choices extends Chosen {
  /** undefined: the simulation of the whole. */
  readonly profile?: (typeof FLAGS)[number] | undefined;
  /** Of the gray failures: one scenario, and how severe it is. */
  readonly fault?: string | undefined;
  readonly severity?: number | undefined;
}

/** What is chosen goes for every seed; the rest is drawn by each. */
export interface SimOptions extends Choices {
  /** So many seeds, from `first` on; undefined: until the time is over. */
  readonly seeds: number | undefined;
  readonly minutes: number | undefined;
  readonly first: number;
  /** One seed only, with every event in words. */
  readonly isVerbose: boolean;
  /** The data simulation also prints the details that contain one of these texts. */
  readonly details: readonly string[] | undefined;
  /** undefined: as many as there are cores. */
  readonly workers: number | undefined;
  readonly jsonFile: string | undefined;
}

export function parseOptions(all: readonly string[]): SimOptions {
  const [profile, other] = FLAGS.filter((name) => all.includes(`--${name}`));
  if (other !== undefined) throw new UsageError(`--${profile} and --${other} exclude each other`);
  const args = all.filter((arg) => profile === undefined || arg !== `--${profile}`);
  const given = new Map<string, string>();
  for (let at = 0; at < args.length; at += 2) {
    const [name = "", value] = args.slice(at, at + 2);
    if (!NAMES.has(name)) throw new UsageError(`there is no option ${name}`);
    if (given.has(name)) throw new UsageError(`${name} is given twice`);
    if (value === undefined) throw new UsageError(`${name} needs a value`);
    given.set(name, value);
  }
  const limits = ["--seeds", "--minutes", "--seed"].filter((name) => given.has(name));
  if (limits.length > 1) throw new UsageError(`${limits.join(" and ")} exclude each other`);
  const seed = wholeNumber(given, "--seed", 0, Number.MAX_SAFE_INTEGER);
  const first = wholeNumber(given, "--first", 0, Number.MAX_SAFE_INTEGER);
  const minutes = positiveNumber(given, "--minutes");
  const seeds = wholeNumber(given, "--seeds", 1, 1_000_000_000);
  const details = given.get("--trace")?.split(",");
  if (details !== undefined && (profile === undefined || seed === undefined)) {
    throw new UsageError("--trace shows one seed of the data simulation; give --data and --seed");
  }
  const isWaits = profile === "waits";
  const scenarios = profile === "overload" ? OVERLOADS : SCENARIOS.map(({ name }) => name);
  const faults = isWaits ? WAITS.map(({ id }) => id) : scenarios;
  const hasSeverity = profile === "gray" || profile === "overload";
  if (!hasSeverity && ((given.has("--fault") && !isWaits) || given.has("--severity"))) {
    throw new UsageError("--fault and --severity choose a gray failure; give --gray");
  }
  return {
    profile,
    fault: oneOf(faults, given, "--fault"),
    severity: positiveNumber(given, "--severity"),
    details,
    seeds: seed !== undefined ? 1 : minutes !== undefined ? undefined : (seeds ?? SEEDS_DEFAULT),
    minutes,
    first: seed ?? first ?? 1,
    isVerbose: seed !== undefined,
    mode: oneOf(MODES, given, "--mode"),
    clocks: oneOf(CLOCKS, given, "--clocks"),
    keep: troubles(given.get("--keep")),
    workers: wholeNumber(given, "--workers", 1, WORKERS_MAX),
    jsonFile: given.get("--json"),
  };
}

const NAMES: ReadonlySet<string> = new Set([
  "--seeds",
  "--minutes",
  "--seed",
  "--first",
  "--mode",
  "--clocks",
  "--keep",
  "--workers",
  "--trace",
  "--fault",
  "--severity",
  "--json",
]);

function troubles(text: string | undefined): string[] | undefined {
  const names = text === "none" ? [] : text?.split(",");
  const wrong = names?.find((name) => !isTrouble(name));
  if (wrong === undefined) return names;
  throw new UsageError(`--keep takes names like 7:powerCut or clockRates, not ${wrong}`);
}

function oneOf<Word extends string>(
  words: readonly Word[],
  given: ReadonlyMap<string, string>,
  name: string,
): Word | undefined {
  const text = given.get(name);
  if (text === undefined) return undefined;
  const word = words.find((one) => one === text);
  if (word === undefined) throw new UsageError(`${name} is ${words.join(" or ")}, not ${text}`);
  return word;
}

function wholeNumber(
  given: ReadonlyMap<string, string>,
  name: string,
  least: number,
  most: number,
): number | undefined {
  const text = given.get(name);
  if (text === undefined) return undefined;
  const number = Number(text);
  const isFitting = /^\d+$/.test(text) && number >= least && number <= most;
  if (!isFitting) throw new UsageError(`${name} is a whole number from ${least} on, not ${text}`);
  return number;
}

function positiveNumber(given: ReadonlyMap<string, string>, name: string): number | undefined {
  const text = given.get(name);
  if (text === undefined) return undefined;
  const number = Number(text);
  const isFitting = /^\d+(\.\d+)?$/.test(text) && number > 0;
  if (!isFitting) throw new UsageError(`${name} is a positive number, not ${text}`);
  return number;
}

/** What runs one seed again. */
export function commandOf(seed: number, choices: Choices): string {
  const { mode, clocks, keep, profile, fault, severity } = choices;
  const whole = { mode, clocks, keep: keep?.length === 0 ? "none" : keep?.join(",") };
  const given = { seed, ...(profile === undefined ? whole : { fault, severity }) };
  const args = Object.entries(given).filter(([, value]) => value !== undefined);
  const flag = profile === undefined ? "" : `--${profile} `;
  return `npm run sim -- ${flag}${args.map(([name, value]) => `--${name} ${value}`).join(" ")}`;
}
