// Histories that once failed and a few generated ones, or only the one in the variable HISTORY.
import { test } from "vitest";
import { checkHistory, MINIMIZING_MS } from "./run.ts";
import { generateHistory, textToHistory } from "./steps.ts";

const KNOWN = [
  "1 replicas; image a; write; wait 10; revert a",
  "1 replicas; move key-5 d; wipe d; accept",
  "1 replicas; backup; delete; create; write; restore 0",
  "1 replicas; rebuild; replace d",
  "1 replicas; move key-9 d; stop c; rebuild; wipe b; wait 40; replace d",
  "1 replicas; replace b; move key-21 a; wait 3; image a; wait 3; create; move key-9 d; wait 3; " +
    "write; wait 3; revert a; wait 40; replace d",
  "1 replicas; stop a; image d; write; rebuild; wait 40; revert d",
  "3 replicas; crash a; purge; rebuild; start a; create",
  "3 replicas; backup; purge; restore 0",
  "3 replicas; backup; replace a; rebuild; image b; write; restore 0; wait 10; revert b",
  "3 replicas; crash a; crash b; write; start a; start b; replace c",
];

const GIVEN = process.env["HISTORY"];
const options = { timeout: MINIMIZING_MS };

test.each(GIVEN === undefined ? KNOWN : [GIVEN])("%s", options, (text) =>
  checkHistory(textToHistory(text)),
);

test.each(GIVEN === undefined ? [1, 2, 3, 4] : [])("seed %d", options, (seed) =>
  checkHistory(generateHistory(seed)),
);
