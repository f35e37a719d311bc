// The short form of chaos: two rounds, with membership changes.
import { afterAll, expect, test } from "vitest";
import { cleanUp } from "../cli/processes.ts";
import { expectCleanRun, TIMEOUT_MS } from "./clean-run.ts";

afterAll(cleanUp);

test("two minutes of faults break nothing", { timeout: TIMEOUT_MS }, async () => {
  const report = await expectCleanRun(2);
  expect(report.operationsByKind["server replaced"]?.applied).toBeGreaterThan(0);
  expect(report.memberChanges).toBeGreaterThan(0);
});
