// What stands behind `npm start`, `npm test` and the other scripts: it makes a fresh clone ready
// and then runs the command. Plain JavaScript on Node's own modules, because nothing is installed
// or built when it starts. It installs when node_modules does not match the lockfile, and builds
// when the sources are not those that dist was made from; a second run does neither and needs no
// network.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import nodeVersion from "./node-version.cjs";
import { compile, hasConsole, install, readJson, runTool, TOOLS } from "./checkout.mjs";
import { ROOT, run, runInBackground, StepFailed, supervise } from "./child-processes.mjs";
import { elapsedSince, say } from "./progress.mjs";

/** Lets Node run the TypeScript of the tests. A URL, as --import wants it. */
const TYPESCRIPT = new URL("../../test/typescript.mjs", import.meta.url).href;
const SIMULATION = ["--import", TYPESCRIPT, path.join(ROOT, "test/sim/main.ts")];
const TEST_SEEDS = "30";
const VERIFY_SEEDS = "200";
const CHECK_MINUTES = "1";
const UNIT_PROJECTS = ["quick-cores", "quick-unit", "long-unit"].map((name) => `--project=${name}`);

const COMMANDS = {
  start,
  demo,
  test,
  build,
  prepare,
  lint,
  typecheck,
  "format:check": checkFormat,
  verify,
  check,
  fix,
  bench,
  chaos,
  disks,
  sim,
  mutants,
  explore,
};

async function main() {
  const [name, ...rest] = process.argv.slice(2);
  const args = rest[0] === "--" ? rest.slice(1) : rest;
  const refusal = nodeVersion.nodeVersionRefusal(process.versions.node);
  try {
    if (refusal !== undefined) throw new StepFailed(refusal);
    if (!Object.hasOwn(COMMANDS, name ?? "")) {
      throw new StepFailed(`usage: bootstrap.mjs ${Object.keys(COMMANDS).join("|")} [arguments]`);
    }
    process.exitCode = await COMMANDS[name](args);
  } catch (error) {
    console.error(error instanceof StepFailed ? error.message : error);
    if (name === "test" || name === "verify") console.log("0 passed, 1 failed");
    process.exitCode = 1;
  }
}

// ---- Commands. Each answers the exit code.

/** A local cluster: of three servers, or as the one that the folder holds already. */
async function start(args) {
  await install();
  await compile();
  const dev = ["dev", "--data-dir", path.join(ROOT, ".cadastre")];
  return supervise("start", [path.join(ROOT, "src/cli/cadastre.cjs"), ...dev, ...args]);
}

/** A cluster of its own, with storage nodes that fail and change under load. */
async function demo(args) {
  await install();
  await compile();
  return supervise("demo", [path.join(ROOT, "src/cli/cadastre.cjs"), "demo", "tour", ...args]);
}

/**
 * The quick suite, which needs only Node and npm. --all adds the long tests. Any other arguments go
 * to vitest, and select among all tests.
 */
async function test(args) {
  await install();
  await compile();
  const isAll = args.length === 1 && args[0] === "--all";
  if (args.length > 0 && !isAll) return printCount([await runTests(args)]);
  const parts = await runBesideSeeds([isAll ? "--project=!verify-*" : "--project=quick-*"]);
  if (!process.env.CADASTRE_SAMPLE_MAPS) {
    say("not run: test/samples (set CADASTRE_SAMPLE_MAPS to a folder of partition maps)");
  }
  if (!isAll) say("not run: the long tests, some of which need Linux tools (npm test -- --all)");
  say("not run: the short forms of chaos, mutants, explore, disks and bench (npm run verify)");
  return printCount(parts);
}

/** The short forms of the long checks, and more seeds of both simulations than `npm test` runs. */
async function verify(args) {
  if (args.length > 0) {
    throw new StepFailed("cadastre: verify takes no arguments; to run one file, use npm test FILE");
  }
  await install();
  await compile();
  process.env.SIM_SEEDS = VERIFY_SEEDS;
  const tests = await runTests(["--project=quick-cores", "--project=verify-*"]);
  return printCount([tests, await runSeeds(["--seeds", VERIFY_SEEDS])]);
}

function printCount(parts) {
  const sum = (kind) => parts.reduce((total, part) => total + part[kind], 0);
  console.log(`${sum("passed")} passed, ${sum("failed")} failed`);
  return sum("failed") === 0 ? 0 : 1;
}

/** Tests with real processes mostly wait: the seeds take what these leave of the processors. */
async function runBesideSeeds(args) {
  say(`${TEST_SEEDS} seeds of the simulation run beside the other tests`);
  const seeds = runSeeds(["--seeds", TEST_SEEDS], { isInBackground: true });
  // Whoever waits for them hears of it; nobody does if the tests did not come to an end.
  seeds.catch(() => {});
  const tests = await runTests(args);
  say("the seeds that are left follow");
  return [tests, await seeds];
}

async function build() {
  await install();
  const built = await compile();
  if (!built) say("dist is up to date");
  return 0;
}

/**
 * npm runs this before it packs the package, which includes an install from a git URL, and after
 * an install in the checkout. `npm ci` and an install without the compiler build nothing.
 */
async function prepare() {
  const command = process.env.npm_command;
  const has = (relative) => fs.existsSync(path.join(ROOT, relative));
  if (command === "ci" || (command === "install" && has("node_modules") && !has(TOOLS.tsc))) {
    return 0;
  }
  // The flags of the outer npm are in the environment, and would apply to our `npm ci` too.
  const flags = { dry_run: "false", global: "false", include: "dev" };
  for (const [name, value] of Object.entries(flags)) process.env[`npm_config_${name}`] = value;
  return build();
}

async function lint(args) {
  await install();
  return runTool("oxlint", args.length > 0 ? args : ["src", "test"]);
}

/** Type-checks the source alone. `npm run check` includes the tests. */
async function typecheck() {
  await install();
  const exitCode = await runTool("tsc", ["-p", "tsconfig.json", "--noEmit"]);
  return Math.max(exitCode, await typecheckConsole());
}

/** The console runs in a browser, so it has its own compiler options. */
async function typecheckConsole() {
  return hasConsole() ? runTool("tsc", ["-p", "src/directory/console"]) : 0;
}

async function checkFormat() {
  await install();
  return runTool("oxfmt", ["--check", ...FORMATTED]);
}

/** What a change must pass, all of it even if the first part fails. It writes nothing. */
async function check() {
  await install();
  const parts = {
    types: async () => (await runTool("tsc", ["-p", "test/tsconfig.json"])) || typecheckConsole(),
    lint: () => runTool("oxlint", ["src", "test"]),
    format: checkFormat,
    "unit tests": async () => (await runTests(UNIT_PROJECTS)).failed,
    simulation: async () => (await runSeeds(["--minutes", CHECK_MINUTES])).failed,
  };
  const failed = [];
  for (const [part, run] of Object.entries(parts)) {
    const startedAtMs = performance.now();
    const exitCode = await run();
    say(`${part} ${exitCode === 0 ? "passed" : "FAILED"} (${elapsedSince(startedAtMs)})`);
    if (exitCode !== 0) failed.push(part);
  }
  say(failed.length === 0 ? "check passed" : `check failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
}

async function fix() {
  await install();
  const lintExitCode = await runTool("oxlint", ["--fix", "src", "test"]);
  const formatExitCode = await runTool("oxfmt", FORMATTED);
  const docs = ["--import", TYPESCRIPT, path.join(ROOT, "test/docs/main.ts")];
  return Math.max(lintExitCode, formatExitCode, await run(process.execPath, docs));
}

/** How fast the built servers are. */
async function bench(args) {
  return runOnServers("bench", args);
}

/** What the built servers do while they are killed, stopped and cut off from each other. */
async function chaos(args) {
  return runOnServers("chaos", args);
}

async function runOnServers(name, args) {
  await install();
  await compile();
  const main = path.join(ROOT, "test", name, "main.ts");
  return supervise(name, ["--import", TYPESCRIPT, main, ...args]);
}

/** What the log store makes of the files that crashes and bad disks leave. */
async function disks(args) {
  await install();
  const main = path.join(ROOT, "test/disk/main.ts");
  return supervise("disks", ["--import", TYPESCRIPT, main, ...args]);
}

/** The deterministic simulation of the whole: many seeds, or one in words. */
async function sim(args) {
  await install();
  return supervise("sim", [...SIMULATION, ...args]);
}

/** Known bugs of other systems, planted one by one for the simulations to find. */
async function mutants(args) {
  await install();
  const program = path.join(ROOT, "test/sim/mutants/main.ts");
  return supervise("mutants", ["--import", TYPESCRIPT, program, ...args]);
}

/** The interleavings of three cores within small scopes. */
async function explore(args) {
  await install();
  const program = path.join(ROOT, "test/sim/explore/main.ts");
  return supervise("explore", ["--import", TYPESCRIPT, program, ...args]);
}

const FORMATTED = ["src/**/*.{ts,tsx,css,mjs,cjs}", "test/**/*.ts", "*.json"];

// ---- Tests.

/** Runs vitest and counts from its report; a file that does not load or has no test failed. */
async function runTests(args) {
  const reportDir = fs.mkdtempSync(path.join(os.tmpdir(), "cadastre-test-"));
  const reportFile = path.join(reportDir, "report.json");
  try {
    const exitCode = await runTool("vitest", [
      "run",
      "--config=test/vitest.config.ts",
      "--reporter=default",
      "--reporter=json",
      `--outputFile.json=${reportFile}`,
      ...args,
    ]);
    return tally(readJson(reportFile), exitCode);
  } finally {
    fs.rmSync(reportDir, { recursive: true, force: true });
  }
}

/**
 * Runs the simulation and counts seeds from its report; without one, something else failed. In the
 * background it gives way to all else, and is heard when it has ended.
 */
async function runSeeds(args, { isInBackground = false } = {}) {
  const reportDir = fs.mkdtempSync(path.join(os.tmpdir(), "cadastre-sim-"));
  const reportFile = path.join(reportDir, "report.json");
  try {
    const runIt = isInBackground ? runInBackground : run;
    const exitCode = await runIt(process.execPath, [...SIMULATION, ...args, "--json", reportFile]);
    const report = readJson(reportFile);
    const failed = report?.failed.length ?? 0;
    return { passed: report?.passed ?? 0, failed: exitCode === 0 ? failed : Math.max(1, failed) };
  } finally {
    fs.rmSync(reportDir, { recursive: true, force: true });
  }
}

function tally(report, vitestExitCode) {
  const files = report?.testResults ?? [];
  const passed = report?.numPassedTests ?? 0;
  const brokenFiles = files.filter(
    (file) =>
      file.status !== "passed" && !file.assertionResults.some((one) => one.status === "failed"),
  ).length;
  let failed = (report?.numFailedTests ?? 0) + brokenFiles;
  // An error outside any test, a run without tests, or no report at all is a failure too.
  if (failed === 0 && (vitestExitCode !== 0 || passed === 0)) failed = 1;
  return { passed, failed };
}

await main();
