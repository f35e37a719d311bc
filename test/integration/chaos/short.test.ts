// The short form of chaos: two rounds, with membership changes.
import { expect, test } from "vitest";
import { expectCleanRun, TIMEOUT_MS } from "./clean-run.ts";

test("two minutes of faults break nothing", { timeout: TIMEOUT_MS }, async () => {
  const report = await expectCleanRun(2);
  expect(report.operationsByKind["server replaced"]?.applied).toBeGreaterThan(0);
  expect(report.memberChanges).toBeGreaterThan(0);
});
