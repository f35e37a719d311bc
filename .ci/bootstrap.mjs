// What stands behind `npm start`, `npm test` and the other scripts: it makes a fresh clone ready
// and then runs the command. Plain JavaScript on Node's own modules, because nothing is installed
// or built when it starts. It installs when node_modules does not match the lockfile, generates
// when the protos have changed, and builds when the sources are not those that dist was made from;
// a second run does none of this and needs no network.
import fs from "node:fs";
import path from "node:path";
import nodeVersion from "../src/cli/node-version.cjs";
import npmParent from "../src/cli/npm-parent.cjs";
import { compile, hasConsole, install, runTool, testProgram, TOOLS } from "./checkout.mjs";
import { ROOT, run, StepFailed, supervise } from "./child-processes.mjs";
import { elapsedSince, say } from "./progress.mjs";
import { runSeeds, runTests, test, verify } from "./tests.mjs";

const LINTED = ["src", "test", ".ci"];
const FORMATTED = ["src/**/*.{ts,tsx,css,cjs}", "test/**/*.ts", ".ci/*.mjs", "*.json"];
const CHECK_MINUTES = "1";
const UNIT_PROJECTS = ["--project=quick-unit", "--project=gate-unit", "--project=gate-cores"];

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
  bench: onServers("bench"),
  chaos: onServers("chaos"),
  disks: onSource("chaos/disk"),
  sim: onSource("sim"),
  mutants: onSource("sim/mutants"),
  explore: onSource("sim/explore"),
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
    npmParent.onNpmGone(name, () => process.kill(process.pid, "SIGTERM"));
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
  return supervise([path.join(ROOT, "src/cli/cadastre.cjs"), ...dev, ...args]);
}

/** A cluster of its own, with storage nodes that fail and change under load. */
async function demo(args) {
  await install();
  await compile();
  return supervise([path.join(ROOT, "src/cli/cadastre.cjs"), "demo", "tour", ...args]);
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
  return runTool("oxlint", args.length > 0 ? args : LINTED);
}

/** Type-checks the source alone, because tests need no annotations. */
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
    types: typecheck,
    lint: () => runTool("oxlint", LINTED),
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
  const lintExitCode = await runTool("oxlint", ["--fix", ...LINTED]);
  const formatExitCode = await runTool("oxfmt", FORMATTED);
  return Math.max(lintExitCode, formatExitCode, await run(process.execPath, testProgram("docs")));
}

/** A harness that starts real servers, and so needs the build. */
function onServers(folder) {
  return async (args) => {
    await install();
    await compile();
    return supervise([...testProgram(folder), ...args]);
  };
}

/** A harness that loads the source itself. */
function onSource(folder) {
  return async (args) => {
    await install();
    return supervise([...testProgram(folder), ...args]);
  };
}

await main();
