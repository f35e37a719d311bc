// How the tests run (decision 0030). Unit tests go in parallel on two workers. Files under
// test/integration start processes and open ports, so they run afterwards, with limits for real
// disks: two at a time, as they mostly wait, and then one by one those that keep the processors
// busy or measure. `npm test` leaves the projects named long to `npm test -- --all`, adds a JSON
// report and counts from it; a run without tests fails.
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { ENGINE_FLAGS } from "./engine.ts";

const TYPESCRIPT = new URL("typescript.mjs", import.meta.url).href;

const INTEGRATION = tests("integration/**/*");
const BUSY = tests(
  "integration/{bench,history,leaders,soak,stop,watchers}/*",
  "integration/{chaos/harness,members/growth}",
);
/** Of the integration tests `npm test` has these two lists; a new file is long unless named. */
const SHORT = tests(
  "integration/grpc/{unary,watch}",
  "integration/demo/changing-owners",
  "integration/storage/real-disks",
);
const SHORT_AND_BUSY = tests("integration/{bench,chaos}/short");
/** In a worker that has run other tests V8 has seen too many shapes, and is slower by half. */
const CORES = tests("sim/raft-network");
const LONG_UNIT = tests(
  // Of the scripts and of the simulation itself, which start processes or run whole seeds.
  "cli/bootstrap",
  "sim/{determinism,explore/mutants,main,minimise,progress}",
  // Of great sizes or of many random histories.
  "cli/commands/grant",
  "client/routing/route-map",
  "fence/lease-property",
  "importers/import-map",
  "machine/shard/{lease-model,many-leases,random-entries,snapshot,snapshot-form}",
  "storage/{crash-points,entry-ring,log-store}",
  "testing/virtual-disk",
);
/** Tests over other projects' files. They run only when this variable names the folder of those. */
const SAMPLES = tests("samples/*");
const hasSamples = (process.env["CADASTRE_SAMPLE_MAPS"] ?? "") !== "";

/** Tests speak to this machine alone, and Node 20 reads extra certificates at every start. */
const env = { NODE_EXTRA_CA_CERTS: "" };

const UNIT = {
  env,
  testTimeout: 20_000,
  sequence: { groupOrder: 0 },
  // As Node's own modules, loaded once in each worker.
  isolate: false,
  execArgv: [...ENGINE_FLAGS, "--enable-source-maps", "--import", TYPESCRIPT],
  experimental: { viteModuleRunner: false, nodeLoader: false },
};
const WAITING = { env, testTimeout: 120_000, hookTimeout: 120_000, sequence: { groupOrder: 1 } };
const ALONE = { ...WAITING, fileParallelism: false, maxWorkers: 1, sequence: { groupOrder: 2 } };

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  test: {
    maxWorkers: 2,
    passWithNoTests: false,
    allowOnly: false,
    projects: [
      { name: "cores-unit", include: CORES, ...UNIT },
      {
        name: "unit",
        include: tests("**/*"),
        exclude: [...INTEGRATION, ...CORES, ...SAMPLES, ...LONG_UNIT],
        ...UNIT,
      },
      ...(hasSamples ? [{ name: "samples", include: SAMPLES, ...UNIT }] : []),
      { name: "integration", include: SHORT, ...WAITING },
      { name: "busy", include: SHORT_AND_BUSY, ...ALONE },
      { name: "long-unit", include: LONG_UNIT, ...UNIT },
      {
        name: "long",
        include: INTEGRATION,
        exclude: [...SHORT, ...SHORT_AND_BUSY, ...BUSY],
        ...WAITING,
      },
      { name: "long-busy", include: BUSY, exclude: SHORT_AND_BUSY, ...ALONE },
    ].map((test) => ({ test })),
  },
});

function tests(...names: string[]): string[] {
  return names.map((name) => `test/${name}.test.ts`);
}
