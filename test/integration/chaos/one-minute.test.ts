// One round of chaos, for the gate.
import { test } from "vitest";
import { expectCleanRun, TIMEOUT_MS } from "./clean-run.ts";

test("one minute of faults breaks nothing", { timeout: TIMEOUT_MS }, async () => {
  await expectCleanRun(1);
});
