// How the tests run. Unit tests go in parallel on two workers. Files under test/integration start
// processes and open ports, so they run afterwards, with limits for real disks: two at a time, as
// they mostly wait, and then one by one those that keep the processors busy or measure.
// `npm test` adds a JSON report and counts from it; a run without tests fails.
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";

const INTEGRATION = "test/integration/**/*.test.ts";
const BUSY = ["bench", "history", "leaders", "soak", "stop", "watchers"].map(
  (folder) => `test/integration/${folder}/*.test.ts`,
);
const REAL_TIME = { testTimeout: 120_000, hookTimeout: 120_000 };

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  test: {
    maxWorkers: 2,
    passWithNoTests: false,
    allowOnly: false,
    projects: [
      {
        test: {
          name: "unit",
          include: ["test/**/*.test.ts"],
          exclude: [INTEGRATION],
          testTimeout: 20_000,
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: "integration",
          include: [INTEGRATION],
          exclude: BUSY,
          ...REAL_TIME,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: "busy",
          include: BUSY,
          fileParallelism: false,
          maxWorkers: 1,
          ...REAL_TIME,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});
