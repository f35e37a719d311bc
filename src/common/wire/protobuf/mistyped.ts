/**
 * Values of the wrong type, which callers in plain JavaScript can pass. On the wire such a value
 * would look like a valid one, so only the sender can reject it.
 */

import { Flaw } from "./codec.ts";
import type { Writer } from "./writer.ts";

const SHOWN_CHARS_MAX = 40;

/** Ends the encoding of a request. `encodeExactly` turns it into INVALID. */
export class Mistyped extends TypeError {
  flaw: Flaw;

  constructor(problem: string) {
    super(problem);
    this.flaw = new Flaw(problem);
  }
}

/** Throws if the writer checks types. Responses and error details are written as best we can. */
export function rejectType(writer: Writer, value: unknown, expected: string): void {
  if (!writer.checksTypes) return;
  const actual = value === undefined ? "missing" : valueText(value);
  throw new Mistyped(`is ${actual}, must be ${expected}`);
}

/** Adds a field or a list index to the path of a {@link Mistyped} that passes through it. */
export function thrownWithin(error: unknown, step: string): unknown {
  if (error instanceof Mistyped) error.flaw = error.flaw.within(step);
  return error;
}

/** JavaScript's ways to give no text, including the result of `isWanted && "text"`. */
export function isBlank(value: unknown): boolean {
  return value === undefined || value === null || value === false || value === "";
}

/** Also reads a number, or text as in an environment variable. undefined: the value is unclear. */
export function booleanOf(value: unknown): boolean | undefined {
  if (typeof value === "boolean") return value;
  if (Number.isFinite(value)) return value !== 0;
  if (value === "true" || value === "1") return true;
  return isBlank(value) || value === "false" || value === "0" ? false : undefined;
}

export function valueText(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, SHOWN_CHARS_MAX));
  if (typeof value === "number" || value === undefined || value === null) return String(value);
  return Array.isArray(value) ? "a list" : `of type ${typeof value}`;
}
