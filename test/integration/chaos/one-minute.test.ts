// One round of chaos, for `npm test -- --all`.
import { afterAll, test } from "vitest";
import { cleanUp } from "../cli/processes.ts";
import { expectCleanRun, TIMEOUT_MS } from "./clean-run.ts";

afterAll(cleanUp);

test("one minute of faults breaks nothing", { timeout: TIMEOUT_MS }, async () => {
  await expectCleanRun(1);
});
