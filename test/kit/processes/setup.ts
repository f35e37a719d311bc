/**
 * Runs before each file of real-process tests, so that none has to clean up. A cluster that a test
 * starts ends with that test. Other clusters, processes and folders end with the file.
 */

import { afterAll, beforeEach } from "vitest";
import { cleanUp } from "./cleanups.ts";
import { RealCluster } from "./cluster.ts";

const OUTPUT_CHUNKS_SHOWN = 60;

beforeEach(({ onTestFinished }) => {
  const older = new Set(RealCluster.open);
  // Hooks run last first, so this one follows those of the test.
  onTestFinished(async ({ task }) => {
    for (const cluster of RealCluster.open) {
      const hasFailed = task.result?.state === "fail";
      if (hasFailed) process.stdout.write(cluster.output.slice(-OUTPUT_CHUNKS_SHOWN).join(""));
      if (!older.has(cluster)) await cluster.stop();
    }
  });
});

afterAll(async () => {
  await cleanUp();
  for (const cluster of RealCluster.open) await cluster.stop();
});
