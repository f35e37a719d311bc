// Test projects (decision 0030). The first word of a project's name says which command runs it:
// quick-* is `npm test`, long-* is added by `npm test -- --all`, and verify-* is `npm run verify`.
// Quick projects need only Node and npm. Unit tests run first, on two workers. Tests with real
// servers follow, two at a time because they mostly wait, and then one at a time those that keep
// the processors busy. projects.test.ts checks that every file is in exactly one project.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { ENGINE_FLAGS } from "./engine.ts";
import { SHORT_LIVED_ENV } from "./kit/processes/short-lived.ts";
import { longestFirst, recordFileTimes } from "./file-times.ts";

const TYPESCRIPT = new URL("typescript.mjs", import.meta.url).href;

/** Tests with real servers. A new file here is long unless one of the lists below names it. */
const PROCESSES = tests("{integration,compat}/**/*");
/** The tour runs the main job: storage nodes fail, join and drain under load. */
const QUICK_PROCESSES = tests("integration/demo/tour", "integration/grpc/{unary,watch}");
const BUSY = tests(
  "integration/{counters,history,sidecar-load,soak,stop,watchers}/*",
  "integration/{chaos/one-minute,cli/manual,members/operators-path}",
);
/** The short forms of `npm run explore`, `npm run mutants`, the week, and the manual's seeds. */
const VERIFY_UNIT = tests(
  "sim/explore/*",
  "sim/mutants/verdicts",
  "docs/commands/simulations",
  "week/week",
);
/** Debian has no Helm. Without it, the tests of the chart's values are left to `npm run verify`. */
const hasHelm = spawnSync("sh", ["-c", "command -v helm"]).status === 0;
/** The short forms of `npm run bench`, `npm run chaos` and `npm run disks`, and deployments. */
const VERIFY_PROCESSES = tests(
  "integration/demo/{balance,large-move}",
  "integration/bench/{every-scenario,harness,short}",
  "integration/chaos/{harness,short}",
  "integration/deploy/{compose,helm,kube-apiserver,systemd}",
  ...(hasHelm ? [] : ["integration/deploy/chart-values"]),
  "integration/soak/routed-chaos",
  "integration/storage/real-disks",
);
/** In a worker that has run other tests V8 has seen too many shapes, and is slower by half. */
const CORES = tests("sim/raft/raft-network");
const LONG_UNIT = tests(
  // Of the scripts and of the simulation itself, which start processes or run whole seeds.
  "cli/{bootstrap,ci-run}",
  "sim/{determinism,main}",
  "sim/runner/{minimise,progress}",
  "sim/gray/gray",
  "sim/data/{mixed,moves,splits,slow/seeds,fleet/seeds}",
  // These need Linux, with libfaketime and the flock program.
  "chaos/host/instruments",
  "fence/stores/node-data",
  // Of great sizes or of many random histories.
  "api/node/lapsing",
  "backup/{copies,placed-recover,split-recover}",
  "cli/commands/grants/grant",
  "cli/move/large-repair",
  "client/routing/route-map",
  "docs/commands/commands",
  "fence/leases/{lease,renewal}-property",
  "importers/import-map",
  "server/placement/{crashes,service-crashes}",
  "server/shards/{any-server,moves}",
  "server/shards/alone/*",
  "machine/shard/leases/{lease-model,many-leases}",
  "machine/shard/{ledger,snapshot,snapshot-form}",
  "machine/shard/random/random-entries",
  "storage/log/{crash-points,entry-ring,log-store}",
  "testing/virtual-disk",
);
/** These start first, in this order, until a run has recorded the times. */
const SLOWEST = tests(
  "integration/tour/tour",
  "integration/compat/released-library",
  "integration/backup/drill",
  "integration/api/install",
  "integration/cli/bad-circumstances",
  "integration/security/cluster",
  "integration/members/grown",
  "integration/api/examples",
  "integration/upgrade/rolling-upgrade",
  "integration/backup/placed",
  "integration/storage/quarantine",
  "integration/demo/tour",
  "sim/gray/gray",
  "sim/data/moves",
  "sim/data/splits",
  "server/placement/sick-nodes",
  "cli/move/repair",
  "server/auth/roles",
  "level/damage",
  "sim/properties/healing",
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
const WAITING = {
  env: { ...env, ...SHORT_LIVED_ENV },
  setupFiles: ["test/kit/processes/setup.ts"],
  testTimeout: 120_000,
  hookTimeout: 120_000,
  sequence: { groupOrder: 1 },
};
const ALONE = {
  ...WAITING,
  env,
  fileParallelism: false,
  maxWorkers: 1,
  sequence: { groupOrder: 2 },
};

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  test: {
    maxWorkers: 2,
    passWithNoTests: false,
    allowOnly: false,
    sequence: { sequencer: longestFirst(SLOWEST) },
    projects: [
      { name: "quick-cores", include: CORES, ...UNIT },
      {
        name: "quick-unit",
        include: tests("**/*"),
        exclude: [...PROCESSES, ...CORES, ...SAMPLES, ...LONG_UNIT, ...VERIFY_UNIT],
        ...UNIT,
      },
      ...(hasSamples ? [{ name: "quick-samples", include: SAMPLES, ...UNIT }] : []),
      { name: "quick-processes", include: QUICK_PROCESSES, ...WAITING },
      { name: "long-unit", include: LONG_UNIT, ...UNIT },
      {
        name: "long-processes",
        include: PROCESSES,
        exclude: [...QUICK_PROCESSES, ...BUSY, ...VERIFY_PROCESSES],
        ...WAITING,
      },
      { name: "long-busy", include: BUSY, exclude: VERIFY_PROCESSES, ...ALONE },
      { name: "verify-unit", include: VERIFY_UNIT, ...UNIT },
      { name: "verify-processes", include: VERIFY_PROCESSES, ...ALONE },
    ].map((test) => ({ test, plugins: [recordFileTimes] })),
  },
});

function tests(...names: string[]): string[] {
  return names.map((name) => `test/${name}.test.ts`);
}
