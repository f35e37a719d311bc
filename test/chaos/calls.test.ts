import { expect, test } from "vitest";
import { CoordinationError, localRefusal } from "../../src/library/client/errors.ts";
import { ANSWER_SLACK_MS, Calls } from "./calls.ts";

const NAME = { client: "c", what: "lookup", deadlineMs: 100 };

function failure(outcome: "notApplied" | "unknown"): CoordinationError {
  const refusal = localRefusal("TRANSIENT", "no leader");
  return new CoordinationError({ refusal, outcome, attempts: [], requestId: undefined });
}

test("calls are counted by how they end, and only failures of calls are", async () => {
  const calls = new Calls(() => 0);
  expect(await calls.make(NAME, () => Promise.resolve(7))).toBe(7);
  expect(await calls.make(NAME, () => Promise.reject(failure("unknown")))).toBeUndefined();
  expect(await calls.make(NAME, () => Promise.reject(failure("notApplied")))).toBeUndefined();
  expect(calls.counts.get("lookup")).toEqual({ applied: 1, notApplied: 1, unknown: 1 });
  await expect(calls.make(NAME, () => Promise.reject(new Error("bug")))).rejects.toThrow("bug");
});

test("a request without an answer after its deadline is accused once, and so is a late one", () => {
  let nowMs = 0;
  const calls = new Calls(() => nowMs);
  const [early, late] = [calls.begin(NAME), calls.begin(NAME)];
  nowMs = NAME.deadlineMs + ANSWER_SLACK_MS;
  calls.sweep();
  early("applied");
  expect(calls.violations).toEqual([]);
  nowMs++;
  calls.sweep();
  calls.sweep();
  late("applied");
  expect(calls.violations.map(({ check }) => check)).toEqual(["answers"]);
  nowMs = 0;
  const unswept = calls.begin(NAME);
  nowMs = 1e6;
  unswept("unknown");
  expect(calls.violations.map(({ check }) => check)).toEqual(["answers", "answers"]);
});
