/**
 * Errors that the `cadastre` entry point raises itself, before anything was changed.
 * Each message is one line with the cause and the remedy.
 */

import { isError } from "../../common/base/result.ts";

/** Timers cannot count further, and no size limit needs to be larger. */
const LIMIT_MAX = 2 ** 30;

/** Throws a RangeError unless each option is undefined or a whole number from 1 to 2^30. */
export function checkLimits(options: Readonly<Record<string, number | undefined>>): void {
  for (const name in options) {
    const value = options[name];
    if (value === undefined || (Number.isInteger(value) && value >= 1 && value <= LIMIT_MAX)) {
      continue;
    }
    throw new RangeError(`${name} is ${value}; give a whole number from 1 to 2^30`);
  }
}

export function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown));
}
