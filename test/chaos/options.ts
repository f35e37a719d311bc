/** The arguments of `npm run chaos`. */

import { parseArgs } from "node:util";
import { DISTURBANCES } from "./faults/disturbances.ts";
import { isPlanted, type Planted, PLANTED } from "./faults/planted.ts";

export const USAGE: string = [
  "usage: npm run chaos -- [--minutes M] [--only NAME] [--servers 3|5] [--seed S] [--json FILE]",
  "",
  "--minutes M   how long faults come and go (1); the judge and the healing take longer",
  "--only NAME   nothing but this; may be given several times; --routed keeps its own faults",
  "--servers N   three servers (the usual) or five",
  "--seed S      of the schedule and of what each fault draws; drawn and printed if left out",
  "--plant NAME  a liar, to see it accused; may be given several times",
  "--routed      requests from route caches through reference nodes to their shared store",
  "--json FILE   {minutes, operations, faults, violations} and more, as JSON",
  "",
  `names: ${DISTURBANCES.map(({ name }) => name).join(" ")}`,
  `liars: ${Object.keys(PLANTED).join(" ")}`,
].join("\n");

export class UsageError extends Error {
  override readonly name = "UsageError";
}

export interface ChaosOptions {
  readonly minutes: number;
  /** Names; empty: everything. */
  readonly only: readonly string[];
  readonly servers: 3 | 5;
  /** undefined: to be drawn. */
  readonly seed: number | undefined;
  readonly planted: readonly Planted[];
  readonly isRouted: boolean;
  readonly jsonFile: string | undefined;
}

export function parseOptions(args: readonly string[]): ChaosOptions {
  const values = parse(args);
  const minutes = Number(values.minutes ?? 1);
  if (!/^\d+(\.\d+)?$/.test(values.minutes ?? "1") || minutes <= 0) {
    throw new UsageError(`--minutes is a positive number, not ${values.minutes}`);
  }
  const seed = values.seed === undefined ? undefined : Number(values.seed);
  const isSeed = /^\d+$/.test(values.seed ?? "0") && (seed ?? 0) <= Number.MAX_SAFE_INTEGER;
  if (!isSeed) throw new UsageError(`--seed is a whole number from 0 on, not ${values.seed}`);
  const { only = [], plant = [], servers = "3", json } = values;
  if (servers !== "3" && servers !== "5") {
    throw new UsageError(`--servers is 3 or 5, not ${servers}`);
  }
  for (const name of only) {
    if (!DISTURBANCES.some((one) => one.name === name)) {
      throw new UsageError(`there is no fault ${name}`);
    }
  }
  const planted = plant.map((name) => {
    if (isPlanted(name)) return name;
    throw new UsageError(`there is no liar ${name}`);
  });
  const { routed: isRouted = false } = values;
  if (isRouted && planted.length > 0) throw new UsageError("--routed has no liars to --plant");
  return {
    minutes,
    only,
    planted,
    isRouted,
    servers: servers === "3" ? 3 : 5,
    seed,
    jsonFile: json,
  };
}

function parse(args: readonly string[]) {
  const text = { type: "string" } as const;
  const options = {
    minutes: text,
    only: { type: "string", multiple: true },
    plant: { type: "string", multiple: true },
    routed: { type: "boolean" },
    servers: text,
    seed: text,
    json: text,
  } as const;
  try {
    return parseArgs({ args: [...args], options }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}
