// `npm test` and `npm run verify`: each runs a tier of test/tiers/tiers.ts and some seeds of the
// simulations, and ends with one count of both.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { compile, install, readJson, runTool, testProgram } from "./checkout.mjs";
import { run, StepFailed } from "./child-processes.mjs";
import { say } from "./progress.mjs";

const SEEDS = { quick: "4", gate: "30", verify: "200" };
/** The second is the released name. */
const GATE_FLAGS = ["--gate", "--all"];

/** Other arguments go to vitest. Without --gate, they select among the tests of every tier. */
export async function test(args) {
  refuseSwallowed("npm test", ["gate"]);
  await install();
  await compile();
  const forVitest = args.filter((arg) => !GATE_FLAGS.includes(arg));
  const isGate = forVitest.length < args.length;
  if (forVitest.length > 0 && !isGate) return printCount([await runTests(forVitest)]);
  const tests = await runTests([...forVitest, `--project=${isGate ? "!verify" : "quick"}-*`]);
  const seeds = await runSeeds(["--seeds", isGate ? SEEDS.gate : SEEDS.quick]);
  if (!isGate) {
    say("not run: the slower tests that a change must pass (npm test -- --gate)");
  } else if (!process.env.CADASTRE_SAMPLE_MAPS) {
    say("not run: the sample maps (set CADASTRE_SAMPLE_MAPS to a folder of partition maps)");
  }
  say("not run: the soaks, drills and other tests that a release must pass (npm run verify)");
  return printCount([tests, seeds]);
}

/** The release tier, or the part of it that some paths or the changes since a commit concern. */
export async function verify(args) {
  refuseSwallowed("npm run verify", ["since", "list"]);
  await install();
  const { exitCode, report: plan } = await withReport((file) =>
    run(process.execPath, [...testProgram("tiers"), "--plan", file, ...args]),
  );
  // It has printed its help, the list, or what is wrong with the arguments.
  if (plan === undefined) return exitCode;
  const parts = [];
  if (plan.files.length > 0) {
    await compile();
    parts.push(await runTests(["--project=verify-*", ...plan.files]));
  }
  if (plan.hasSeeds) {
    process.env.SIM_SEEDS = SEEDS.verify;
    parts.push(await runTests(["--project=gate-cores"]), await runSeeds(["--seeds", SEEDS.verify]));
  }
  return printCount(parts);
}

/** Runs vitest and counts from its report; a file that does not load or has no test failed. */
export async function runTests(args) {
  process.env.PATH = [process.env.PATH, ...toolFolders()].join(path.delimiter);
  const flags = ["--config=test/vitest.config.ts", "--reporter=default", "--reporter=json"];
  const { exitCode, report } = await withReport((file) =>
    runTool("vitest", ["run", ...flags, `--outputFile.json=${file}`, ...args]),
  );
  return tally(report, exitCode);
}

/** Runs the simulation and counts seeds from its report; without one, something else failed. */
export async function runSeeds(args) {
  const { exitCode, report } = await withReport((file) =>
    run(process.execPath, [...testProgram("sim"), ...args, "--json", file]),
  );
  const failed = report?.failed.length ?? 0;
  return { passed: report?.passed ?? 0, failed: exitCode === 0 ? failed : Math.max(1, failed) };
}

/** Without `--`, npm takes a flag for its own, and other tests would run than the user meant. */
function refuseSwallowed(command, flags) {
  const flag = flags.find((name) => process.env[`npm_config_${name}`] !== undefined);
  if (flag === undefined) return;
  throw new StepFailed(`cadastre: npm took --${flag} for itself; write ${command} -- --${flag}`);
}

/** Where install-tools puts the programs that it does not install for the whole system. */
function toolFolders() {
  const caches = process.env.XDG_CACHE_HOME || path.join(os.homedir(), ".cache");
  return ["bin", "conda/bin"].map((bin) => path.join(caches, "cadastre-ci", bin));
}

/** Gives a program a temporary file for its JSON report, which is undefined if it wrote none. */
async function withReport(runProgram) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "cadastre-report-"));
  const file = path.join(folder, "report.json");
  try {
    const exitCode = await runProgram(file);
    return { exitCode, report: readJson(file) };
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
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

function printCount(parts) {
  const sum = (kind) => parts.reduce((total, part) => total + part[kind], 0);
  console.log(`${sum("passed")} passed, ${sum("failed")} failed`);
  return sum("failed") === 0 ? 0 : 1;
}
