// A few generated histories, or the one in the variable HISTORY, as a failure prints it.
import { test } from "vitest";
import { checkHistory } from "./run.ts";
import { generateHistory, textToHistory } from "./steps.ts";

const GIVEN = process.env["HISTORY"];

if (GIVEN === undefined)
  test.each([1, 2, 3, 4])("seed %d", (seed) => checkHistory(generateHistory(seed)));
else test("the given history", () => checkHistory(textToHistory(GIVEN)));
