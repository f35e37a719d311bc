// One project for each tier and kind of tiers/tiers.ts, such as "gate-unit". Unit tests run first,
// on two workers. Tests with real servers follow, two at a time because they mostly wait, and then
// one at a time those that keep the processors busy.
import { defineConfig } from "vitest/config";
import { ENGINE_FLAGS } from "./engine.ts";
import { LongestFirst, readTimes, reportFileTimes } from "./tiers/file-times.ts";
import { kindOf, ROOT, testFiles, tiersOf } from "./tiers/tiers.ts";

const TYPESCRIPT = new URL("typescript.mjs", import.meta.url).href;

/** The tests over other projects' files run only when this variable names the folder of those. */
const hasSamples = (process.env["CADASTRE_SAMPLE_MAPS"] ?? "") !== "";

/** It only ends a test that hangs, so it is far more than a test takes on a busy machine. */
const TIMEOUTS = { testTimeout: 120_000, hookTimeout: 120_000 };

/** Node reads extra certificates at every start, and only package managers need them. */
const env = {
  NODE_EXTRA_CA_CERTS: "",
  REGISTRY_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] ?? "",
};

const UNIT = {
  env,
  ...TIMEOUTS,
  sequence: { groupOrder: 0 },
  // As Node's own modules, loaded once in each worker.
  isolate: false,
  execArgv: [...ENGINE_FLAGS, "--enable-source-maps", "--import", TYPESCRIPT],
  experimental: { viteModuleRunner: false, nodeLoader: false },
};
const WAITING = {
  env,
  setupFiles: ["test/kit/processes/setup.ts"],
  ...TIMEOUTS,
  sequence: { groupOrder: 1 },
};
const ALONE = {
  ...WAITING,
  fileParallelism: false,
  maxWorkers: 1,
  sequence: { groupOrder: 2 },
};

const KINDS = { cores: UNIT, unit: UNIT, processes: WAITING, busy: ALONE };

const files = testFiles().filter(
  (file) => hasSamples || !file.startsWith("test/cli/importers/samples/"),
);
const projects = Object.entries(tiersOf(files, readTimes(ROOT))).flatMap(([tier, ofTier]) =>
  Object.entries(KINDS).map(([kind, options]) => ({
    ...options,
    name: `${tier}-${kind}`,
    include: ofTier.filter((file) => kindOf(file) === kind),
    // After the unit tests, the demo would leave the second worker idle for a third of `npm test`.
    ...(tier === "quick" && { sequence: UNIT.sequence }),
  })),
);

export default defineConfig({
  root: ROOT,
  test: {
    maxWorkers: 2,
    passWithNoTests: false,
    allowOnly: false,
    sequence: { sequencer: LongestFirst },
    projects: projects
      .filter(({ include }) => include.length > 0)
      .map((test) => ({ test, plugins: [reportFileTimes] })),
  },
});
