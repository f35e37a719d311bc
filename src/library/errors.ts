/**
 * Errors that the `cadastre` entry point raises itself, before anything was changed.
 * Each message is one line with the cause and the remedy.
 */

import { CoordinationError, localRefusal } from "./client/errors.ts";
import type { Reason } from "../common/wire/errors.ts";

/** Timers cannot count further, and no size limit needs to be larger. */
const LIMIT_MAX = 2 ** 30;

export function localError(reason: Reason, message: string): CoordinationError {
  const refusal = localRefusal(reason, message);
  return new CoordinationError({
    refusal,
    outcome: "notApplied",
    attempts: [],
    requestId: undefined,
  });
}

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
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}
