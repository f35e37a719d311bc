import { defined } from "../../src/common/base/assert.ts";

/** The value, which the test has arranged to exist. */
export function there<T>(value: T | undefined): T {
  return defined(value, "the test expects a value here");
}
